"""Scraping without a quorum. tests/it/cluster/stale_readiness.rs runs replicas with these flags and this probe."""

from __future__ import annotations

from registry import check
from rendering import Chart, Manifest, Values, expect, merged, nested

ENABLED: Values = {"staleReads": {"enabled": True}}


def container(chart: Chart, values: Values) -> Manifest:
    found: Manifest = chart.render(values).one("StatefulSet")["spec"]["template"]["spec"]["containers"][0]
    return found


def read_flags(chart: Chart, values: Values) -> list[str]:
    return [flag for flag in container(chart, values)["args"] if flag.startswith("--read.")]


@check(
    "staleReads sets the read flags, and is off by default",
    ("values.yaml", "staleReads:\n  enabled: false", "staleReads:\n  enabled: true"),
    ("templates/_security.tpl", "- --read.consistency=stale\n", ""),
)
def flags(chart: Chart) -> None:
    cases: list[tuple[Values, list[str]]] = [
        ({}, []),
        ({"staleReads": None}, []),
        (ENABLED, ["--read.consistency=stale", "--read.max-staleness=1h"]),
        (
            merged(ENABLED, {"extraArgs": ["--read.max-staleness=5m"]}),
            ["--read.consistency=stale", "--read.max-staleness=5m"],
        ),
    ]
    for values, wanted in cases:
        expect(read_flags(chart, values) == wanted, f"{values}: {read_flags(chart, values)}")


@check(
    "staleReads changes only the readiness probe, and rejects a probe that it cannot adapt",
    ("templates/_replica.tpl", "%s%sconsistency=stale", "%s%sverbose"),
)
def probe(chart: Chart) -> None:
    def with_path(path: str) -> Values:
        return merged(ENABLED, nested("readiness.probe.httpGet.path", path))

    cases: list[tuple[Values, str]] = [
        ({}, "/-/ready"),
        (ENABLED, "/-/ready?consistency=stale"),
        (with_path("/prefix/-/ready?verbose"), "/prefix/-/ready?verbose&consistency=stale"),
        (merged(ENABLED, {"webConfiguration": {"basicAuthUsers": {"a": "b"}}}), "/-/ready?consistency=stale"),
    ]
    for values, wanted in cases:
        found = container(chart, values)
        paths = [found[f"{kind}Probe"]["httpGet"]["path"] for kind in ("readiness", "liveness", "startup")]
        expect(paths == [wanted, "/-/healthy", "/-/healthy"], f"{values}: {paths}")
    chart.rejects(with_path("/-/healthy"), "staleReads")
    chart.rejects(merged(ENABLED, nested("readiness.probe.tcpSocket.port", 9091)), "staleReads")
