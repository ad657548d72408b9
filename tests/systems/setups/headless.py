"""docs/setups/headless.md"""

from collections.abc import Iterator

from place import Place
from replicas import eventually
from shell import has, same
from watching import Prometheus, static_scrape


def await_addresses(place: Place) -> None:
    place.await_whole()
    eventually(lambda: same(place.in_pod("getent ahostsv4 pushgateway").count("STREAM"), 3))


def follow(place: Place) -> Iterator[str]:
    place.apply_original(address="None")
    place.type("What you type")
    await_addresses(place)
    same(place.get("pod pushgateway-0")["spec"]["containers"][0]["ports"][0]["name"], "pushgateway")
    has(place.in_pod(place.commands("From a pod beside it")), 'some_metric{instance="",job="some_job"} 3.14')
    yield "the name has three addresses; a pod beside it pushes and reads"

    place.run_jobs()
    place.kill_leader()
    await_addresses(place)
    place.run_jobs()
    prometheus = Prometheus(place, static_scrape("pushgateway.default.svc:9091"))
    prometheus.shows({'some_metric{job="some_job"}': [3.14], "turn": [90]})
    yield "each push is in the next scrape for every pair of replicas, before and after the leader is killed"

    for job, header in ("late", "Expect-Every"), ("brief", "TTL"):
        same(place.status_of(f"-H 'X-Pushgateway-{header}: 1s' -d '{job} 1' pushgateway:9091/metrics/job/{job}"), 200)
    prometheus.shows({'push_overdue{job="late"}': [1], "brief": []})
    yield "a job is overdue, and a group expires"

    with place.way_back():
        place.apply_original(address="None")
    yield "nothing is left, and the original is back"
