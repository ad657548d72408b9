markDeadPods: {enabled: true, resources: {limits: {memory: 48Mi}}}
podAntiAffinity: hard
networkPolicy: {egress: true}
