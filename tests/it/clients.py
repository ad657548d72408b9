"""Typical uses of Python's prometheus_client. Usage: clients.py ADDRESS SCENARIO"""

import os
import sys
import urllib.request
from functools import partial
from urllib.request import Request, urlopen

from prometheus_client import (
    CollectorRegistry,
    Counter,
    Enum,
    Gauge,
    Histogram,
    Info,
    Summary,
    delete_from_gateway,
    push_to_gateway,
    pushadd_to_gateway,
)
from prometheus_client.core import GaugeHistogramMetricFamily
from prometheus_client.exposition import basic_auth_handler
from prometheus_client.openmetrics.exposition import (
    CONTENT_TYPE_LATEST,
    generate_latest,
)


def registry(value):
    fresh = CollectorRegistry()
    gauge = Gauge("job_last_success_unixtime", "Last time a batch job succeeded", registry=fresh)
    gauge.set(value)
    return fresh


def push(gateway):
    push_to_gateway(gateway, job="batch", registry=registry(1))
    push_to_gateway(gateway, job="batch", registry=registry(2))


def pushadd(gateway):
    push_to_gateway(gateway, job="batch", registry=registry(1))
    added = CollectorRegistry()
    Gauge("added", "A second family", registry=added).set(7)
    pushadd_to_gateway(gateway, job="batch", registry=added)


def delete(gateway):
    for instance in "a", "b":
        push_to_gateway(
            gateway, job="batch", registry=registry(1), grouping_key={"instance": instance}
        )
    delete_from_gateway(gateway, job="batch", grouping_key={"instance": "a"})


def compressed(gateway):
    push_to_gateway(gateway, job="batch", registry=registry(3), compression="gzip")


def with_password(gateway):
    handler = partial(basic_auth_handler, username="a", password=os.environ["PASSWORD"])
    push_to_gateway(gateway, job="batch", registry=registry(4), handler=handler)


def after_challenge(gateway):
    """urllib sends the whole body before it reads the 401, and then repeats it with the password."""
    handler = urllib.request.HTTPBasicAuthHandler()
    handler.add_password("quorumgate", gateway, "push-user", os.environ["PASSWORD"])
    body = b"# a comment\n" * 300_000 + b"after_challenge 1\n"
    urllib.request.build_opener(handler).open(f"http://{gateway}/metrics/job/ci-a", body).close()


def grouping(gateway):
    push_to_gateway(
        gateway,
        job="with/slash",
        registry=registry(1),
        grouping_key={"path": "/var/tmp", "empty": "", "text": "two words", "number": 5},
    )
    push_to_gateway(gateway, job="plus+ü", registry=registry(2), grouping_key={"a": "b+c&d=%"})


def kinds(gateway):
    fresh = CollectorRegistry()
    Counter("requests", "Requests", ["code"], registry=fresh).labels("200").inc(3)
    Summary("work_seconds", "Work", registry=fresh).observe(0.5)
    Histogram("size_bytes", "Size", buckets=[1, 10], registry=fresh).observe(5)
    push_to_gateway(gateway, job="batch", registry=fresh)


def openmetrics(gateway):
    """Pushes every type as OpenMetrics, and expects no warning."""

    class Queue:
        def collect(self):
            yield GaugeHistogramMetricFamily("queue", "Queue", buckets=[("1", 1), ("+Inf", 2)], gsum_value=7)

    fresh = CollectorRegistry()
    Counter("requests", "Requests", ["code"], registry=fresh).labels("200").inc(3, {"trace_id": "a"})
    Summary("work", "Work", unit="seconds", registry=fresh).observe(0.5)
    Histogram("size_bytes", "Size", buckets=[1, 10], registry=fresh).observe(5, {"trace_id": "b"})
    Info("build", "Build", registry=fresh).info({"version": "1"})
    Enum("phase", "Phase", states=["idle", "busy"], registry=fresh)
    fresh.register(Queue())
    headers = {"Content-Type": CONTENT_TYPE_LATEST}
    with urlopen(Request(f"http://{gateway}/metrics/job/j", generate_latest(fresh), headers)) as response:
        warnings = response.read()
    assert not warnings, warnings


def default_registry(gateway):
    """The default registry holds process_* and python_*."""
    from prometheus_client import REGISTRY

    push_to_gateway(gateway, job="batch", registry=REGISTRY)


address, scenario = sys.argv[1:]
globals()[scenario](address)
