"""Compares the series of a table of exports with those that Prometheus 3 makes of the same requests.

Debian builds Prometheus without its OTLP receiver, so that side is recorded: see tests/data/otlp/README.md.
A real Prometheus scrapes quorumgate, so both sides are read through the same query API.
"""

import copy
import hashlib
import http.client
import itertools
import json
import time
from collections import defaultdict
from contextlib import closing
from urllib.parse import urlencode

from adding import Prometheus
from google.protobuf.json_format import ParseDict  # type: ignore[import-untyped]
from opentelemetry.proto.collector.metrics.v1 import metrics_service_pb2
from otlp_table import Case, Json, attributes, cases
from replicas import ROOT, TIMEOUT, Site, await_ready, eventually, get, request

RECORDING = ROOT / "tests/data/otlp/prometheus.txt"
ENCODINGS = "json", "x-protobuf"
# The listed differences: quorumgate has no `target_info` and no instance, and each group has two push times.
SELECTOR = '{job=~".*case-.*", __name__!~"target_info|push_time_seconds|push_failure_time_seconds"}'
DROPPED_LABELS = "instance", "__name__"
# By an id that changes with the case.
CASES = {hashlib.sha256(repr(case).encode()).hexdigest()[:8]: case for case in cases()}


def encode(service: str, case: Case, metrics: list[Json], start: int, encoding: str) -> bytes:
    """An export whose points cover the second from `start`."""
    metrics = copy.deepcopy(metrics)
    for data in (value for metric in metrics for value in metric.values() if isinstance(value, dict)):
        for point in data["dataPoints"]:
            point |= {"startTimeUnixNano": f"{start}000000000", "timeUnixNano": f"{start + 1}000000000"}
    scope = {"name": "table", "version": "1", "attributes": attributes({"scoped": "x"})}
    resource = {"attributes": attributes({"service.name": service} | case.resource)}
    body = {"resourceMetrics": [{"resource": resource, "scopeMetrics": [{"scope": scope, "metrics": metrics}]}]}
    if encoding == "json":
        return json.dumps(body).encode()
    return bytes(ParseDict(body, metrics_service_pb2.ExportMetricsServiceRequest()).SerializeToString())


def export(address: str, path: str, body: bytes, encoding: str) -> str:
    """Returns the status and the body of the response. Retries a 503 as an SDK does."""
    deadline = time.monotonic() + TIMEOUT
    while True:
        with closing(http.client.HTTPConnection(address, timeout=TIMEOUT)) as connection:
            connection.request("POST", path, body, {"Content-Type": f"application/{encoding}"})
            response = connection.getresponse()
            if response.status != 503 or time.monotonic() > deadline:
                return f"{response.status} {response.read()!r}"
        time.sleep(1)


def export_all(address: str, path: str) -> dict[str, list[str]]:
    """Exports each case in each encoding, as a service of its own. Returns the responses by service name."""
    responses, start = defaultdict(list), int(time.time()) - 10
    for (key, case), encoding in itertools.product(CASES.items(), ENCODINGS):
        service = f"case-{key}-{encoding}"
        for second, metrics in enumerate(case.exports):
            body = encode(service, case, metrics, start + second, encoding)
            responses[service].append(export(address, path, body, encoding))
    return responses


def stored(prometheus: str) -> dict[str, set[str]]:
    """One line for each series, by service name. The job keeps only its namespace."""
    lines = defaultdict(set)
    for series in json.loads(get(prometheus, f"/api/v1/query?{urlencode({'query': SELECTOR})}"))["data"]["result"]:
        name, value = series["metric"]["__name__"], (series.get("histogram") or series["value"])[1]
        labels = {label: text for label, text in series["metric"].items() if label not in DROPPED_LABELS}
        namespace, slash, service = labels.pop("job").rpartition("/")
        # Prometheus 3 rewrites le="1" to le="1.0" when it scrapes, but not when it receives OTLP.
        labels |= {label: float(labels[label]) for label in ("le", "quantile") if labels.get(label, "x") != "x"}
        lines[service].add(f"{namespace}{slash}{name} {json.dumps([labels, value], sort_keys=True)}")
    return lines


def record(prometheus: str) -> None:
    """Rewrites the recording, from an empty Prometheus at this address."""
    export_all(prometheus, "/api/v1/otlp/v1/metrics")
    series, lines = stored(prometheus), []
    for key in CASES:
        first, second = (series[f"case-{key}-{encoding}"] for encoding in ENCODINGS)
        assert first == second, f"the encodings differ: {first ^ second}"
        lines += [f"{key} {line}\n" for line in sorted(first)]
    RECORDING.write_text("".join(lines), encoding="utf-8")


def scrape(site: Site, replica: str) -> dict[str, set[str]]:
    assert request(replica, "PUT", "/metrics/job/marker", "marker 1\n")[0] == 200
    scraper = Prometheus(site, "scraper", "3", replica, "--enable-feature=native-histograms")
    await_ready(scraper.address)

    def scraped() -> None:
        assert scraper.query("marker"), f"no scrape succeeded: {get(scraper.address, '/api/v1/targets')}"

    eventually(scraped)
    series = stored(scraper.address)
    site.kill(scraper.name)
    return series


def same_series(site: Site, replica: str) -> str:
    """names, labels and values equal those of Prometheus's translation, in both encodings"""
    recorded = defaultdict(set)
    for line in RECORDING.read_text(encoding="utf-8").splitlines():
        key, _, series = line.partition(" ")
        recorded[key].add(series)
    assert recorded.keys() == {key for key, case in CASES.items() if not case.is_empty}, "the recording is outdated"
    responses = export_all(replica, "/v1/metrics")
    scraped, differences = scrape(site, replica), []
    for (key, case), encoding in itertools.product(CASES.items(), ENCODINGS):
        service = f"case-{key}-{encoding}"
        if (ours := scraped[service]) != (theirs := recorded[key]):
            differences += [f"{service}: {json.dumps(case.exports[0][0])}", *responses[service]]
            differences += [f"  only Prometheus has {line}" for line in sorted(theirs - ours)]
            differences += [f"  only quorumgate has {line}" for line in sorted(ours - theirs)]
    assert not differences, "\n".join(["the series differ", *differences])
    return f"{len(CASES)} cases, {sum(map(len, recorded.values()))} series"
