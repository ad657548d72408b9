"""Stand-ins for the Prometheus operator's CRDs. They accept any field; tests/kube/validate has the real schemas."""

from typing import Any

GROUP = "monitoring.coreos.com"
KINDS = {
    "Prometheus": ("prometheuses", "v1"),
    "PrometheusRule": ("prometheusrules", "v1"),
    "PodMonitor": ("podmonitors", "v1"),
    "ServiceMonitor": ("servicemonitors", "v1"),
    "ScrapeConfig": ("scrapeconfigs", "v1alpha1"),
}


def definitions() -> list[Any]:
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return [
        {
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": f"{plural}.{GROUP}"},
            "spec": {
                "group": GROUP,
                "scope": "Namespaced",
                "names": {"kind": kind, "plural": plural, "categories": ["prometheus-operator"]},
                "versions": [{"name": version, "served": True, "storage": True, "schema": schema}],
            },
        }
        for kind, (plural, version) in KINDS.items()
    ]
