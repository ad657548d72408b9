function(image)
  local kp = (import 'kube-prometheus/main.libsonnet') + {
    values+:: {
      common+: { namespace: 'monitoring' },
      pushgateway: { namespace: $.values.common.namespace, image: image },
      // Takes effect in a project that also applies kp.grafana.
      grafana+: { rawDashboards+: $.pushgateway.rawDashboards },
    },
    pushgateway: (import 'jsonnet/component.libsonnet')($.values.pushgateway),
  };

  { apiVersion: 'v1', kind: 'List', items: std.objectValues(kp.pushgateway) }
