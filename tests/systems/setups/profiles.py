"""docs/setups/profiles.md"""

import shlex
from collections.abc import Iterator
from pathlib import Path

import yaml
from place import Place
from replicas import eventually
from shell import STAND_INS, blocks, has, refused, same, sh
from stack import Stack
from watching import Prometheus

MAKE = "make -f make/ops/pushgateway.mk"


def make(target: str, *settings: str) -> str:
    return sh(f"{MAKE} pushgateway-{target} {shlex.join(settings)} 2>&1")


def change(target: str, *settings: str) -> None:
    first, *_ = make(target, *settings).splitlines()
    same(first, f"pushgateway-{target}: pushgateway in namespace monitoring of context drill")


def follow(place: Place) -> Iterator[str]:
    place.install_original(place.name)
    place.type("What you type")
    place.type("For development")
    place.await_whole(1)
    place.run_jobs()
    plain = yaml.safe_load(blocks("profiles", "yaml")["For production"])["scrape_configs"]
    Prometheus(place, plain).shows({'runs{job="batch_job"}': [1, 2, 3], "pushgateway_build_info": [1]})
    same(place.get("pvc")["items"], [])
    has(place.in_pod("curl http://pushgateway:9091/api/v1/status"), '"log.level":"debug"')
    place.type("How to go back")
    place.kubectl("wait --for delete pod/pushgateway-0 --timeout 2m")
    yield "development: one replica with a debug log and no volume, scraped by a plain Prometheus"

    stack = Stack(place)
    place.type("For production")
    place.await_whole()
    promises(place)
    place.run_jobs()
    place.kill_leader()
    prometheus = Prometheus(place, stack.scrapes(), stack.rule_groups())
    prometheus.shows({"runs": [1, 2, 3, 4, 5]})
    alerts, queries = prometheus.fire_alerts("batch_job"), prometheus.draw_dashboards("1", {"Jobs": [3]})
    assert "BatchJobMissing" in alerts
    yield f"production outlives its leader; {len(alerts)} alerts fire, {len(queries)} queries run"

    yield from looking(place)
    yield from deleting(place, prometheus)
    yield from changing(place)

    with place.way_back():
        for target in "health", "leader", "backup FILE=none":
            refused(f"{MAKE} pushgateway-{target}", "not found")
        same(list(Path().glob("none*")), [])
        place.install_original(place.name)
    yield "nothing is left, which the targets say, and the original is back"


def promises(place: Place) -> None:
    pods = [pod["spec"] for pod in place.get("pods --selector app.kubernetes.io/component=gateway")["items"]]
    same(len({pod["nodeName"] for pod in pods}), 3)
    for pod in pods:
        assert pod["securityContext"]["runAsNonRoot"]
        assert pod["containers"][0]["securityContext"]["readOnlyRootFilesystem"]
    same([claim["status"]["phase"] for claim in place.get("pvc")["items"]], ["Bound"] * 3)
    eventually(lambda: same(place.get("pdb pushgateway")["status"]["disruptionsAllowed"], 1))
    place.get("networkpolicy pushgateway")


def looking(place: Place) -> Iterator[str]:
    same(make("metrics"), place.scrape())
    eventually(lambda: has(make("health"), "healthy"))
    eventually(lambda: same(make("leader"), f"{place.leader()}\n"))
    has(make("status"), "3/3", "follower")
    has(make("logs"), *(f"[pod/pushgateway-{n}/" for n in range(3)))
    same(make("port-forward", f"KUBECTL={STAND_INS}/kubectl"), f"localhost:9091\n{place.scrape()}")
    change("backup", "FILE=a backup")
    has(sh("quorumgate ctl snapshot inspect 'a backup' | tr -s ' '"), "groups 5\n")
    Path("backups").mkdir()
    change("backup", "FILE=backups")
    has(sh("quorumgate ctl snapshot inspect backups/pushgateway-*.snapshot | tr -s ' '"), "groups 5\n")
    yield "metrics, health, leader, status, logs, port-forward, backup"


def deleting(place: Place, prometheus: Prometheus) -> Iterator[str]:
    refused(f"{MAKE} pushgateway-delete-group", "name the job")
    refused(f"{MAKE} pushgateway-delete-group JOB=kept CONTEXT=other", "of context other")
    eventually(lambda: place.type("Daily work"))
    prometheus.shows({"runs": [2, 3, 4, 5]})
    change("delete-group", "JOB=batch_job", "INSTANCE=a")
    change("delete-group", "JOB=it's a/$job ???~~~")
    prometheus.shows({"runs": [3, 5]})
    change("delete-matching", 'MATCH={job=~"batch.*"}')
    prometheus.shows({"runs": [5]})
    yield "delete-group and delete-matching take what is named, and no more"


def changing(place: Place) -> Iterator[str]:
    stored = place.scrape()
    # How fast a failover is, is not the matter here.
    change("drill", "DRILL_ARGS=--rounds 1 --rate 20 --max-gap 1m --timeout 1m")
    uids = "get pods --selector app.kubernetes.io/component=gateway --output 'jsonpath={.items[*].metadata.uid}'"
    before = set(place.kubectl(uids).split())
    change("restart")
    assert before.isdisjoint(place.kubectl(uids).split())
    refused(f"{MAKE} pushgateway-scale REPLICAS=2", "1, 3, 5 or 7")
    place.kubectl("create role looks --verb get,create --resource pods,pods/exec,configmaps,statefulsets")
    place.kubectl("create rolebinding looks --role looks --user guest")
    refused(f"{MAKE} pushgateway-scale REPLICAS=1 KUBECTL='kubectl --as guest'", "forbidden")
    same(make("status").count("follower"), 2)
    for count in 5, 1:
        change("scale", f"REPLICAS={count}")
        place.await_whole(count)
    sh("helm upgrade pushgateway helm/pushgateway --namespace monitoring --reuse-values --wait --force-conflicts")
    place.await_whole()
    same(place.scrape(), stored)
    yield "drill, restart, scale to 5 and to 1, and back to 3 by Helm, without a loss"
