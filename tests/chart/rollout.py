"""A rollout while a replica is down: the guard hook, and the wait of a terminating replica."""

from __future__ import annotations

from registry import check
from rendering import Chart, Manifest, Release, Values, expect
from scaling import replica
from tools import REPLICAS

GUARD = "templates/guard-hook.yaml"
WAIT = "QUORUMGATE_SHUTDOWN_QUORUM_WAIT"


def guards(release: Release) -> list[Manifest]:
    return [job for job in release.of("Job") if job["metadata"]["name"].endswith("-guard")]


@check(
    "a hook checks the quorum before each upgrade and rollback, in the order of the restarts, and names its override",
    (GUARD, " | reverse", ""),
    (GUARD, '"-1"', '"1"'),
    ("templates/_pod.tpl", "with .env", "with list"),
)
def guard(chart: Chart) -> None:
    # emptyDir volumes, which a lost quorum hurts most. None: a release that is older than the value.
    release = chart.render({"persistentVolume": {"enabled": False}, "rolloutGuard": None})
    job = release.one("Job", "-guard")
    annotations, container = job["metadata"]["annotations"], job["spec"]["template"]["spec"]["containers"][0]
    expect(annotations["helm.sh/hook"] == "pre-upgrade,pre-rollback", f"it runs at {annotations}")
    resize = release.one("Job", "-resize")["metadata"]["annotations"].get("helm.sh/hook-weight", 0)
    expect(int(annotations["helm.sh/hook-weight"]) < int(resize), "members are removed before the check")
    expect(annotations["helm.sh/hook-output-log-policy"] == "hook-failed", "Helm does not print the reason")
    order = "gate-pushgateway-2,gate-pushgateway-1,gate-pushgateway-0"
    command = ["ctl", "rollout", "check", order, "--endpoint", ",".join(REPLICAS)]
    expect(container["args"][:6] == command, f"it runs {container['args']}")
    variables = {variable["name"]: variable["value"] for variable in container.get("env", [])}
    expect("rolloutGuard.enabled=false" in variables.get("QUORUMGATE_ROLLOUT_HOOK", ""), f"it has {variables}")


@check(
    "the guard is absent if disabled, without hooks, and for one replica; disabling it restarts no pod",
    (GUARD, '"false")', '"never")'),
    (GUARD, " .Values.resizeHook.enabled }}", " true }}"),
    (GUARD, ".Values.replicaCount) 1", ".Values.replicaCount) 0"),
)
def absent(chart: Chart) -> None:
    disabled: Values = {"rolloutGuard": {"enabled": False}}
    cases: list[Values] = [disabled, {"resizeHook": {"enabled": False}}, {"replicaCount": 1}]
    for values in cases:
        expect(not guards(chart.render(values)), f"{values} has the guard")
    expect(chart.render(disabled).one("StatefulSet") == chart.render().one("StatefulSet"), "the pods would restart")


@check(
    "a terminating replica waits for the quorum until 10 s before it is killed, unless extraVars sets the time",
    ("templates/_rollout.tpl", "$sleep) 10", "$sleep) 0"),
    ("templates/_rollout.tpl", "(not $given)", "true"),
)
def wait(chart: Chart) -> None:
    cases: list[tuple[Values, list[str]]] = [
        ({}, ["50s"]),
        ({"terminationGracePeriodSeconds": 600}, ["590s"]),
        ({"terminationGracePeriodSeconds": 10}, []),
        ({"extraVars": [{"name": WAIT, "value": ""}]}, [""]),
    ]
    for values, wanted in cases:
        found = [variable["value"] for variable in replica(chart.render(values))["env"] if variable["name"] == WAIT]
        expect(found == wanted, f"{values}: {found}")
