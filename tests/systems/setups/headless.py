"""docs/setups/headless.md"""

from collections.abc import Iterator

from gateway import Gateway
from replicas import eventually
from shell import has, same
from watching import Prometheus, static_scrape


def await_addresses(gateway: Gateway) -> None:
    gateway.await_healthy()
    eventually(lambda: same(gateway.in_pod("getent ahostsv4 pushgateway").count("STREAM"), 3))


def follow(gateway: Gateway) -> Iterator[str]:
    gateway.apply_pushgateway(address="None")
    gateway.type("Steps")
    await_addresses(gateway)
    same(gateway.get("pod pushgateway-0")["spec"]["containers"][0]["ports"][0]["name"], "pushgateway")
    has(gateway.in_pod(gateway.commands("Verify")), 'some_metric{instance="",job="some_job"} 3.14')
    yield "the name has three addresses; a pod beside it pushes and reads"

    gateway.run_jobs()
    gateway.kill_leader()
    await_addresses(gateway)
    gateway.run_jobs()
    prometheus = Prometheus(gateway, static_scrape("pushgateway.default.svc:9091"))
    prometheus.shows({'some_metric{job="some_job"}': [3.14], "turn": [90]})
    yield "each push is in the next scrape for every pair of replicas, before and after the leader is killed"

    for job, header in ("late", "Expect-Every"), ("brief", "TTL"):
        same(gateway.status_of(f"-H 'X-Pushgateway-{header}: 1s' -d '{job} 1' pushgateway:9091/metrics/job/{job}"), 200)
    prometheus.shows({'push_overdue{job="late"}': [1], "brief": []})
    yield "a job is overdue, and a group expires"

    with gateway.rollback():
        gateway.apply_pushgateway(address="None")
    yield "nothing is left, and the Pushgateway is back"
