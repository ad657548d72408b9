"""A cumulative writer: the OpenTelemetry SDK with its defaults, or the Prometheus client if given an address.

For each line of input, it counts that many events, sends its totals and prints a line. Errors go to stderr.
"""

import sys
import time
import uuid


def export() -> None:
    from opentelemetry.exporter.otlp.proto.http.metric_exporter import (
        OTLPMetricExporter,
    )
    from opentelemetry.sdk.metrics import MeterProvider
    from opentelemetry.sdk.metrics.export import PeriodicExportingMetricReader

    provider = MeterProvider(metric_readers=[PeriodicExportingMetricReader(OTLPMetricExporter())])
    meter = provider.get_meter("writer")
    events, calls = meter.create_counter("events"), meter.create_histogram("call", unit="s")
    for line in sys.stdin:
        events.add(int(line))
        calls.record(3)
        provider.force_flush()
        print("sent", flush=True)


def push(gateway: str) -> None:
    from prometheus_client import CollectorRegistry, Counter, Histogram, push_to_gateway

    address = f"{gateway}/sum/{int(time.time())}-{uuid.uuid4()}"
    registry = CollectorRegistry()
    events = Counter("events", "Events.", registry=registry)
    calls = Histogram("call_seconds", "Calls.", registry=registry)
    for line in sys.stdin:
        events.inc(int(line))
        calls.observe(3)
        try:
            push_to_gateway(address, job="stock", registry=registry)
        except OSError as error:
            print(error, file=sys.stderr)
        print("sent", flush=True)


if sys.argv[1:]:
    push(sys.argv[1])
else:
    export()
