# A label that also differs between Kubernetes clusters that share a pod network.
clusterLabel:
  enabled: true
  value: eu-west/$(QUORUMGATE_NAMESPACE)/pushgateway
