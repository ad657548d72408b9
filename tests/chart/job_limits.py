"""Limits per job. tests/it/job_limits.rs runs replicas with these flags and such files."""

from __future__ import annotations

from registry import check
from rendering import Chart, Manifest, Values, expect, yaml


def pod(chart: Chart, limits: Values | None) -> Manifest:
    found: Manifest = chart.render({"jobLimits": limits}).one("StatefulSet")["spec"]["template"]
    return found


def limit_flags(template: Manifest) -> list[str]:
    return [flag for flag in template["spec"]["containers"][0]["args"] if flag.startswith("--limits.")]


@check(
    "jobLimits sets the flags as whole numbers, is off by default, and rejects invalid values",
    ("templates/_security.tpl", "--limits.series-per-job={{ int64 . }}", "--limits.series-per-job={{ . }}.0"),
)
def flags(chart: Chart) -> None:
    cases: list[tuple[Values | None, list[str]]] = [
        ({}, []),
        (None, []),
        ({"series": 2_000_000, "groups": 50}, ["--limits.series-per-job=2000000", "--limits.groups-per-job=50"]),
    ]
    for limits, wanted in cases:
        found = limit_flags(pod(chart, limits))
        expect(found == wanted, f"{limits}: {found}")
    invalid: list[Values] = [
        {"series": -1},
        {"rules": [{"job": "a"}]},
        {"rules": [{"series": 5}]},
        {"rules": [{"job": "a", "series": "5k"}]},
        {"rules": [{"job": "a", "series": 5, "group": 5}]},
    ]
    for limits in invalid:
        chart.rejects({"jobLimits": limits}, "jobLimits")


@check(
    "the rules of jobLimits are in a mounted file, and changing them restarts no replica",
    ("templates/configmap.yaml", "{{ $name }}.yaml:", "{{ $name }}.yml:"),
)
def rules(chart: Chart) -> None:
    limits = {"rules": [{"job": "ci-*", "series": 2_000_000}, {"job": "*", "groups": "unlimited"}]}
    template = pod(chart, limits)
    (flag,) = limit_flags(template)
    directory, _, file = flag.removeprefix("--limits.config.file=").rpartition("/")
    mounts = {mount["mountPath"]: mount["name"] for mount in template["spec"]["containers"][0]["volumeMounts"]}
    volumes = {volume["name"]: volume for volume in template["spec"]["volumes"]}
    config = chart.render({"jobLimits": limits}).one("ConfigMap", volumes[mounts[directory]]["configMap"]["name"])
    text = config["data"].get(file, "")
    expect(yaml.safe_load(text) == limits and "series: 2000000\n" in text, f"{file} is {text!r}")
    expect(pod(chart, {"rules": [{"job": "a", "groups": 1}]}) == template, "other rules change the pod template")
