apiVersion: 1
providers:
  - name: quorumgate
    type: file
    options:
      path: /dashboards
