"""A parent and three forked workers count 5 events each, as docs/clients.md advises.

The arguments are an address and a job. PROMETHEUS_MULTIPROC_DIR selects the client's multiprocess mode.
"""

import multiprocessing
import os
import sys
import time
import uuid

from prometheus_client import CollectorRegistry, Counter, push_to_gateway
from prometheus_client.multiprocess import MultiProcessCollector


def new_address() -> str:
    return f"{sys.argv[1]}/sum/{int(time.time())}-{uuid.uuid4()}"


def work() -> None:
    address, registry = new_address(), CollectorRegistry()
    events = Counter("events", "Events.", registry=registry)
    if "PROMETHEUS_MULTIPROC_DIR" in os.environ:
        address, registry = SHARED_ADDRESS, CollectorRegistry()
        MultiProcessCollector(registry)  # type: ignore[no-untyped-call]
    for _ in range(5):
        events.inc()
        push_to_gateway(address, job=sys.argv[2], registry=registry)


SHARED_ADDRESS = new_address()
work()
for _ in range(3):
    multiprocessing.get_context("fork").Process(target=work).start()
