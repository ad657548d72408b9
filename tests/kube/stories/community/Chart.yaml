apiVersion: v2
name: prometheus-pushgateway
description: A stand-in for the community's chart with runAsStatefulSet and a volume
version: 0.0.0
