apiVersion: v2
name: before
description: The original Pushgateway, for the charts and manifests that people come from
version: 1.0.0
