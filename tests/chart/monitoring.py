"""Alerts and dashboards are those of the plain files, which tests/monitoring tries out."""

from __future__ import annotations

import re

from registry import check
from rendering import Chart, Manifest, Values, expect, merged, read

ALERTS: Values = {key: {"enabled": True} for key in ("serviceMonitor", "podMonitor", "prometheusRule")}


def rules(chart: Chart, values: Values) -> list[Manifest]:
    release = chart.render(merged(ALERTS, {"prometheusRule": values}))
    return [rule for group in release.one("PrometheusRule")["spec"]["groups"] for rule in group["rules"]]


@check(
    "with the labels and jobs of the plain files, the alerts are those of the plain files",
    ("templates/_alerts.tpl", '"BatchJobNotRunning" "daily"', '"BatchJobNotRunning" "hourly"'),
)
def one_source(chart: Chart) -> None:
    files = [read(chart.folder / "files" / name) for name in ("alerts.yml", "batch-job-alerts.yml")]
    values = {
        "selectors": {"gateway": 'job="pushgateway"', "replicas": 'job="quorumgate"'},
        "batchJobs": {"enabled": True, "hourly": ["my-cron-job"], "daily": ["daily-backup"]},
    }
    plain = [rule for file in files for group in file["groups"] for rule in group["rules"]]
    expect(rules(chart, values) == plain, "they differ")


@check(
    "alerts select the targets of the release's own monitors, whatever it is called",
    ("templates/_alerts.tpl", ".root.Values.podMonitor.namespace | default $namespace", "$namespace"),
    ("templates/scrapeconfig.yaml", "jobName: {{ $service }}", "jobName: gate"),
)
def selected(chart: Chart) -> None:
    cases: list[Values] = [{}, {"fullnameOverride": "quorumgate"}, {"podMonitor": {"namespace": ""}}]
    for values in cases:
        release = chart.render(merged(ALERTS, values))
        (group,) = release.one("PrometheusRule")["spec"]["groups"]
        jobs = {job for rule in group["rules"] for job in re.findall(r'job="(.*?)"', rule["expr"])}
        monitor = release.one("PodMonitor")["metadata"]
        scraped = {release.one("ScrapeConfig")["spec"]["jobName"], f"{monitor['namespace']}/{monitor['name']}"}
        expect(jobs == scraped, f"{values}: they select {jobs}, and not {scraped}")
    for off in ("serviceMonitor", "podMonitor"):
        chart.refuses(merged(ALERTS, {off: {"enabled": False}}), f"Set {off}.enabled")


@check(
    "an alert can be changed, labelled, left out, and repeated for jobs",
    ("templates/_alerts.tpl", 'dig "enabled" true $own', "true"),
    ("templates/_alerts.tpl", "(deepCopy $rule)", "$rule"),
)
def changed(chart: Chart) -> None:
    values = {
        "rules": {"QuorumgateDown": {"enabled": False}, "QuorumgateNoLeader": {"for": "9m", "severity": "page"}},
        "alertLabels": {"team": "a"},
        "runbookUrl": "https://example.com/r",
        "selectors": {"pushed": 'env="prod"'},
        "batchJobs": {"enabled": True, "daily": ["a", 'b"$1']},
    }
    first, *others = rules(chart, values)
    found = first["for"], first["labels"], first["annotations"]["runbook_url"]
    expect(found == ("9m", {"severity": "page", "team": "a"}, "https://example.com/r#quorumgatenoleader"), str(first))
    pushed = {labels for rule in others for labels in re.findall(r"push_time_seconds{(.*?)}", rule["expr"])}
    expect(pushed == {'env="prod"', 'job="a",env="prod"', r'job="b\"$1",env="prod"'}, f"they select {pushed}")
    chart.refuses(merged(ALERTS, {"prometheusRule": {"rules": {"Down": {"for": "1m"}}}}), "there is no alert Down")


@check(
    "the dashboards come unchanged, under the label that Grafana looks for",
    ("templates/dashboards.yaml", " | toString", ""),
    ("templates/dashboards.yaml", "/*.json", "/b*.json"),
)
def dashboards(chart: Chart) -> None:
    found = chart.render({"dashboards": {"enabled": True, "labelValue": True}}).one("ConfigMap", "-dashboards")
    files = {file.name: file.read_text(encoding="utf-8") for file in (chart.folder / "files/dashboards").iterdir()}
    expect(found["data"] == files, f"it has {list(found['data'])}, or other texts")
    expect(found["metadata"]["labels"]["grafana_dashboard"] == "true", f"its labels: {found['metadata']['labels']}")
