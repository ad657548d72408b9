# For the Deployment `grafana` of kube-prometheus, which reads dashboards from this directory.
spec:
  template:
    spec:
      containers:
        - name: grafana
          volumeMounts:
            - {name: pushgateway-dashboards, mountPath: /grafana-dashboard-definitions/0/pushgateway, readOnly: true}
      volumes:
        # Optional, so that Grafana still starts after the gateway is removed.
        - {name: pushgateway-dashboards, configMap: {name: pushgateway-dashboards, optional: true}}
