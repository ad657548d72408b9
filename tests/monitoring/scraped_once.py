"""A real Prometheus with the relabelling of the chart's ServiceMonitor."""

import json
from typing import Any

import yaml
from replicas import (
    DEPS,
    ROOT,
    Site,
    await_ready,
    conda_tool,
    eventually,
    get,
    request,
    run,
)
from service_monitor import META, discovered, relabel_configs

# Relabelings that are common with the community's chart. Only the first has the same result for every pod.
RELABELINGS = [
    {"sourceLabels": [f"{META}pod_label_team"], "targetLabel": "team"},
    {"sourceLabels": [f"{META}pod_node_name"], "targetLabel": "node"},
    {"sourceLabels": [f"{META}pod_ip", f"{META}endpoint_address_target_name"], "separator": "", "targetLabel": "source"},
    {"action": "labelmap", "regex": f"{META}pod_label_(statefulset.+)"},
]
VALUES = {
    "podLabels": {"team": "batch"},
    "service": {"extraPorts": [80]},
    "serviceMonitor": {"enabled": True, "relabelings": RELABELINGS},
}


def replica_pod(template: Any, n: int) -> Any:
    name = f"pushgateway-{n}"
    metadata = {"name": name, "labels": template["metadata"]["labels"] | {"statefulset.kubernetes.io/pod-name": name}}
    return {"metadata": metadata, "spec": template["spec"] | {"nodeName": f"node-{n}"}, "status": {"podIP": f"192.0.2.{n}"}}


def scrape_config(site: Site) -> dict[str, Any]:
    helm, values = conda_tool("kubernetes-helm", "helm"), site.write("values.json", json.dumps(VALUES))
    flags = "--namespace=batch", "--kube-version=1.27.0", f"--values={values}"
    objects: dict[str, list[Any]] = {}
    for one in filter(None, yaml.safe_load_all(run(helm, "template", "pushgateway", ROOT / "helm/pushgateway", *flags))):
        objects.setdefault(one["kind"], []).append(one)
    assert "ServiceMonitor" in objects, f"the chart renders only {list(objects)}"
    (monitor,), (replicas,) = objects["ServiceMonitor"], objects["StatefulSet"]
    return {
        "job_name": "serviceMonitor/monitoring/pushgateway/0",
        "honor_labels": monitor["spec"]["endpoints"][0]["honorLabels"],
        "static_configs": discovered(objects["Service"], [replica_pod(replicas["spec"]["template"], n) for n in range(3)]),
        "relabel_configs": relabel_configs(monitor),
    }


def one_target(site: Site) -> None:
    """the chart's ServiceMonitor makes one target of three replicas, and a pushed series is stored once"""
    gateway, prometheus = site.address(), site.address()
    site.replica("scraped", gateway)
    # As a proxy, the replica gets the request for any target, and the Service's name needs no DNS.
    scrape = scrape_config(site) | {"scrape_interval": "2s", "proxy_url": f"http://{gateway}"}
    site.write("once.json", json.dumps({"scrape_configs": [scrape]}))
    flags = "--config.file=once.json", "--storage.tsdb.path=once", f"--web.listen-address={prometheus}"
    site.start("once", DEPS / "prometheus/usr/bin/prometheus", *flags)
    await_ready(gateway)
    await_ready(prometheus)

    def stored() -> Any:
        request(gateway, "PUT", "/metrics/job/backup", "runs 1\n")
        found = json.loads(get(prometheus, "/api/v1/query?query=runs"))["data"]["result"]
        assert found, "the push was not scraped"
        return [series["metric"] for series in found]

    eventually(stored)
    labels = {"namespace": "batch", "service": "pushgateway", "team": "batch"}
    targets = [target["labels"] for target in json.loads(get(prometheus, "/api/v1/targets"))["data"]["activeTargets"]]
    assert targets == [labels | {"job": "pushgateway", "instance": "pushgateway.batch.svc:9091"}], f"targets: {targets}"
    assert stored() == [labels | {"__name__": "runs", "job": "backup"}], f"series: {stored()}"
    site.kill("once")
    site.kill("scraped")


CHECKS = (one_target,)
