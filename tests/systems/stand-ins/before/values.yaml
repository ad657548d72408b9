name: pushgateway
port: 9091
clusterIP: ""
global:
  pushgateway: {enabled: true}
