// The component as a function of five parameters; those that are left out have its defaults.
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
    // Who picks deployment, service and serviceMonitor by name gets all objects, too.
    local list(names) = { apiVersion: 'v1', kind: 'List', items: [$[one] for one in names] },
    local monitors = std.setInter(std.objectFields($), ['podMonitor', 'scrapeConfig']),
    deployment:: list(std.setDiff(std.objectFields($), monitors + ['service'])),
    serviceMonitor:: list(monitors),
  }
