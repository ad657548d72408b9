"""docs/setups/profiles.md"""

import shlex
from collections.abc import Iterator
from pathlib import Path

from gateway import Gateway
from replicas import eventually
from shell import STAND_INS, has, refused, same, sh
from stack import Stack
from watching import Prometheus, static_scrape

MAKE = "make -f make/ops/pushgateway.mk"


def make(target: str, *settings: str) -> str:
    return sh(f"{MAKE} pushgateway-{target} {shlex.join(settings)} 2>&1")


def change(target: str, *settings: str) -> None:
    first, *_ = make(target, *settings).splitlines()
    same(first, f"pushgateway-{target}: pushgateway in namespace monitoring of context drill")


def follow(gateway: Gateway) -> Iterator[str]:
    gateway.install_pushgateway(gateway.name)
    gateway.type("Steps")
    gateway.type("Development profile")
    gateway.await_healthy(1)
    gateway.run_jobs()
    plain = static_scrape("pushgateway.monitoring.svc.cluster.local:9091")
    Prometheus(gateway, plain).shows({'runs{job="batch_job"}': [1, 2, 3], "pushgateway_build_info": [1]})
    same(gateway.get("pvc")["items"], [])
    has(gateway.in_pod("curl http://pushgateway:9091/api/v1/status"), '"log.level":"debug"')
    gateway.type("Rollback")
    gateway.kubectl("wait --for delete pod/pushgateway-0 --timeout 2m")
    yield "development: one replica with a debug log and no volume, scraped by a plain Prometheus"

    stack = Stack(gateway, release="any-stack")
    gateway.type("Production profile")
    gateway.await_healthy()
    check_production_settings(gateway)
    gateway.run_jobs()
    gateway.kill_leader()
    prometheus = Prometheus(gateway, stack.scrapes(), stack.rule_groups())
    prometheus.shows({"runs": [1, 2, 3, 4, 5]})
    alerts, queries = prometheus.fire_alerts("batch_job"), prometheus.draw_dashboards({"Jobs": [3]})
    assert "BatchJobMissing" in alerts
    yield f"production survives a failover; {len(alerts)} alerts fire, {len(queries)} queries run"

    yield from read_only_targets(gateway)
    yield from delete_targets(gateway, prometheus)
    yield from mutating_targets(gateway)

    with gateway.rollback():
        for target in "health", "leader", "backup FILE=none":
            refused(f"{MAKE} pushgateway-{target}", "not found")
        same(list(Path().glob("none*")), [])
        gateway.install_pushgateway(gateway.name)
    yield "nothing is left, the make targets report that, and the Pushgateway is back"


def check_production_settings(gateway: Gateway) -> None:
    pods = [pod["spec"] for pod in gateway.get("pods --selector app.kubernetes.io/component=gateway")["items"]]
    same(len({pod["nodeName"] for pod in pods}), 3)
    for pod in pods:
        assert pod["securityContext"]["runAsNonRoot"]
        assert pod["containers"][0]["securityContext"]["readOnlyRootFilesystem"]
    same([claim["status"]["phase"] for claim in gateway.get("pvc")["items"]], ["Bound"] * 3)
    eventually(lambda: same(gateway.get("pdb pushgateway")["status"]["disruptionsAllowed"], 1))
    gateway.get("networkpolicy pushgateway")


def read_only_targets(gateway: Gateway) -> Iterator[str]:
    same(make("metrics"), gateway.scrape())
    eventually(lambda: has(gateway.type("Verify"), "healthy"))
    eventually(lambda: same(make("leader"), f"{gateway.leader()}\n"))
    has(make("status"), "3/3", "follower")
    has(make("logs"), *(f"[pod/pushgateway-{n}/" for n in range(3)))
    same(make("port-forward", f"KUBECTL={STAND_INS}/kubectl"), f"localhost:9091\n{gateway.scrape()}")
    change("backup", "FILE=a backup")
    has(sh("quorumgate ctl snapshot inspect 'a backup' | tr -s ' '"), "groups 5\n")
    Path("backups").mkdir()
    change("backup", "FILE=backups")
    has(sh("quorumgate ctl snapshot inspect backups/pushgateway-*.snapshot | tr -s ' '"), "groups 5\n")
    yield "metrics, health, leader, status, logs, port-forward, backup"


def delete_targets(gateway: Gateway, prometheus: Prometheus) -> Iterator[str]:
    refused(f"{MAKE} pushgateway-delete-group", "name the job")
    refused(f"{MAKE} pushgateway-delete-group JOB=kept CONTEXT=other", "of context other")
    eventually(lambda: has(gateway.type("Make targets"), "pushgateway-scale"))
    prometheus.shows({"runs": [2, 3, 4, 5]})
    change("delete-group", "JOB=batch_job", "INSTANCE=a")
    change("delete-group", "JOB=it's a/$job ???~~~")
    prometheus.shows({"runs": [3, 5]})
    change("delete-matching", 'MATCH={job=~"batch.*"}')
    prometheus.shows({"runs": [5]})
    yield "delete-group and delete-matching delete only the selected groups"


def mutating_targets(gateway: Gateway) -> Iterator[str]:
    stored = gateway.scrape()
    # Generous limits: failover speed is not under test here.
    change("drill", "DRILL_ARGS=--rounds 1 --rate 20 --max-gap 1m --timeout 1m")
    uids = "get pods --selector app.kubernetes.io/component=gateway --output 'jsonpath={.items[*].metadata.uid}'"
    before = set(gateway.kubectl(uids).split())
    change("restart")
    assert before.isdisjoint(gateway.kubectl(uids).split())
    refused(f"{MAKE} pushgateway-scale REPLICAS=2", "1, 3, 5 or 7")
    gateway.kubectl("create role looks --verb get,create --resource pods,pods/exec,configmaps,statefulsets")
    gateway.kubectl("create rolebinding looks --role looks --user guest")
    refused(f"{MAKE} pushgateway-scale REPLICAS=1 KUBECTL='kubectl --as guest'", "forbidden")
    same(make("status").count("follower"), 2)
    for count in 5, 1:
        change("scale", f"REPLICAS={count}")
        gateway.await_healthy(count)
    sh("helm upgrade pushgateway helm/pushgateway --namespace monitoring --reuse-values --wait --force-conflicts")
    gateway.await_healthy()
    same(gateway.scrape(), stored)
    yield "drill, restart, scale to 5 and to 1, and back to 3 by Helm, without data loss"
