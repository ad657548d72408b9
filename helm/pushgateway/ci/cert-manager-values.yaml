webTLS: {enabled: true, issuerRef: {kind: ClusterIssuer, name: company}, clientAuth: optional}
peerTLS: {enabled: true, issuerRef: {name: gate}, allowedName: replicas.gate.example}
internalListener: {enabled: true, port: 9193}
serviceMonitor: {enabled: true, namespace: ""}
