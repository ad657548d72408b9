"""Runs the stories, and prints one result line for each. `../run` calls it within `drill`."""

import os
import sys
import time

from operator_crds import definitions

from stories import tenant
from stories.catalog import SHARED, STANDALONE
from stories.gate import BACKUPS, Failed, Gate, create, removals, run
from stories.load import Loads

SETTINGS = ("replicaCount=3", "image.repository=quorumgate", "backup.enabled=true", f"backup.existingClaim={BACKUPS}")


def run_shared(gate: Gate, name: str, loads: Loads) -> str:
    if not gate.pods():
        gate.make_claim(BACKUPS)
        gate.install(*SETTINGS)
    elif gate.set()["spec"]["replicas"] != 3:
        gate.upgrade("replicaCount=3")
    gate.settled(3)
    with loads.on(*gate.address()) as load:
        return SHARED[name](gate, load)


def run_story(shared: Gate, name: str) -> bool:
    """Runs a story, and returns whether it passed."""
    if name not in SHARED and shared.pods():
        shared.remove()
    start = time.monotonic()
    gate = shared if name in SHARED else shared.sibling(name)
    loads, earlier = Loads(), removals()
    gate.dead.clear()
    outcome, errors = "aborted", []
    try:
        outcome = run_shared(gate, name, loads) if gate is shared else STANDALONE[name](gate, loads)
    except Failed as error:
        errors.append(str(error))
    errors += [fault for load in loads for fault in load.faults[:10]]
    wrong = [one for one in removals() - earlier if one.ip not in gate.dead]
    errors += [f"{one.time} {one.by} {one.action} the healthy pod at {one.ip}" for one in wrong]
    verdict = f"{'FAILED' if errors else 'passed'} {time.monotonic() - start:3.0f} s"
    print(f"{name:17} {verdict}  {'; '.join([outcome, *(load.summary() for load in loads)])}", flush=True)
    for line in errors:
        print(f"    {line}", flush=True)
    if errors or gate is not shared:
        gate.remove()  # Leftovers must not fail the next story.
    return not errors


def main() -> int:
    create({"apiVersion": "v1", "kind": "List", "metadata": {"name": "CRDs"}, "items": definitions()})
    run("kubectl", "wait", "--for=condition=Established", "customresourcedefinitions", "--all", "--timeout=120s")
    shared = Gate(os.environ["CHART"], os.environ["QUORUMGATE_BIN"])
    tenant.set_up()
    shared.admit_tenant()
    results = [run_story(shared, name) for name in sys.argv[1:]]
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    return int(not all(results))


sys.exit(main())
