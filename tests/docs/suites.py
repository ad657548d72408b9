"""Checks that no suite of the Makefile is forgotten."""

import re

from pages import blocks, read

# Every target that `make help` lists in these sections is a suite, and so is every NAME-test.
SECTIONS = re.compile(r"(?i)test|check|fault")
# Unlike the other benchmarks, these two check limits that do not depend on the machine's speed.
OTHER_SUITES = {"test", "bench-entries", "bench-memory"}
# Steps of other targets.
NOT_SUITES = {"test-deps", "lint-scripts", "version-test"}


def suites() -> set[str]:
    found = {
        target
        for heading, body in re.findall(r"(?ms)^##@ (.*?)$(.*?)(?=^##@|\Z)", read("Makefile"))
        for target in re.findall(r"(?m)^([\w-]+):.*## ", body)
        if SECTIONS.search(heading) or target.endswith("-test") or target in OTHER_SUITES
    }
    assert found >= OTHER_SUITES, f"the Makefile lacks {sorted(OTHER_SUITES - found)}"
    return found - NOT_SUITES


def targets(script: str) -> set[str]:
    """The targets of the script's `make` commands."""
    return set(" ".join(re.findall(r"\bmake((?: [a-z][\w-]*)+)", re.sub("#.*", "", script))).split())


def ci_steps() -> list[str]:
    # The rest of the file names the suites that it skips.
    return read(".ci/run").partition("STEPS='")[2].partition("'")[0].splitlines()


def check(script: str, location: str) -> None:
    # A step with a variable, such as SETUPS=kube-prometheus, runs only part of its suite.
    complete = "\n".join(step for step in ci_steps() if "=" not in step)
    missing = suites() - targets(complete) - targets(script)
    assert not missing, f"add to {location}: {' '.join(sorted(missing))}"


def automated() -> None:
    """every suite runs in .ci/run or in the scheduled workflow"""
    workflow = ".github/workflows/scheduled.yml"
    check(read(workflow), workflow)


def in_checklist() -> None:
    """the release checklist runs every suite"""
    page = "docs/releasing.md"
    script = "".join(block.code for block in blocks(page))
    check(script, page)
    assert ".ci/run" in script.splitlines(), f"add to {page}: .ci/run"


CHECKS = (automated, in_checklist)
