"""Runs the stories, and prints one result line for each. `../run` calls it within `drill`."""

import os
import sys
import time

from stories.catalog import STORIES
from stories.gate import BACKUPS, Failed, Gate, until
from stories.load import GROUPS_PER_CLIENT, Load

SETTINGS = ("replicaCount=3", "image.repository=quorumgate", "backup.enabled=true", f"backup.existingClaim={BACKUPS}")


def run_story(gate: Gate, name: str) -> bool:
    """Runs a story on a release of three replicas, and returns whether it passed."""
    start = time.monotonic()
    load = Load(*gate.address())
    why = ""
    try:
        with load:
            until(lambda: "" if min(load.progress()) > GROUPS_PER_CLIENT else "not every client can push")
            outcome = STORIES[name](gate, load)
    except Failed as error:
        outcome, why = "", str(error)
    good = not (why or load.faults)
    verdict = f"{'passed' if good else 'FAILED'} {time.monotonic() - start:3.0f} s"
    print(f"{name:16} {verdict}  {outcome or 'aborted'}; {load.summary()}", flush=True)
    for line in ([why] if why else []) + load.faults[:10]:
        print(f"    {line}", flush=True)
    return good


def main() -> int:
    gate = Gate(os.environ["CHART"], os.environ["QUORUMGATE"])
    passed = failed = 0
    installed = False
    for name in sys.argv[1:] or STORIES:
        if not installed:
            gate.make_claim(BACKUPS)
            gate.install(*SETTINGS)
            gate.settled(3)
            installed = True
        if gate.set()["spec"]["replicas"] != 3:
            gate.upgrade("replicaCount=3")
            gate.settled(3)
        if run_story(gate, name):
            passed += 1
            continue
        failed += 1
        gate.remove()  # Leftovers must not fail the next story.
        installed = False
    print(f"{passed} passed, {failed} failed")
    return int(failed > 0)


sys.exit(main())
