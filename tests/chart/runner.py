"""Runs every check on the chart, and on charts that were broken for it."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import access
import cluster_label
import community
import manual
import monitoring
import objects
import scaling
import security
import stale_reads
import tools
import validity
from registry import CHECKS, Action, Break
from rendering import Chart, Wrong, helm

# Each registers its checks.
MODULES = (
    validity,
    community,
    manual,
    scaling,
    cluster_label,
    access,
    objects,
    tools,
    security,
    monitoring,
    stale_reads,
)


def problem(action: Callable[[], None]) -> str:
    """What is wrong, or nothing."""
    try:
        action()
    except Wrong as wrong:
        return str(wrong)
    except (helm.HelmError, LookupError, TypeError, ValueError) as error:
        return repr(error)
    return ""


def misses(chart: Chart, action: Action, change: Break) -> None:
    """Expects that a check finds the chart wrong that was changed so."""
    file, old, new = change
    broken = chart.changed(file, lambda text: text.replace(old, new))
    try:
        action(broken)
    except Wrong:
        return
    raise Wrong(f"it does not notice {new!r} in place of {old!r} in {file}")


def main() -> int:
    """Returns the exit status."""
    chart = Chart()
    passed = failed = 0
    for check in CHECKS:
        trials = [partial(check.action, chart)]
        trials += [partial(misses, chart, check.action, change) for change in check.breaks]
        wrong = [text for text in map(problem, trials) if text]
        print("FAIL" if wrong else "ok  ", "\n     ".join([check.promise, *wrong]), flush=True)
        failed, passed = failed + bool(wrong), passed + (not wrong)
    print(f"{passed} passed, {failed} failed")
    return int(failed > 0 or passed == 0)
