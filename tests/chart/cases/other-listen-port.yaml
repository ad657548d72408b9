# The gateway listens on another port.
extraArgs: [--web.listen-address=:8080]
service: {port: 80, targetPort: 8080}
liveness: {probe: {httpGet: {port: 8080}}}
readiness: {probe: {httpGet: {port: 8080}}}
cleanup: {enabled: true}
podMonitor: {enabled: true}
