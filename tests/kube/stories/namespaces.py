"""Releases that must stay separate although their replicas have equal names."""

import contextlib
from collections.abc import Iterator

from stories.gate import RELEASE, Failed, Gate, fault, until
from stories.load import Loads
from stories.tools import scrape

MONITORED = "serviceMonitor.enabled=true", "podMonitor.enabled=true"
# By default the monitors of all releases are in one namespace, where Helm rejects a second set of the same name.
OWN_NAMESPACE = "serviceMonitor.namespace=", "podMonitor.namespace="


def two_namespaces(first: Gate, loads: Loads) -> str:
    """A release of the same name starts in another namespace, reaches the first one's pods, shrinks, and is removed."""
    first.sibling("monitoring")
    first.install(*MONITORED)
    first.settled(3)
    before = first.uids("pods"), first.cluster_id()
    second = first.sibling(f"{first.namespace}-twin")
    with loads.on(*first.address()):
        try:
            with _misdirected(second, first):
                second.install(*MONITORED, *OWN_NAMESPACE, wait=False)
                until(lambda: _unnoticed(second))
            second.settled(3)
            if second.cluster_id() == first.cluster_id():
                raise Failed("the releases form one cluster")
            if 'job="load"' in scrape(second):
                raise Failed("the second release has groups of the first")
            with loads.on(*second.address()):
                second.upgrade("replicaCount=1")
                second.settled(1)
        finally:
            second.remove()
        first.settled(3)
        first.helm("test", RELEASE)
    if (first.uids("pods"), first.cluster_id()) != before or any(map(first.restarts, first.pods())):
        raise Failed("the first release's replicas were restarted or changed their cluster")
    return "both stayed separate"


@contextlib.contextmanager
def _misdirected(gate: Gate, other: Gate) -> Iterator[None]:
    """Resolves the names of `gate`'s pods to `other`'s pods, as stale records do once addresses are reused."""
    domain = f"{other.set()['spec']['serviceName']}.{gate.namespace}.svc.cluster.local"
    records = {f"{name}.{domain}": pod["status"]["podIP"] for name, pod in other.pods().items()}
    for name, ip in records.items():
        fault("resolve", name, ip)
    try:
        yield
    finally:
        for name in records:
            fault("resolve", name)


def _unnoticed(gate: Gate) -> str:
    """Returns "" once every replica of `gate` has reached a replica with a secret, and waits instead of generating one."""
    running = [name for name, pod in gate.pods().items() if pod["status"]["phase"] == "Running"]
    noticed = [name for name in running if "a running replica uses TLS" in gate.kubectl("logs", name)]
    return "" if len(noticed) == 3 else f"only {noticed} have reached the other release"
