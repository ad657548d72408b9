"""Situations in which markDeadPods could mark a healthy pod. Every story fails if it does."""

import contextlib
import http.client
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from node.pods import RECONCILE_SECONDS, ready_condition

from stories.gate import Failed, Gate, run, until
from stories.load import Load


@contextlib.contextmanager
def _dropping(hook: str, *matches: str) -> Iterator[None]:
    """Drops packets between pods (`forward`), or from pods to the control plane (`input`)."""
    rules = "".join(f"{match} drop; " for match in matches)
    table = f"table ip cut_{hook} {{ chain cut {{ type filter hook {hook} priority 0; {rules} }}; }}"
    subprocess.run(["nft", "-f", "-"], input=table, text=True, check=True)
    try:
        yield
    finally:
        run("nft", "delete", "table", "ip", f"cut_{hook}")


def _isolated(gate: Gate, pod: str) -> contextlib.AbstractContextManager[None]:
    """Cuts a pod off from the others. It still reaches the API server, and its kubelet lives."""
    ip = gate.pods()[pod]["status"]["podIP"]
    return _dropping("forward", f"ip saddr {ip}", f"ip daddr {ip}")


def _marked(gate: Gate) -> list[str]:
    return [name for name, pod in gate.pods().items() if ready_condition(pod["status"]).get("reason") == "ReplicaUnreachable"]


def drained(gate: Gate, load: Load) -> str:
    """The leader's node is drained onto that of a follower, which `ctl status` then names."""
    leader = gate.leader()
    nodes = {name: pod["spec"]["nodeName"] for name, pod in gate.pods().items()}
    shared = next(node for node in nodes.values() if node != nodes[leader])
    others = f"--selector=kubernetes.io/hostname!={shared}"
    run("kubectl", "cordon", others)
    try:
        run("kubectl", "drain", nodes[leader], "--force", "--timeout=120s")
        gate.settled(3)
    finally:
        run("kubectl", "uncordon", others)
    until(lambda: "" if f"losing the node {shared}" in gate.ctl("status").stdout else "no notice", 30)
    until(lambda: gate.ctl("status", "--check").stderr, 30)
    run("kubectl", "delete", "pod", leader)
    gate.settled(3)
    until(lambda: "the notice stays" if "shared_node" in gate.ctl("status").stdout else "", 30)
    return f"two replicas shared {shared}"


def overloaded(gate: Gate, load: Load) -> str:
    """For 20 s, 64 clients push 20,000 series each as fast as they can."""
    body = "".join(f'flood{{n="{number}"}} 1\n' for number in range(20_000))
    end = time.monotonic() + 20

    def flood(_: int) -> int:
        count = 0
        while time.monotonic() < end:
            connection = http.client.HTTPConnection(*load.address, timeout=30)
            with contextlib.closing(connection), contextlib.suppress(OSError):
                connection.request("PUT", "/metrics/job/flood", body)
                count += connection.getresponse().status == 200
        return count

    with load.outage(), ThreadPoolExecutor(64) as pool:
        stored = sum(pool.map(flood, range(64)))
        until(lambda: gate.ctl("group", "delete", '{job="flood"}').stderr)
    return f"{stored} large pushes, healthy after {gate.settled(3)}"


def quorum_returns(gate: Gate, load: Load) -> str:
    """All pods lose each other for 1, 3 and 15 s."""
    for seconds in (1, 3, 15):
        with load.outage():
            with _dropping("forward", ""):
                time.sleep(seconds)
            gate.settled(3)
    return "healthy"


def leader_isolated(gate: Gate, load: Load) -> str:
    """The leader is cut off, and only it leaves the Service; a short cut of the next leader is undone by its kubelet."""
    with load.outage():
        for seconds in (12, 0):
            leader = gate.leader()
            gate.dead.add(gate.pods()[leader]["status"]["podIP"])
            with _isolated(gate, leader):
                _expect_only_unready(gate, leader, seconds)
            until(lambda: ", ".join(_marked(gate)), RECONCILE_SECONDS + 3)
            gate.settled(3)
    return "the majority stayed ready"


def _expect_only_unready(gate: Gate, name: str, seconds: int) -> None:
    until(lambda: "" if _marked(gate) == [name] else f"the marked pods are {_marked(gate)}", 5)
    for _ in range(seconds * 5):
        for other, pod in gate.pods().items():
            if other != name and ready_condition(pod["status"])["status"] != "True":
                raise Failed(f"{other} is not ready")
        time.sleep(0.2)


def api_server_lost(gate: Gate, load: Load) -> str:
    """The pods cannot reach the API server; the sidecars log that, and nothing else changes."""

    def until_logged(text: str) -> None:
        before = gate.sidecar_logs().count(text)
        until(lambda: "" if gate.sidecar_logs().count(text) > before else f"no log has {text!r}", 45)

    restarts = list(map(gate.restarts, gate.pods()))
    with _dropping("input", 'iifname "pod*" tcp dport 6443'):
        until_logged("cannot mark dead pods")
    until_logged("ready to mark dead pods")
    if list(map(gate.restarts, gate.pods())) != restarts:
        raise Failed("a container has restarted")
    return "logged"
