"""Runs shell commands as a user would, in a disposable copy of the repository."""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import chdir, contextmanager
from pathlib import Path
from typing import Any

from replicas import PROGRAM, ROOT, Site

HERE = Path(__file__).resolve().parent
STAND_INS = HERE / "stand-ins"
# Nothing is pulled: the fake nodes identify an image by the last part of its name.
REGISTRY = "registry.invalid/tools"
BASH = ("bash", "-euo", "pipefail", "-c")


@contextmanager
def new_checkout(site: Site) -> Iterator[None]:
    for directory in ("deploy", "helm", "make", "scripts"):
        shutil.copytree(ROOT / directory, site.directory / directory)
    shutil.copytree(STAND_INS / "vendor", site.directory / "vendor")
    (site.directory / "bin").mkdir()
    (site.directory / "bin/quorumgate").symlink_to(PROGRAM)
    with chdir(site.directory):
        yield


def attempt(script: str, stdin: str = "", **variables: str) -> subprocess.CompletedProcess[str]:
    # A nested make would print the directories that it enters.
    env = {name: value for name, value in os.environ.items() if not name.startswith("MAKE")}
    env |= {"REGISTRY": REGISTRY, "PATH": f"{Path.cwd()}/bin:{Path(sys.executable).parent}:{env['PATH']}", **variables}
    command = ["timeout", "--verbose", "600", *BASH, script]
    return subprocess.run(command, input=stdin, env=env, capture_output=True, text=True, check=False)


def sh(script: str, stdin: str = "", **variables: str) -> str:
    """Runs a script that must succeed, and returns its output."""
    done = attempt(script, stdin, **variables)
    assert done.returncode == 0, f"{script}\n{done.stdout}{done.stderr}"
    return done.stdout


def refused(script: str, why: str) -> None:
    done = attempt(script)
    assert done.returncode != 0, f"should have failed: {script}"
    has(done.stdout + done.stderr, why)


def has(text: str, *parts: str) -> None:
    for part in parts:
        assert part in text, f"no {part!r} in:\n{text}"


def same(found: object, wanted: object) -> None:
    assert found == wanted, f"found  {found!r}\nwanted {wanted!r}"


def apply(*manifests: Any) -> None:
    sh("kubectl apply -f -", json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests}))


def blocks(page: str) -> dict[str, str]:
    """The `sh` blocks of a documentation page, joined by heading."""
    text = (ROOT / f"docs/setups/{page}.md").read_text(encoding="utf-8")
    sections = re.findall(r"(?ms)^##+ (.*?)$(.*?)(?=^##|\Z)", text)
    code = {heading: "".join(re.findall(r"(?s)```sh\n(.*?)```", body)) for heading, body in sections}
    return {heading: lines for heading, lines in code.items() if lines}
