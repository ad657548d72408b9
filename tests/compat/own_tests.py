"""Runs the integration tests of a release against the current binary, with the exceptions of exceptions.toml."""

import os
import re
import subprocess
import tomllib
from functools import cache
from pathlib import Path

from releases import HERE, Release
from replicas import PROGRAM, ROOT, run

EXCEPTIONS = tomllib.loads((HERE / "exceptions.toml").read_text())
# These check the source, the harness, costs or fault tolerance, and not the HTTP API or the command line.
OUT_OF_SCOPE = re.compile(
    r"(tidy|harness|revision|released|released_paths|push_cost|durability|life|split_brain)::"
    r"|cluster::(dns_outage|failover|old_disks|partition|rolling|stalls|vip|slow_\w+)::"
)


def accept_rewording(source: str) -> str:
    """Replaces `contains` in assertions and waits with the methods of rewording.rs, unless it is negated."""
    call = r"(?:\((?:[^()]|\([^()]*\))*\))?"
    contains = re.compile(rf"(![\w:]+{call}(?:\s*\.\w+{call})*?\s*)?\.contains\((?![\[|']|char::)")
    for statement, method in (r"assert!\((?s:.*?)\);\n", "says"), (r".*(eventually|then_some)\(.*", "eventually_says"):
        for found in {it[0] for it in re.finditer(statement, source)}:
            replaced = contains.sub(lambda it: it[0] if it[1] else ".METHOD(", found)
            source = source.replace(found, replaced.replace(".METHOD(", f".{method}("))
    return source + "use crate::rewording::Says as _;\n" * ("says(" in source)


@cache
def build(release: Release) -> tuple[Path, Path]:
    """Adapts a copy of the release's tests. Returns the binary of the release, and that of the tests."""
    original = release.source / "tests/it"
    files = {str(path.relative_to(original)): path.read_text() for path in original.rglob("*.*")}
    for exception in EXCEPTIONS.get(release.version, []):
        for name, old, new in exception.get("replace", []):
            assert old in files[name], f"exceptions.toml: {name} of {release.version} lacks {old}"
            files[name] = files[name].replace(old, new)
        if exception.get("reworded"):
            files |= {name: accept_rewording(text) for name, text in files.items() if name.endswith(".rs")}
            files["rewording.rs"] = (HERE / "rewording.rs").read_text()
            files["main.rs"] += "mod rewording;\n"
    version = run(ROOT / "scripts/version").strip()
    for name, text in files.items():
        path, text = original.with_name("adapted") / name, text.replace('env!("CARGO_PKG_VERSION")', f'"{version}"')
        path.parent.mkdir(parents=True, exist_ok=True)
        if not path.exists() or path.read_text() != text:
            path.write_text(text)
    return release.build("adapted")


def check(release: Release) -> None:
    _, tests = build(release)
    names = [name for name in re.findall(r"(?m)^(\S+): test$", run(tests, "--list")) if not OUT_OF_SCOPE.match(name)]
    for exception in EXCEPTIONS.get(release.version, []):
        for name in exception.get("skip", []):
            assert name in names, f"exceptions.toml: {release.version} has no test {name}"
            names.remove(name)
            print(f"SKIPPED {name}: {exception['reason']}", flush=True)
    names = [name for name in names if re.search(os.environ.get("TESTS", ""), name)]
    assert names, "no test matches TESTS"
    # With CI=true, a missing dependency fails a test. The Pushgateway's recorded responses are enough here.
    variables = {"QUORUMGATE_BIN": str(PROGRAM), "CI": "true", "COMPAT_GATE_ONLY": "1", "CARGO_TARGET_DIR": "target"}
    as_root = ["--include-ignored"] * (os.geteuid() == 0)
    # A released test that depends on timing cannot be fixed, so one that fails is repeated alone.
    for threads in (os.cpu_count() or 1) + 3, 1:
        command = [str(tests), "--exact", f"--test-threads={threads}", *as_root, *names]
        done = subprocess.run(
            command, cwd=release.source, env=os.environ | variables, capture_output=True, text=True, check=False
        )
        print(
            *re.findall(r"(?m)^test (?:result: .*|.* \.\.\. (?:FAILED|ignored.*))", done.stdout), sep="\n", flush=True
        )
        if done.returncode == 0:
            return
        names = re.findall(r"(?m)^    (\S+)$", done.stdout.rpartition("\nfailures:\n")[2]) or names
    raise AssertionError(done.stdout + done.stderr)
