# The community's chart also puts podLabels on its ServiceMonitor, which makes the stack select it.
podLabels: {release: kube-prometheus-stack}
serviceMonitor: {enabled: true}
