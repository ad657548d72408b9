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
VALUES: dict[str, Any] = {
    "podLabels": {"team": "batch"},
    "service": {"extraPorts": [80]},
    "serviceMonitor": {"enabled": True, "relabelings": RELABELINGS},
}


def replica_pod(template: Any, n: int) -> Any:
    name = f"pushgateway-{n}"
    metadata = {"name": name, "labels": template["metadata"]["labels"] | {"statefulset.kubernetes.io/pod-name": name}}
    return {"metadata": metadata, "spec": template["spec"] | {"nodeName": f"node-{n}"}, "status": {"podIP": f"192.0.2.{n}"}}


def scrape_configs(site: Site, **monitor_values: Any) -> list[dict[str, Any]]:
    chosen = VALUES | {"serviceMonitor": VALUES["serviceMonitor"] | monitor_values}
    helm, values = conda_tool("kubernetes-helm", "helm"), site.write("values.json", json.dumps(chosen))
    flags = "--namespace=batch", "--kube-version=1.27.0", f"--values={values}"
    objects: dict[str, list[Any]] = {}
    for one in filter(None, yaml.safe_load_all(run(helm, "template", "pushgateway", ROOT / "helm/pushgateway", *flags))):
        objects.setdefault(one["kind"], []).append(one)
    assert "ServiceMonitor" in objects, f"the chart renders only {list(objects)}"
    (monitor,), (replicas,) = objects["ServiceMonitor"], objects["StatefulSet"]
    return [
        {
            "job_name": f"serviceMonitor/monitoring/pushgateway/{number}",
            "honor_labels": endpoint["honorLabels"],
            "params": endpoint.get("params", {}),
            "static_configs": discovered(objects["Service"], [replica_pod(replicas["spec"]["template"], n) for n in range(3)]),
            "relabel_configs": relabel_configs(monitor | {"spec": monitor["spec"] | {"endpoints": [endpoint]}}),
        }
        for number, endpoint in enumerate(monitor["spec"]["endpoints"])
    ]


def start(site: Site, name: str, scrapes: list[dict[str, Any]]) -> tuple[str, str]:
    """Starts the replica NAME-gateway and the Prometheus NAME, and returns their addresses."""
    gateway, prometheus = site.address(), site.address()
    site.replica(f"{name}-gateway", gateway)
    # As a proxy, the replica gets the request for any target, and the Service's name needs no DNS.
    scrapes = [scrape | {"scrape_interval": "2s", "proxy_url": f"http://{gateway}"} for scrape in scrapes]
    site.write(f"{name}.json", json.dumps({"scrape_configs": scrapes}))
    flags = f"--config.file={name}.json", f"--storage.tsdb.path={name}", f"--web.listen-address={prometheus}"
    site.start(name, DEPS / "prometheus/usr/bin/prometheus", *flags)
    await_ready(gateway)
    await_ready(prometheus)
    return gateway, prometheus


def one_target(site: Site) -> None:
    """the chart's ServiceMonitor makes one target of three replicas, and a pushed series is stored once"""
    gateway, prometheus = start(site, "once", scrape_configs(site))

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
    site.kill("once-gateway")


def shards(site: Site) -> None:
    """each shard has its own `up`, even with a relabeled instance, and pushed series do not depend on their shard"""
    scrapes = scrape_configs(site, shards=3, match=['{job=~"a.*"}', '{job=~"b.*"}'])
    scrapes[2]["relabel_configs"].insert(-1, {"target_label": "instance", "replacement": "gate"})
    gateway, prometheus = start(site, "shards", scrapes)
    jobs = [f"{team}{n}" for team in "ab" for n in range(10)]
    for job in ("other", *jobs):
        request(gateway, "PUT", f"/metrics/job/{job}", "runs 1\n")

    def query(expression: str) -> Any:
        return json.loads(get(prometheus, f"/api/v1/query?query={expression}"))["data"]["result"]

    def complete() -> None:
        found = sorted((series["metric"] for series in query("runs")), key=lambda labels: labels["job"])
        labels = {"__name__": "runs", "namespace": "batch", "service": "pushgateway", "team": "batch"}
        assert found == [labels | {"job": job} for job in jobs], f"series: {found}"
        instances = sorted(series["metric"]["instance"] for series in query("up"))
        assert instances == ["gate/shard-2", *(f"pushgateway.batch.svc:9091/shard-{n}" for n in range(2))], instances
        # Each group also has the times of its last push and failure.
        samples = query("sum(scrape_samples_scraped)")[0]["value"][1]
        assert samples == str(3 * len(jobs)), f"the shards have {samples} samples"

    eventually(complete)
    site.kill("shards")
    site.kill("shards-gateway")


CHECKS = (one_target, shards)
