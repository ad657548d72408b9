"""Upgrades that raise the memory limit."""

import contextlib
import http.client
import re

from stories.gate import RELEASE, Failed, Gate, fault, run, until
from stories.load import Loads

# Far more than 128 MiB hold.
PUSHES_MAX = 2000


def memory_full(gate: Gate, _: Loads) -> str:
    """A job fills the memory until it gets 507; the upgrade that raises the limit passes the guard."""
    gate.install("extraArgs={--limits.memory=128MiB}")
    gate.settled(3)
    address = gate.address()
    rejected = next((number for number in range(PUSHES_MAX) if _push(address, number) == 507), None)
    if rejected is None:
        raise Failed(f"none of {PUSHES_MAX} pushes got 507")
    until(lambda: "" if "memory_low" in gate.ctl("status").stdout else "the status lacks memory_low", 30)
    gate.upgrade("extraArgs={--limits.memory=256MiB}")
    gate.settled(3)
    until(lambda: "" if _push(address, rejected) == 200 else "the push is still rejected", 30)
    return f"507 after {rejected} groups"


def _push(address: tuple[str, int], number: int) -> int:
    """Pushes a new group with new metric names, and returns the status."""
    body = "".join(f"run_{number}_{name} 1\n" for name in range(1000))
    try:
        with contextlib.closing(http.client.HTTPConnection(*address, timeout=30)) as connection:
            connection.request("PUT", f"/metrics/job/runaway/run/{number}", body)
            return connection.getresponse().status
    except (OSError, http.client.HTTPException) as error:
        raise Failed(f"push {number}: {error!r}") from error


def oom_loop(gate: Gate, loads: Loads) -> str:
    """All pods are OOMKilled in a loop; a higher limit and the command in Helm's notes repair them."""
    gate.install("resources.limits.memory=200Mi")
    gate.settled(3)
    with loads.on(*gate.address()) as load, load.outage():
        pods = list(gate.pods())
        for pod in pods:
            fault("oom", gate.namespace, pod)
        until(lambda: "" if min(map(gate.restarts, pods)) >= 3 else "the pods are not in a crash loop")
        until(lambda: "a pod is ready" if gate.set()["status"].get("readyReplicas") else "")
        notes = gate.helm("upgrade", RELEASE, gate.chart, "--reuse-values", "--set=resources.limits.memory=512Mi")
        command = re.search(r"`(kubectl delete pod .*?)`", notes)
        if not command:
            raise Failed(f"the notes name no pods to delete: {notes}")
        run(*command[1].split())
        return f"healthy {gate.settled(3)} after the deletion"
