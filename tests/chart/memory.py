"""The memory limit: the warnings without one, and the upgrade that raises it."""

from __future__ import annotations

import re

from cluster import cluster_with
from manual import helm_commands, text, values_of
from registry import check
from rendering import Chart, Manifest, Values, expect, nested
from scaling import replica

ROLLOUT = "templates/_rollout.tpl"
OOM = {"terminated": {"reason": "OOMKilled"}}
# A container's status. Only a pod of the first kind is ready.
STATUSES: dict[str, Manifest] = {
    "ready": {"ready": True, "lastState": OOM},
    "node-lost": {"ready": True, "lastState": OOM},
    "killed": {"ready": False, "state": OOM},
    "looping": {"ready": False, "state": {"waiting": {}}, "lastState": OOM},
    "failed": {"ready": False, "state": {"terminated": {"reason": "Error"}}, "lastState": OOM},
    "sidecar-killed": {"name": "proxy", "ready": False, "state": OOM},
}


def limit(memory: str) -> Values:
    return nested("resources.limits.memory", memory)


def pod(number: int, kind: str) -> Manifest:
    status = {
        "conditions": [{"type": "Ready", "status": str(kind == "ready")}],
        "containerStatuses": [{"name": "pushgateway", **STATUSES[kind]}],
    }
    metadata = {"name": f"gate-pushgateway-{number}", "namespace": "default"}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "status": status}


@check(
    "resources are empty by default, which causes a warning, and the README's installation sets them",
    ("README.md", ",resources.limits.memory=512Mi", ""),
    ("templates/_warnings.tpl", '"name" "limits.memory"', '"name" "limits.series"'),
)
def warnings(chart: Chart) -> None:
    expect("resources" not in replica(chart.render()), "a default limit could be too small for an existing release")
    expect("evicts them first" in chart.render().notes, "BestEffort pods cause no warning")
    requested = nested("resources.requests.memory", "128Mi")
    expect("Without a memory limit" in chart.render(requested).notes, "a missing limit causes no warning")
    documented = values_of(chart, helm_commands(text(chart))[0])
    for values in (documented, limit("128Mi"), {**requested, "extraArgs": ["--limits.memory=128MiB"]}):
        expect("WARNING" not in chart.render(values).notes, f"{values} causes a warning")


@check(
    "only an upgrade that gives OOMKilled pods more memory skips the guard, and its notes name the pods to delete",
    (ROLLOUT, "(gt (include", "(ge (include"),
    (ROLLOUT, " .Values.persistentVolume.enabled", ""),
    (ROLLOUT, " (not .ready)", ""),
)
def repair(chart: Chart) -> None:
    running = chart.render(limit("200Mi")).one("StatefulSet")
    more, crashing = limit("1Gi"), "looping killed looping"
    cases: list[tuple[Values, str, str]] = [
        (limit("204800Ki"), crashing, ""),
        ({**more, "persistentVolume": {"enabled": False}}, crashing, ""),
        *((more, f"looping ready {other}", "") for other in ("node-lost", "failed", "sidecar-killed", "")),
        (limit("128Mi"), crashing, ""),
        ({**more, "replicaCount": 5}, f"{crashing} ready ready", ""),
        (more, "ready ready ready", ""),
        (more, crashing, "012"),
        ({}, crashing, "012"),
        (more, "looping ready ready", "0"),
    ]
    for values, kinds, repaired in cases:
        with cluster_with([running, *(pod(number, kind) for number, kind in enumerate(kinds.split()))]) as live:
            release = chart.render(values, cluster=live)
        events = release.one("Job", "-guard")["metadata"]["annotations"]["helm.sh/hook"]
        expect(events == ("pre-rollback" if repaired else "pre-upgrade,pre-rollback"), f"{values}, {kinds}: {events}")
        named = " ".join(re.findall(r"kubectl delete pod .* --namespace default (.*?)`", release.notes)).split()
        expect(named == [f"gate-pushgateway-{number}" for number in repaired], f"{values}, {kinds}: {named}")
