"""docs/setups/kube-prometheus.md"""

import json
import re
from collections.abc import Iterator

import files
from place import Place
from replicas import eventually
from shell import apply, has, same, sh
from stack import Stack
from watching import Prometheus

PUSHED: dict[str, list[float]] = {
    '{__name__=~"batch_job_.*",__name__!~".*_created",job="data-processing",job_id="17"}': [1, 2, 3, 420, 1500],
    '{__name__=~"batch_job_.*",job="log-cleanup",instance="jobs"}': [0, 20, 31],
    'backup_bytes{job="backup",env="prod",tenant="acme"}': [2048],
    'runs{job="log-cleanup"}': [5],
}
RAISED = {"BatchJobFailure": "log-cleanup", "BatchJobDurationHigh": "data-processing", "BatchJobNotRunning": "daily-backup"}
PANELS: dict[str, list[float]] = {"Jobs": [3], "Mean duration": [220], "Error rate": [0.5], "Failed jobs": [0]}


def follow(place: Place) -> Iterator[str]:
    stack = Stack(place, release="kube-prometheus")
    place.apply_original(port=80)
    place.type("What you type")
    place.type("With manifests")
    place.await_whole()
    generations = "get statefulsets,cronjobs,prometheus-operator -l app=pushgateway -o 'jsonpath={..generation}'"
    place.type("Or with jsonnet")
    same(place.kubectl(generations), "1 1 1 1 1")
    yield "the manifests take the original's place, and the jsonnet changes nothing of them"

    eventually(lambda: same(place.scrape(80), place.scrape(9091)))
    place.run_jobs()
    place.kill_leader()
    prometheus = Prometheus(place, stack.scrapes(), stack.rule_groups())
    prometheus.shows(PUSHED)
    yield "Prometheus has every push to ports 80 and 9091, after the leader was killed"

    prometheus.shows({f'ALERTS{{alertname="{name}",job="{job}"}}': [1] for name, job in RAISED.items()})
    alerts, queries = prometheus.fire_alerts(), prometheus.draw_dashboards("true", PANELS)
    prometheus.shows({f"group({query})": [1] for query in queries if "batch_job_" in query})
    yield f"{len(alerts)} alerts fire, {len(queries)} queries run"

    same(place.status_of("-X DELETE http://pushgateway:9091/metrics/job/log-cleanup"), 202)
    prometheus.shows({"runs": [], "batch_job_files_deleted": [31]})
    same(place.status_of("-X DELETE http://pushgateway:9091/metrics/job/log-cleanup/instance/jobs"), 202)
    has(place.type("What changes"), "backup_bytes")
    prometheus.shows({"batch_job_files_deleted": [], "backup_bytes": [], "batch_job_success": [1]})
    yield "a job's group, an instance's group and all groups of a job are deleted"

    run_now(place, "cleanup")
    has(place.scrape(), "data-processing")
    run_now(place, "cleanup", week="1s")
    prometheus.shows({"push_time_seconds": [], "up": [1] * 4})
    yield "the clean-up spares what is younger than its limit, and deletes what is older"

    yield from secured(place, stack)

    with place.way_back():
        place.apply_original(port=80)
    yield "nothing is left, and the original is back"


def secured(place: Place, stack: Stack) -> Iterator[str]:
    url = "https://pushgateway:9091/metrics/job"
    same(place.status_of("-d 'runs 1' http://pushgateway:9091/metrics/job/plain"), 200)
    place.type("Security")
    files.equal()
    place.type("With manifests")
    place.trust("secrets/ca.crt")
    place.access = f"--proto-default https --cacert /ca.crt --user 'batch:{sh('cat secrets/password')}'"
    place.await_whole()
    same(place.status_of(f"--cacert /ca.crt -d 'runs 2' {url}/stranger"), 401)
    same(place.status_of(f"{place.access} -d 'runs 3' {url}/known"), 200)
    Prometheus(place, stack.scrapes()).shows({"runs": [1, 3], "up": [1] * 4})
    same(place.status_of(f"{place.access} -X DELETE {url}/known"), 202)
    yield "with TLS and a password it has what it had, refuses strangers, and is scraped"

    def audited() -> set[tuple[str, int, str]]:
        log = sh("make -f make/ops/pushgateway.mk pushgateway-logs LOGS_ARGS=--tail=-1")
        lines = map(json.loads, re.findall(r"(?m)^\S+ ({.*)", log))
        return {(line["verb"], line["status"], line["principal"]) for line in lines if line["group"]}

    wanted = {("push", 401, "anonymous"), ("push", 200, "user:batch"), ("delete", 202, "user:batch")}
    eventually(lambda: same(audited(), wanted))
    run_now(place, "backup")
    folder = place.get(f"pv {place.get('pvc pushgateway-backup')['spec']['volumeName']}")["spec"]["hostPath"]["path"]
    has(sh(f"quorumgate ctl snapshot inspect {folder}/*.snapshot | tr -s ' '"), "groups 1\n")
    run_now(place, "cleanup", week="1s")
    assert "push_time_seconds" not in place.scrape()
    place.access = ""
    yield "the audit log has each push and delete; backup and clean-up are let in"


def run_now(place: Place, cron_job: str, week: str = "7d") -> None:
    """Runs the job of a CronJob, with another time in the place of seven days."""
    spec = place.get(f"cronjob pushgateway-{cron_job}")["spec"]["jobTemplate"]["spec"]
    (container,) = spec["template"]["spec"]["containers"]
    container["args"] = [week if word == "7d" else word for word in container["args"]]
    about = {"name": cron_job, "namespace": place.namespace}
    apply({"apiVersion": "batch/v1", "kind": "Job", "metadata": about, "spec": spec})
    eventually(lambda: same(place.get(f"job {cron_job}")["status"].get("succeeded"), 1))
    place.kubectl(f"delete job {cron_job}")
