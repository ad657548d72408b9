# Keeps the name of the community's Service, but not its label app.kubernetes.io/name.
fullnameOverride: prometheus-pushgateway
