"""Replicas that restart with their disks intact."""

from stories.gap import measure_gap
from stories.gate import Failed, Gate, fault, run, until
from stories.load import Load


def leader_deleted(gate: Gate, load: Load) -> str:
    """The leader's pod is deleted."""
    run("kubectl", "delete", "pod", gate.leader())
    return f"healthy after {gate.settled(3)}"


def all_restarted(gate: Gate, load: Load) -> str:
    """All pods are deleted at once; the same cluster returns."""
    before = gate.cluster_id()
    with load.outage():
        old = gate.uids("pods")
        gate.kubectl("delete", "pods", "--wait=false", *old)
        until(lambda: "an old pod is left" if old.items() & gate.uids("pods").items() else "")
        elapsed = gate.settled(3)
    if gate.cluster_id() != before:
        raise Failed("the pods formed a new cluster")
    return f"healthy after {elapsed}"


def oom_killed(gate: Gate, load: Load) -> str:
    """A follower is OOMKilled in a loop on a healthy node, so the leader must not evict it."""
    name = min(gate.pods().keys() - {gate.leader()})
    before = gate.restarts(name)
    with load.broken(gate.pods()[name]["status"]["podIP"]):
        fault("oom", gate.namespace, name)
        until(lambda: "" if gate.restarts(name) >= before + 3 else f"{name} is not in a crash loop")
        gate.kubectl("delete", "pod", name)
        return f"healthy {gate.settled(3)} after the deletion"


def rollout_restart(gate: Gate, load: Load) -> str:
    """`kubectl rollout restart`."""
    name = f"statefulset/{gate.set()['metadata']['name']}"
    gate.kubectl("rollout", "restart", name)
    gate.kubectl("rollout", "status", name)
    return f"healthy after {gate.settled(3)}"


def new_image(gate: Gate, load: Load) -> str:
    """An upgrade to another tag of the image."""
    gate.upgrade("image.tag=next")
    elapsed = gate.settled(3)
    for name, pod in gate.pods().items():
        image = pod["spec"]["containers"][0]["image"]
        if not image.endswith(":next"):
            raise Failed(f"{name} still runs {image}")
    return f"healthy after {elapsed}"


def process_killed(gate: Gate, load: Load) -> str:
    """The leader's process gets SIGKILL, and its container starts again; reports the gap in pushes."""
    name = gate.leader()
    pod = gate.pods()[name]
    with load.broken(pod["status"]["podIP"]):
        before = gate.restarts(name)
        gap = measure_gap(load.address, lambda: fault("kill", pod["metadata"]["namespace"], name))
        until(lambda: "" if gate.restarts(name) > before else f"{name} was killed and does not restart")
        return f"{gap}; healthy after {gate.settled(3)}"
