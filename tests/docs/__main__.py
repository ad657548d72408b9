"""Runs the shell examples of the manual, and checks its index, links and list of suites. Run by `make docs-test`.

Arguments select pages, such as docs/backup.md.
"""

import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import examples
import links
import suites
from plan import NOT_RUN, RUN
from replicas import conda_tool

# Most pages wait, but starting all their replicas at once would delay heartbeats on a small machine.
PARALLEL = 6


def passes(description: str, check: Callable[[], None]) -> bool:
    try:
        check()
    except AssertionError as error:
        print(f"FAIL {description}\n     {error}\n", end="", flush=True)
        return False
    print(f"ok   {description}\n", end="", flush=True)
    return True


pages = sys.argv[1:] or list(RUN)
if "docs/backup.md" in pages:
    # The examples have no network access, so they cannot download it.
    conda_tool("rclone", "rclone")
checks: dict[str, Callable[[], None]] = {
    f"the examples of {page}": partial(examples.follow, examples.steps_of(page)) for page in pages
}
checks |= {str(check.__doc__): check for check in (*examples.CHECKS, *links.CHECKS, *suites.CHECKS)}
with ThreadPoolExecutor(PARALLEL) as pool:
    results = list(pool.map(passes, checks.keys(), checks.values()))
skipped = {(page, why) for page, plan in RUN.items() for why in plan.skip.values()}
skipped |= {(page, why) for page, (_, why) in NOT_RUN.items()}
for reason in sorted({why for _, why in skipped}):
    print(f"SKIPPED examples in {', '.join(sorted(page for page, why in skipped if why == reason))}: {reason}")
print(f"{sum(results)} passed, {results.count(False)} failed")
sys.exit(not all(results))
