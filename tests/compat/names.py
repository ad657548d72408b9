"""Compares the names that two binaries show, because the tests of a release do not use them all."""

import json
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from replicas import PROGRAM, eventually, get, new_site, request, run
from tools import ctl, has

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


def flags(program: Path, *words: str) -> Iterator[str]:
    """The flags in the help of a command, and in that of the commands that it lists."""
    text = run(program, *words, "--help")
    yield from (" ".join([*words, flag]) for flag in re.findall(r"(?m)^ {2,6}(?:-\w, )?(--[\w.\[\]-]+)", text))
    for section in re.findall(r"(?m)^(?:Commands|Tools).*:\n((?:.+\n)+)", text):
        # Some lists repeat the command before each subcommand.
        command = f"  {' '.join(words) or 'quorumgate'} "
        prefix = command if section.startswith(command) else "  "
        for word in set(re.findall(rf"(?m)^{prefix}([a-z]+)", section)) - {"help"}:
            yield " ".join([*words, word])
            yield from flags(program, *words, word)


@cache
def names(program: Path) -> set[str]:
    found = set(flags(program))
    with new_site() as site:
        web, *_ = site.cluster(program=program)
        ctl(program, web, "leader", "transfer", "gate-0")
        headers = {"X-Pushgateway-TTL": "1h", "X-Pushgateway-Expect-Every": "1h"}
        assert request(web, "PUT", "/metrics/job/j", BODY, headers)[0] == 200
        eventually(lambda: ctl(program, web, "status", "--check"))
        for route in ROUTES:
            found.update(fields(f"/api/v1/{route} ", json.loads(get(web, f"/api/v1/{route}"))))
        for line in ["status", "member list", "group list", "check", "digest"] + ["usage"] * has(program, "usage"):
            found.update(fields(f"ctl {line} ", ctl(program, web, *line.split())))
        found.update(fields("ctl snapshot save ", ctl(program, web, "snapshot", "save", site.directory)))
        found.update(re.findall(r"(?m)^# TYPE (.*)", get(web, "/-/metrics")))
    return found


def check(old: Path) -> None:
    assert {
        "--log.level",
        "ctl snapshot save --keep",
        "ctl status .leader: str",
        "pushgateway_build_info gauge",
    } <= names(old)
    missing = names(old) - names(PROGRAM)
    assert not missing, "these no longer exist:\n" + "\n".join(sorted(missing))
    print(f"{len(names(old))} names")
