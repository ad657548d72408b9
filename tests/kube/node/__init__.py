"""Fake Kubernetes nodes, which run the cluster's pods as local processes."""
