apiVersion: v2
name: before
description: The Pushgateway, as deployed by the charts and manifests that users migrate from
version: 1.0.0
