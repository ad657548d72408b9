"""docs/setups/ansible.md"""

import json
from collections.abc import Iterator

import ingress
from place import Place
from replicas import eventually
from shell import has, refused, same, sh
from stack import Stack
from watching import Prometheus

MAKE = "make -C deploy/ansible addon-pushgateway"
URL = "http://prometheus-pushgateway.monitoring.svc.cluster.local:9091"
PUSHED: dict[str, list[float]] = {
    'my_job_duration_seconds{job="my-batch-job"}': [42.5],
    '{__name__=~"backup_.*",job="backup",instance="prod"}': [12, 1048576],
    'rows_copied{job="my_job"}': [7],
    'run_seconds{job="my-cron-job",instance="jobs"}': [3],
}


def play(arguments: str = "") -> str:
    return sh(MAKE, ANSIBLE_ARGS=arguments)


def follow(place: Place) -> Iterator[str]:
    refused(MAKE, "has a scrapeConfigSelector")
    stack = Stack(place, release="any-stack")
    sh("mkdir namesake && printf 'apiVersion: v2\\nname: pushgateway\\nversion: 0.3.0\\n' > namesake/Chart.yaml")
    sh(f"helm install {place.name} namesake --namespace monitoring")
    has(play("-e addon_pushgateway=false"), "changed=0")
    sh(f"helm uninstall {place.name} --namespace monitoring")
    place.install_original(place.name)
    refused(MAKE, "cannot be upgraded")
    has(play("-e addon_pushgateway=false"), "changed=0")
    yield "the role asks for the stack, and leaves the old release alone"

    place.type("What you type")
    place.await_whole()
    has(play(), "changed=0")
    has(play("--check -e pushgateway_replicas=5"), "changed=1")
    refused(f"{MAKE} ANSIBLE_ARGS='-e pushgateway_replicas=2'", "1, 3, 5 or 7")
    same(len(json.loads(sh(f"helm history {place.name} --namespace monitoring --output json"))), 1)
    same(place.get("pvc,ingresses")["items"], [])
    yield "installed; a second run, a check and a wrong number change nothing"

    place.run_jobs()
    place.kill_leader()
    prometheus = Prometheus(place, stack.scrapes(), stack.rule_groups())
    prometheus.shows(PUSHED)
    yield "Prometheus has every push, after the leader was killed and lost its folder"

    alerts, queries = prometheus.fire_alerts(), prometheus.draw_dashboards("1", {"Jobs": [4]})
    assert "BatchJobMissing" in alerts
    same(place.status_of(f"-X DELETE {URL}/metrics/job/my-batch-job"), 202)
    prometheus.shows({"my_job_duration_seconds": [], "rows_copied": [7]})
    yield f"{len(alerts)} alerts fire, {len(queries)} queries run, a group is deleted"

    yield from other_variables(place)

    with place.way_back():
        has(play("-e addon_pushgateway=false"), "changed=0")
        place.install_original(place.name)
    yield "the role removes it, and the original is back"


def other_variables(place: Place) -> Iterator[str]:
    stored = place.scrape()
    ingress.start(place)
    ingress.lead_here(place, "pushgateway.local")
    settings = "persistence_enabled=true", "persistence_size=3Gi", "ingress_enabled=true", "replicas=5"
    arguments = " ".join(f"-e pushgateway_{setting}" for setting in settings)
    play(arguments)
    place.await_whole(5)
    same([claim["status"]["capacity"]["storage"] for claim in place.get("pvc")["items"]], ["3Gi"] * 5)
    eventually(lambda: same(place.in_pod("curl -fsS http://pushgateway.local/metrics"), stored))
    has(play(arguments), "changed=0")
    yield "volumes, an ingress and two more replicas come without a loss"

    play()
    place.await_whole()
    same(place.scrape(), stored)
    yield "and go without one"

    place.kubectl("delete pods --now --selector app.kubernetes.io/component=gateway")
    place.await_whole()
    assert "push_time_seconds" not in place.scrape()
    yield "without volumes, it begins empty when all pods go at once"
