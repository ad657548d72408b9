"""Checks that the names of the release still exist, in the reference pages and in the binary."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

import last_release
import yaml
from replicas import PROGRAM, ROOT, eventually, get, new_site, request, run
from tools import ctl

# The pages whose tables have names in the first column, each with one of those names.
TABLES = {
    "flags.md": "QUORUMGATE_LOG_LEVEL",
    "errors.md": "parse_error",
    "observability.md": "quorumgate_log_format",
    "operations.md": "no_leader",
}
ROUTES = "status", "metrics", "cluster", "groups", "usage"
BODY = '# TYPE h histogram\nh_bucket{le="+Inf"} 1\nh_sum 1\nh_count 1\n# TYPE s summary\ns{quantile="1"} 1\na 1\n'


def fields(prefix: str, value: object) -> Iterator[str]:
    """The path and type of every value in a JSON document."""
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from fields(f"{prefix}.{key}", inner)
    elif isinstance(value, list):
        for inner in value:
            yield from fields(f"{prefix}[]", inner)
    elif value is not None:
        yield f"{prefix}: {type(value).__name__}"


def flags(old: Path, *words: str) -> Iterator[tuple[str, bool]]:
    """Each flag of a command and its subcommands, and whether the current help, in any layout, has it."""
    text, current = (run(program, *words, "--help").replace("[no-]", "") for program in (old, PROGRAM))
    for flag in re.findall(r"(?m)^ {2,6}(?:-\w, )?(--[\w.-]*\w)", text):
        yield " ".join([*words, flag]), flag in re.findall(r"--[\w.-]*\w", current)
    for section in re.findall(r"(?m)^(?:Commands|Tools).*:\n((?:.+\n)+)", text):
        # Some lists repeat the command before each subcommand.
        command = f"  {' '.join(words) or 'quorumgate'} "
        prefix = command if section.startswith(command) else "  "
        for word in set(re.findall(rf"(?m)^{prefix}([a-z]+)", section)) - {"help"}:
            yield from flags(old, *words, word)


def shown(program: Path) -> set[str]:
    """The JSON fields and self-metrics of a healthy cluster."""
    found: set[str] = set()
    with new_site() as site:
        web, *_ = site.cluster(program=program)
        ctl(program, web, "leader", "transfer", "gate-0")
        headers = {"X-Pushgateway-TTL": "1h", "X-Pushgateway-Expect-Every": "1h"}
        assert request(web, "PUT", "/metrics/job/j", BODY, headers)[0] == 200
        eventually(lambda: ctl(program, web, "status", "--check"))
        for route in ROUTES:
            found.update(fields(f"/api/v1/{route} ", json.loads(get(web, f"/api/v1/{route}"))))
        for line in "status", "member list", "group list", "check", "digest", "usage":
            found.update(fields(f"ctl {line} ", ctl(program, web, *line.split())))
        found.update(fields("ctl snapshot save ", ctl(program, web, "snapshot", "save", site.directory)))
        found.update(re.findall(r"(?m)^# TYPE (.*)", get(web, "/-/metrics")))
    return found


def api_names(node: object) -> Iterator[str]:
    """The parameters, headers, fields and enumerated values below a node of an OpenAPI document."""
    if isinstance(node, dict):
        yield from [f"{node['in']} {node['name']}"] if "in" in node and "name" in node else []
        yield from (f"{kind} {name}" for kind in ("headers", "properties", "enum") for name in node.get(kind, []))
        node = list(node.values())
    if isinstance(node, list):
        for child in node:
            yield from api_names(child)


def in_manual(tree: Path) -> set[str]:
    spec = yaml.safe_load((tree / "docs/openapi.yaml").read_text(encoding="utf-8"))
    found = {f"{method} {path}" for path, item in spec["paths"].items() for method in item if "responses" in item[method]}
    found.update(api_names(spec))
    for page, example in TABLES.items():
        cells = re.findall(r"(?m)^\| (`.*?) \|", (tree / "docs" / page).read_text(encoding="utf-8"))
        listed = re.findall(r"`([\w.\[\]-]+)[^`]*`", " ".join(cells))
        assert example in listed, f"the tables of {tree}/docs/{page} lack {example}"
        found.update(listed)
    return found


def compare(old: set[str], current: set[str], *examples: str) -> None:
    assert old >= set(examples), f"cannot find {set(examples) - old} in the release"
    assert old <= current, "these no longer exist:\n" + "\n".join(sorted(old - current))
    print(f"{len(old)} names")


def documented() -> None:
    with last_release.source() as source:
        compare(in_manual(source), in_manual(ROOT), "get /-/ready", "header Idempotency-Key", "properties limits_enforced")


def live(old: Path) -> None:
    kept = dict(flags(old))
    compare(set(kept), {flag for flag in kept if kept[flag]}, "--log.level", "ctl snapshot save --keep")
    compare(shown(old), shown(PROGRAM), "ctl status .leader: str", "pushgateway_build_info gauge")
