apiVersion: v2
name: prometheus-pushgateway
description: A stand-in for the community's chart, always with a StatefulSet
version: 0.0.0
