# The community's prometheus chart makes a target of each port of an annotated Service.
service: {extraPorts: [80]}
