// A component of kube-prometheus: the chart's objects, with these parameters filled in.
local chart = import 'objects.json';
local replica = chart.statefulSet.spec.template.spec.containers[0];

local defaults = {
  name: 'pushgateway',
  namespace: 'monitoring',
  image: replica.image,
  replicas: chart.statefulSet.spec.replicas,
  resources: replica.resources,
  commonLabels: {},
};

local checked(config) =
  local unknown = std.setDiff(std.objectFieldsAll(config), std.objectFields(defaults));
  assert unknown == [] : 'pushgateway: there is no parameter %s; the parameters are %s' % [unknown[0], std.objectFields(defaults)];
  assert std.member([1, 3, 5, 7], config.replicas) : 'pushgateway: replicas must be 1, 3, 5 or 7';
  assert std.length(config.name) <= 44 : 'pushgateway: the name may have at most 44 characters';
  config;

local filledText(config, text) =
  // Rebuilds a list of replica addresses from its first entry.
  local first = std.split(text, ',')[0];
  local all = [std.strReplace(first, 'the-release-0.', 'the-release-%d.' % n) for n in std.range(0, config.replicas - 1)];
  local listed = if std.strReplace(text, 'the-release-0.', '') == text then text else std.join(',', all);
  std.strReplace(std.strReplace(listed, 'the-namespace', config.namespace), 'the-release', config.name);

local filled(config, value) =
  if std.isString(value) then filledText(config, value)
  else if std.isArray(value) then [filled(config, item) for item in value]
  else if std.isObject(value) then
    local isOurContainer = std.objectHas(value, 'image') && value.image == replica.image;
    { [key]: filled(config, value[key]) for key in std.objectFields(value) }
    + (if isOurContainer then { image: config.image, resources: config.resources } else {})
  else value;

function(params) {
  [name]: filled(checked($._config), chart[name]) { metadata+: { labels: $._config.commonLabels + super.labels } }
  for name in std.objectFields(chart)
} + {
  _config:: defaults + params,
  // For values.grafana.rawDashboards.
  rawDashboards:: self.configMapDashboards.data,

  statefulSet+: { spec+: { replicas: $._config.replicas } },
  configMapCluster+: { data+: { expect: std.toString($._config.replicas) } },
}
