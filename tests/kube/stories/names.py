"""Slow DNS with stale records."""

from stories.gate import Gate, fault, run
from stories.load import Load


def slow_names(gate: Gate, load: Load) -> str:
    """DNS takes 1 to 3 s and is up to 30 s stale while a pod restarts and others are added."""
    fault("names", "1-3", "30")
    try:
        run("kubectl", "delete", "pod", gate.leader())
        again = gate.settled(3)
        gate.upgrade("replicaCount=5")
        added = gate.settled(5)
    finally:
        fault("names", "0", "0")
    return f"healthy {again} after a restart, and {added} after the new pods were ready"
