"""Runs the `sh` blocks of a page as they are written, in one shell."""

import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from pages import PAGES, blocks, read
from plan import NOT_RUN, RUN
from replicas import PROGRAM, ROOT, TARGET, TIMEOUT

# The network namespace frees the documented ports, and the PID namespace ends every process with the shell.
UNSHARE = ["unshare", "--net", "--pid", "--kill-child", "--mount-proc", *(["--map-root-user"] if os.getuid() else [])]
MARKER = "#### "


def accounted_for() -> None:
    """every sh block is run, or tests/docs/plan.py says why not"""
    wrong = [f"{page} is in both tables" for page in RUN.keys() & NOT_RUN.keys()]
    for page in sorted({*PAGES, *RUN, *NOT_RUN}):
        found = blocks(page) if page in PAGES else []
        if page in RUN:
            for text in *RUN[page].skip, *RUN[page].before:
                if (count := sum(text in block.code for block in found)) != 1:
                    wrong.append(f"{page} has {count} blocks with {text!r}, not 1")
            if len(found) <= len(RUN[page].skip):
                wrong.append(f"{page} has no block to run")
        elif len(found) != (listed := NOT_RUN[page][0] if page in NOT_RUN else 0):
            wrong.append(f"{page} has {len(found)} blocks, and {listed} are exempt")
    assert not wrong, "\n     ".join(wrong)


def steps_of(page: str) -> dict[str, str]:
    """The scripts to run in order, by name."""
    plan = RUN[page]
    steps = {"setup": plan.setup}
    for block in blocks(page):
        if not any(text in block.code for text in plan.skip):
            steps |= {f"before {block.location}": code for text, code in plan.before.items() if text in block.code}
            steps[block.location] = block.code
    return steps | {"verify": plan.verify, "end": ""}


def execute(steps: dict[str, str]) -> tuple[int, str]:
    """Returns the shell's exit status and output. The output of each step follows a line with its name."""
    script = read("tests/docs/prelude") + "".join(f"echo '\n{MARKER}{name}'\n{code}\n" for name, code in steps.items())
    with tempfile.TemporaryDirectory() as temporary:
        tools, empty = Path(temporary, "bin"), Path(temporary, "empty")
        tools.mkdir()
        empty.mkdir()
        (tools / "quorumgate").symlink_to(PROGRAM)
        # Nothing else is inherited: a proxy or QUORUMGATE_ENDPOINT would redirect the examples.
        env = {
            "PATH": f"{tools}:{Path(sys.executable).parent}:{os.environ['PATH']}:/usr/sbin:/sbin",
            "TMPDIR": str(empty),
            "REPOSITORY": str(ROOT),
            "CARGO_TARGET_DIR": str(TARGET),
            "QUORUMGATE_BIN": str(PROGRAM),
        }
        done = subprocess.run(
            [*UNSHARE, "timeout", "--foreground", "--verbose", "--kill-after=5", str(TIMEOUT), "bash", "-c", script],
            cwd=empty,
            env=env,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            check=False,
        )
    return done.returncode, done.stdout.decode(errors="replace")


def follow(steps: dict[str, str]) -> None:
    status, output = execute(steps)
    outputs = dict(re.findall(rf"(?ms)^{MARKER}(.*?)$(.*?)(?=^{MARKER}|\Z)", output))
    for name, text in outputs.items():
        assert "example failed with" not in text, f"{name}:{text}"
        for voters in re.findall(r"# voters: (\d of \d)", steps[name]):
            assert re.search(rf"(?m)^voters +{voters}$", text), f"{name} does not show {voters} voters:{text}"
    assert status == 0 and "end" in outputs, f"exit status {status} in {output.rpartition(MARKER)[2]}"


def mistakes() -> None:
    """a failed command, an HTTP error and a redirect each fail a page"""
    for code, error in {
        'echo "$(quorumgate ctl nonsense)"': "status 2",
        "echo nonsense | curl --data-binary @- http://localhost:9091/metrics/job/a || true": "HTTP status 400",
        "curl --fail http://localhost:9091/metrics/": "HTTP status 301",
    }.items():
        try:
            follow({"setup": RUN["docs/api.md"].setup, "mistake": code, "end": ""})
        except AssertionError as failure:
            assert f"example failed with {error}" in str(failure), failure
        else:
            raise AssertionError(f"not detected: {code}")


CHECKS = (accounted_for, mistakes)
