"""Checks that what the last release documents still works. The arguments select parts; README.md describes them."""

import os
import subprocess
import sys
import time
import traceback
from collections.abc import Callable

import last_release
import names
import tools
import upgrade
import window
from replicas import PROGRAM, ROOT, TARGET


def examples() -> None:
    """The release's own tests/docs knows the preconditions of its pages."""
    with last_release.source() as source:
        variables = {"PYTHONPATH": "tests/support", "CARGO_TARGET_DIR": str(TARGET), "QUORUMGATE_BIN": str(PROGRAM)}
        subprocess.check_call([sys.executable, "-B", "tests/docs"], cwd=source, env=os.environ | variables)


CHECKS: dict[str, Callable[[], object]] = {
    "names-documented": names.documented,
    "names-live": lambda: names.live(last_release.program()),
    "examples": examples,
    "chart": lambda: subprocess.check_call([ROOT / "tests/chart/run", "released"]),
    "tools": lambda: tools.check(last_release.program()),
    "upgrade": lambda: upgrade.check(last_release.program()),
    "rejoin": lambda: upgrade.rejoin(last_release.program()),
    "window-stopped": lambda: window.stopped(last_release.program()),
    "window-rolling": lambda: window.rolling(last_release.program()),
    "data": lambda: subprocess.check_call([ROOT / "scripts/test", "only", "--test=it", "released::", "--", "--include-ignored"]),
}

parts = tuple(sys.argv[1:] or CHECKS)
if not all(any(name.startswith(part) for name in CHECKS) for part in parts):
    sys.exit(f"unknown part; the parts are {', '.join(CHECKS)}")
chosen = [name for name in CHECKS if name.startswith(parts)]
failed = 0
for name in chosen:
    start = time.monotonic()
    try:
        CHECKS[name]()
    except (AssertionError, LookupError, OSError, subprocess.SubprocessError):
        failed += 1
        print(f"{traceback.format_exc()}FAILED  {name}", flush=True)
    else:
        print(f"ok      {name} ({time.monotonic() - start:.0f} s)", flush=True)
print(f"{len(chosen) - failed} passed, {failed} failed")
sys.exit(failed > 0)
