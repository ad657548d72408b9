# A route prefix, with only the startup probe enabled.
extraArgs: [--web.route-prefix=/push]
liveness: {enabled: false}
readiness: {enabled: false}
