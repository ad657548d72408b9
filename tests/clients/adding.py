"""Stock clients add through three replicas, which real Prometheus servers scrape."""

import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from prometheus_client import CollectorRegistry, Counter, Histogram, push_to_gateway
from prometheus_client.parser import text_string_to_metric_families
from replicas import DEPS, TIMEOUT, Site, await_ready, eventually, get, request

ZEROS = "--enable-feature=created-timestamp-zero-ingestion"
# Distinct powers of two, so that the total shows which increment is missing or doubled.
AMOUNTS = [2**n for n in range(24)]


class Prometheus:
    def __init__(self, site: Site, name: str, version: str, target: str, *flags: str, **options: object) -> None:
        self.name, self.address = name, site.address()
        scrape = {"job_name": "gateway", "honor_labels": True, "static_configs": [{"targets": [target]}]} | options
        config = site.write(f"{name}.json", json.dumps({"scrape_configs": [scrape | {"scrape_interval": "1s"}]}))
        settings = f"--config.file={config}", f"--storage.tsdb.path={name}", f"--web.listen-address={self.address}"
        site.start(name, DEPS / f"prometheus-{version}/usr/bin/prometheus", *settings, *flags)

    def query(self, expression: str, **parameters: str) -> Any:
        found = json.loads(get(self.address, f"/api/v1/query?{urlencode({'query': expression} | parameters)}"))
        return found["data"]["result"]

    def increase(self, metric: str, total: float) -> float:
        """Waits for two samples of `total`. Evaluates at the second, so that nothing is extrapolated."""
        times: list[float] = []

        def scraped() -> None:
            samples = [sample for series in self.query(f"{metric}[1h]") for sample in series["values"]]
            times[:] = [time for time, value in samples if float(value) == total]
            assert len(times) > 1, f"{self.name} has {metric} {samples}, not {total}"

        eventually(scraped)
        (series,) = self.query(f"increase({metric}[1h])", time=str(times[1]))
        return round(float(series["value"][1]), 3)


def stored(replica: str, job: str) -> dict[str, float]:
    """The samples of a job by name, with the bound of a bucket appended."""
    families = text_string_to_metric_families(get(replica, "/metrics"))
    samples = [sample for family in families if not family.name.startswith("push_") for sample in family.samples]
    return {one.name + one.labels.get("le", ""): one.value for one in samples if one.labels.get("job") == job}


def python(address: str, amounts: list[int]) -> None:
    for amount in amounts:
        registry = CollectorRegistry()
        Counter("events", "Events.", registry=registry).inc(amount)
        Histogram("call_seconds", "Calls.", buckets=[1, 2], registry=registry).observe(0.5)
        push_to_gateway(address, "functions", registry, timeout=TIMEOUT)


def node(address: str, amounts: list[int]) -> None:
    command = ["node", str(Path(__file__).with_name("add.js")), address, *map(str, amounts)]
    env = os.environ | {"NODE_PATH": str(DEPS / "page/node_modules")}
    done = subprocess.run(command, capture_output=True, text=True, env=env, timeout=TIMEOUT, check=False)
    assert done.returncode == 0, done.stderr


def add_counter(replica: str, job: str, name: str, amount: int) -> None:
    status, text = request(replica, "POST", f"/add/metrics/job/{job}", f"# TYPE {name} counter\n{name} {amount}\n")
    assert status == 200, text


def totals_reach_prometheus(site: Site, replicas: list[str]) -> None:
    """Python and Node add exactly, and increase() sees the total if it has seen a zero or a created time"""
    add_counter(replicas[0], "late", "late_total", 5)
    add_counter(replicas[0], "functions", "events_total", 0)
    plain = Prometheus(site, "plain", "2.53", replicas[0])
    flagged = [Prometheus(site, f"zeros-{v}", v, replicas[n + 1], ZEROS) for n, v in enumerate(("2.53", "3"))]
    for prometheus in plain, *flagged:
        await_ready(prometheus.address)
    assert plain.increase("events_total", 0) == 0

    with ThreadPoolExecutor(6) as pool:
        clients = [(client, f"{replica}/add") for client in (python, node) for replica in replicas]
        for pushing in [pool.submit(client, address, AMOUNTS[n::6]) for n, (client, address) in enumerate(clients)]:
            pushing.result()
    total = sum(AMOUNTS)
    buckets = {f"call_seconds_bucket{le}": count for le, count in (("1", 12), ("2", 12), ("5", 24), ("+Inf", 24))}
    wanted = {"events_total": total, "call_seconds_count": 24, "call_seconds_sum": 42} | buckets
    for replica in replicas:
        assert (found := stored(replica, "functions")) == wanted, found

    for prometheus in plain, *flagged:
        increases = prometheus.increase("events_total", total), prometheus.increase("late_total", 5)
        assert increases == (total, 0 if prometheus is plain else 5), f"{prometheus.name}: {increases}"
        bounds = {series["metric"]["le"] for series in prometheus.query("call_seconds_bucket")}
        assert ("1" if prometheus is plain else "1.0") in bounds, f"{prometheus.name}: {bounds}"
        site.kill(prometheus.name)
