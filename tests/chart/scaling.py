"""Peer discovery, and the effects of changing the replica count."""

from __future__ import annotations

import re
from collections.abc import Iterator

from cluster import cluster_with
from registry import check
from rendering import Chart, Manifest, Release, expect
from tools import REPLICAS


def replica(release: Release) -> Manifest:
    """The container of the StatefulSet that runs the server."""
    containers: list[Manifest] = release.one("StatefulSet")["spec"]["template"]["spec"]["containers"]
    return next(container for container in containers if container["name"] == "pushgateway")


def flags(release: Release) -> list[str]:
    return [argument.partition("=")[0] for argument in replica(release)["args"]]


@check(
    "changing the replica count restarts no replica",
    ("templates/statefulset.yaml", "key: expect", "key: expect-{{ .Values.replicaCount }}"),
)
def template(chart: Chart) -> None:
    sets = {count: chart.render({"replicaCount": count}).one("StatefulSet")["spec"] for count in (1, 3, 5, 7)}
    for count, spec in sets.items():
        expect(spec["replicas"] == count, f"replicaCount={count} is ignored")
        same = {**spec, "replicas": 1} == sets[1]
        expect(same, f"the StatefulSet of {count} replicas differs by more than their number")


@check(
    "the join addresses match the replicas' DNS names",
    ("templates/configmap.yaml", 'include "pushgateway.headless" .', '"elsewhere"'),
    ("templates/statefulset.yaml", "key: join", "key: joins"),
    ("templates/_replica.tpl", "$(QUORUMGATE_POD)", "$(POD)"),
)
def names(chart: Chart) -> None:
    for count in (1, 3, 5):
        release = chart.render({"replicaCount": count})
        spec, data = release.one("StatefulSet"), release.one("ConfigMap", "-cluster")["data"]
        name, service_name = spec["metadata"]["name"], spec["spec"]["serviceName"]
        pods = [f"{name}-{number}.{service_name}:9092" for number in range(count)]
        expect(data == {"join": ",".join(pods), "expect": str(count)}, f"of {count}: {data}")
        arguments = [resolved(release, argument, f"{name}-0") for argument in replica(release)["args"]]
        for flag in (
            f"--cluster.join={data['join']}",
            f"--cluster.bootstrap-expect={count}",
            f"--cluster.advertise-address={pods[0]}",
            "--cluster.listen-address=:9092",
            "--cluster.rejoin",
            "--storage.path=/data",
        ):
            expect(flag in arguments, f"of {count}: {flag} is not among {arguments}")


def resolved(release: Release, argument: str, pod: str, namespace: str = "default") -> str:
    """Expands the $(VARIABLES) of an argument, as the kubelet does."""
    fields = {"metadata.name": pod, "metadata.namespace": namespace, "spec.nodeName": "node"}
    values = {}
    for variable in replica(release)["env"]:
        source = variable.get("valueFrom")
        if not source:
            values[variable["name"]] = variable["value"]
        elif "fieldRef" in source:
            values[variable["name"]] = fields[source["fieldRef"]["fieldPath"]]
        else:
            reference = source["configMapKeyRef"]
            values[variable["name"]] = release.one("ConfigMap", reference["name"])["data"].get(reference["key"])
    return re.sub(r"\$\((\w+)\)", lambda found: str(values.get(found[1], found[0])), argument)


@check(
    "a single replica has only itself as join address, so that it imports a Pushgateway's data",
    ("templates/configmap.yaml", "(int .Values.peerPort)", "9999"),
    ("templates/_replica.tpl", "$(QUORUMGATE_POD).%s:%d", "$(QUORUMGATE_POD).%s.svc:%d"),
)
def alone(chart: Chart) -> None:
    values = {"replicaCount": 1, "extraArgs": ["--persistence.file=/data/metrics"]}
    release = chart.render({**values, "persistentVolume": {"existingClaim": "old"}})
    arguments = dict(resolved(release, one, "gate-pushgateway-0").partition("=")[::2] for one in replica(release)["args"])
    own, others = arguments["--cluster.advertise-address"], arguments["--cluster.join"]
    expect(own == others, f"the replica advertises {own}, but joins {others}")


@check(
    "a flag in extraArgs replaces the chart's, since most flags cannot be repeated",
    ("templates/_replica.tpl", "if not (hasKey $given", "if not (hasKey dict"),
    ("templates/_replica.tpl", 'replace "--no-" "--"', 'replace "--not-" "--"'),
)
def replaced(chart: Chart) -> None:
    usual = flags(chart.render())
    for extra in (["--storage.path=/x"], ["--cluster.join", "a:1,b:1"], ["--no-cluster.rejoin"], ["--log.level=debug"]):
        given = replica(chart.render({"extraArgs": extra}))["args"]
        expect(given[-len(extra) :] == extra, f"{extra} is not at the end of {given}")
        own = [argument.partition("=")[0] for argument in given[: -len(extra)]]
        flag = extra[0].partition("=")[0].replace("--no-", "--")
        expect(own == [name for name in usual if name != flag], f"{extra} leaves {own}")


def resize_jobs(release: Release) -> Iterator[tuple[str, list[str]]]:
    """The hook events and the arguments of each resize Job."""
    for job in release.of("Job"):
        command = job["spec"]["template"]["spec"]["containers"][0]["args"]
        if job["metadata"]["name"].endswith("-resize"):
            yield job["metadata"]["annotations"]["helm.sh/hook"], command


@check(
    "the resize hook runs before an upgrade if the replica count changes, or if the current count is unknown",
    ("templates/resize-hook.yaml", "if .Values.resizeHook.enabled", "if true"),
    ("templates/resize-hook.yaml", "$shrinks = gt (int", "$shrinks = lt (int"),
    ("templates/resize-hook.yaml", "$set.spec.replicas) 0", "$set.spec.replicas) -1"),
    ("templates/resize-hook.yaml", "(lt (int $set", "(gt (int $set"),
    ("templates/resize-hook.yaml", "$shrinks := true", "$shrinks := false"),
    ("templates/resize-hook.yaml", "or $shrinks $grows | ternary", "true | ternary"),
    ("templates/resize-hook.yaml", "or $shrinks $grows | ternary", "$shrinks | ternary"),
    ("templates/resize-hook.yaml", "not (and $set $shrinks)", "not $shrinks"),
)
def hook(chart: Chart) -> None:
    expect(not list(resize_jobs(chart.render({"resizeHook": {"enabled": False}}))), "the hook cannot be disabled")
    always, rollback = "pre-upgrade,pre-rollback", "pre-rollback"
    keep = ["ctl", "member", "keep", "gate-pushgateway-0,gate-pushgateway-1,gate-pushgateway-2"]
    keep += ["--endpoint", ",".join(REPLICAS)]
    lenient = [*keep, "--allow-absent"]
    expect(list(resize_jobs(chart.render())) == [(always, lenient)], "wrong hook when rendered without a cluster")
    metadata = {"name": "gate-pushgateway", "namespace": "default"}
    # Pods may exist without a StatefulSet: operators delete it with --cascade=orphan to change its volumes.
    for running, expected in ((5, always), (3, rollback), (1, always), (0, rollback), (None, always)):
        spec = {"replicas": running}
        stateful_set = {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": spec}
        with cluster_with([stateful_set] if running is not None else []) as live:
            found = list(resize_jobs(chart.render(cluster=live)))
        command = keep if running == 5 else lenient
        expect(found == [(expected, command)], f"with {running} running replicas: {found}")
