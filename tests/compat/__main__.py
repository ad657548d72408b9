"""Checks that what worked with each release still works. The arguments select parts; README.md describes them."""

import subprocess
import sys
import traceback
from collections.abc import Callable
from functools import partial
from pathlib import Path

import names
import own_tests
import tools
import upgrade
from releases import CARGO, HERE, RELEASES, Release
from replicas import ROOT


def rust() -> None:
    for release in RELEASES:
        assert f"api-{release.version}.rs" in (HERE / "rust_api.rs").read_text(), f"rust_api.rs lacks {release}"
    subprocess.run([CARGO, "test", "--quiet", "--test=released-api"], cwd=ROOT, check=True)


def with_binary(check: Callable[[Path], None], release: Release) -> None:
    program, _ = own_tests.build(release)
    check(program)


CHECKS: dict[str, Callable[[], object]] = {
    "rust": rust,
    "chart": partial(subprocess.check_call, [ROOT / "tests/chart/run", "released"]),
    # 0.2.0 lacks the features that this check uses.
    **{f"upgrade-{it.version}": partial(with_binary, upgrade.check, it) for it in RELEASES[1:]},
    **{f"tools-{it.version}": partial(with_binary, tools.check, it) for it in RELEASES},
    **{f"names-{it.version}": partial(with_binary, names.check, it) for it in RELEASES},
    **{f"tests-{it.version}": partial(own_tests.check, it) for it in RELEASES},
}

parts = tuple(sys.argv[1:] or CHECKS)
if not all(any(name.startswith(part) for name in CHECKS) for part in parts):
    sys.exit(f"unknown part; the parts are {', '.join(CHECKS)}")
chosen = [name for name in CHECKS if name.startswith(parts)]
failed = 0
for name in chosen:
    try:
        CHECKS[name]()
    except (AssertionError, LookupError, subprocess.CalledProcessError):
        failed += 1
        print(f"{traceback.format_exc()}FAILED  {name}", flush=True)
    else:
        print(f"ok      {name}", flush=True)
print(f"{len(chosen) - failed} passed, {failed} failed")
sys.exit(failed > 0)
