// The component as a function of five parameters; each is optional.
local component = import 'component.libsonnet';
local defaults = component({})._config;

function(
  name=defaults.name,
  namespace=defaults.namespace,
  image=defaults.image,
  replicas=defaults.replicas,
  resources=defaults.resources,
)
  component({ name: name, namespace: namespace, image: image, replicas: replicas, resources: resources }) {
    // A project that selects only deployment, service and serviceMonitor still gets all objects.
    local list(names) = { apiVersion: 'v1', kind: 'List', items: [$[one] for one in names] },
    local monitors = std.setInter(std.objectFields($), ['podMonitor', 'scrapeConfig']),
    deployment:: list(std.setDiff(std.objectFields($), monitors + ['service'])),
    serviceMonitor:: list(monitors),
  }
