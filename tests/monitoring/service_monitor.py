"""The relabelling that the Prometheus operator generates for a ServiceMonitor, and the targets that it applies to."""

import re
from typing import Any

META = "__meta_kubernetes_"
COPIED = {"namespace": "namespace", "service": "service_name", "pod": "pod_name", "container": "pod_container_name"}


def relabel_configs(monitor: Any) -> list[Any]:
    """The operator's rules, followed by the monitor's own."""
    (endpoint,) = monitor["spec"]["endpoints"]
    selected = meta_labels("service", monitor["spec"]["selector"]["matchLabels"])
    selected[f"{META}endpoint_port_name"] = endpoint["port"]
    rules: list[Any] = [{"action": "keep", "source_labels": [name], "regex": value} for name, value in selected.items()]
    rules += [{"source_labels": [META + source], "target_label": name} for name, source in COPIED.items()]
    rules.append({"source_labels": [f"{META}service_name"], "target_label": "job"})
    rules.append({"target_label": "endpoint", "replacement": endpoint["port"]})
    own = endpoint.get("relabelings", [])
    return rules + [{re.sub("([A-Z])", r"_\1", key).lower(): value for key, value in rule.items()} for rule in own]


def meta_labels(kind: str, labels: dict[str, str]) -> dict[str, str]:
    return {f"{META}{kind}_label_{re.sub(r'[^a-zA-Z0-9]', '_', name)}": value for name, value in labels.items()}


def discovered(services: list[Any], pods: list[Any]) -> list[Any]:
    """As static configurations, what the role `endpoints` discovers: each port of each Service, at each of these pods."""
    return [
        {
            "targets": [f"{pod['status']['podIP']}:{port['port']}"],
            "labels": meta_labels("service", service["metadata"]["labels"])
            | meta_labels("pod", pod["metadata"]["labels"])
            | {
                f"{META}namespace": service["metadata"]["namespace"],
                f"{META}service_name": service["metadata"]["name"],
                f"{META}endpoint_port_name": port["name"],
                f"{META}endpoint_address_target_name": pod["metadata"]["name"],
                f"{META}pod_name": pod["metadata"]["name"],
                f"{META}pod_ip": pod["status"]["podIP"],
                f"{META}pod_node_name": pod["spec"]["nodeName"],
                f"{META}pod_container_name": pod["spec"]["containers"][0]["name"],
            },
        }
        for service in services
        for port in service["spec"]["ports"]
        for pod in pods
    ]
