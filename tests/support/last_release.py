"""The files and the binary of the release in tests/compat/releases.txt."""

import os
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from replicas import ROOT

VERSION, COMMIT = (ROOT / "tests/compat/releases.txt").read_text(encoding="utf-8").split()[-2:]


@contextmanager
def source() -> Iterator[Path]:
    """A temporary directory with the files of the release. Needs the git history."""
    with tempfile.TemporaryDirectory() as directory:
        archive = subprocess.check_output(["git", "archive", COMMIT], cwd=ROOT)
        subprocess.run(["tar", "-xC", directory], input=archive, check=True)
        yield Path(directory)


def program() -> Path:
    """The binary that the variable BASE names, or else one that is built on first use."""
    path = os.environ.get("BASE") or subprocess.check_output([ROOT / "scripts/build-other", COMMIT], text=True)
    return Path(path.strip()).resolve(strict=True)
