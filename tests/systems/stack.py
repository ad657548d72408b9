"""Replaces the Prometheus operator, which is in no package registry: its CRDs and its config generation."""

import base64
from typing import Any

from gateway import Gateway
from operator_crds import GROUP, KINDS, definitions
from replicas import eventually
from service_monitor import discovered, relabel_configs
from shell import apply, sh

SELECTORS = ("ruleSelector", "podMonitorSelector", "serviceMonitorSelector", "scrapeConfigSelector")


def define_kinds() -> None:
    apply(*definitions())
    eventually(lambda: sh(f"kubectl get {','.join(KINDS)}"))


class Stack:
    """A Prometheus object that selects monitors and rules by these labels."""

    def __init__(self, gateway: Gateway, **labels: str) -> None:
        self.gateway, self.labels = gateway, labels
        metadata = {"name": "k8s", "namespace": gateway.namespace}
        spec = {selector: {"matchLabels": labels} for selector in SELECTORS}
        apply({"apiVersion": f"{GROUP}/v1", "kind": "Prometheus", "metadata": metadata, "spec": spec})

    def selected(self, kind: str, labels: dict[str, str]) -> Any:
        return self.gateway.get(f"{kind} --selector={','.join(map('='.join, labels.items()))}")["items"]

    def rule_groups(self) -> list[Any]:
        return [group for one in self.selected("prometheusrules", self.labels) for group in one["spec"]["groups"]]

    def scrapes(self) -> list[Any]:
        """The scrape configurations for the current pods."""
        kinds = "scrapeconfigs,servicemonitors", "podmonitors"
        (service,), (replicas,) = (self.selected(kind, self.labels) for kind in kinds)
        return [self.service_scrape(service), self.pod_scrape(replicas)]

    def service_scrape(self, monitor: Any) -> Any:
        spec = monitor["spec"]
        if monitor["kind"] == "ScrapeConfig":
            return self.scrape(spec["jobName"], spec["metricsPath"], spec["staticConfigs"], spec)
        (endpoint,) = spec["endpoints"]
        services = self.selected("services", spec["selector"]["matchLabels"])
        static = discovered(services, self.selected("pods", services[0]["spec"]["selector"]))
        return self.scrape("service", endpoint["path"], static, endpoint) | {"relabel_configs": relabel_configs(monitor)}

    def pod_scrape(self, monitor: Any) -> Any:
        spec, namespace = monitor["spec"], self.gateway.namespace
        assert namespace in spec["namespaceSelector"]["matchNames"]
        (endpoint,) = spec["podMetricsEndpoints"]
        targets = [
            f"{pod['status']['podIP']}:{port['containerPort']}"
            for pod in self.selected("pods", spec["selector"]["matchLabels"])
            for port in pod["spec"]["containers"][0]["ports"]
            if port["name"] == endpoint["port"]
        ]
        static = [{"targets": targets, "labels": {"namespace": namespace}}]
        return self.scrape(f"{namespace}/{monitor['metadata']['name']}", endpoint["path"], static, endpoint)

    def scrape(self, job: str, path: str, static: Any, spec: Any) -> Any:
        found = {"job_name": job, "metrics_path": path, "static_configs": static}
        found |= {"honor_labels": spec.get("honorLabels", False), "scheme": spec.get("scheme", "http").lower()}
        if login := spec.get("basicAuth"):
            found["basic_auth"] = {part: self.secret(key) for part, key in login.items()}
        if tls := spec.get("tlsConfig"):
            authority = self.gateway.site.write("scraped-ca.crt", self.secret(tls["ca"]["secret"]))
            found["tls_config"] = {"ca_file": str(authority), "server_name": tls.get("serverName", "")}
        return found

    def secret(self, key: dict[str, str]) -> str:
        return base64.b64decode(self.gateway.get(f"secret {key['name']}")["data"][key["key"]]).decode()
