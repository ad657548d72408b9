"""The chart's tool pods: Helm test, backup and restore."""

import time
import urllib.request

from stories.gate import BACKUPS, RELEASE, Failed, Gate, create, run, until
from stories.load import Load, missing

SECOND = "again"
LAST_BACKUP = "quorumgate_backup_last_success_timestamp_seconds"


def helm_test(gate: Gate, load: Load) -> str:
    """`helm test`."""
    run("helm", "test", RELEASE)
    return "passed"


def backup(gate: Gate, load: Load) -> str:
    """The backup job runs once; a second release restored from its file has every earlier push."""
    expected = dict(load.acknowledged)
    run_once(gate, f"{RELEASE}-pushgateway-backup")
    files = list(gate.disk(BACKUPS).rglob("*.snapshot"))
    if not files:
        raise Failed("the job left no file")
    if LAST_BACKUP not in scrape(gate):
        raise Failed("the backup was not reported")
    if lacks := missing(_restored(gate), expected):
        raise Failed(f"the backup is too old: {'; '.join(lacks[:3])}")
    return f"{max(files).stat().st_size} bytes, all {len(expected)} groups restored"


def run_once(gate: Gate, cron_job: str) -> None:
    """Runs a CronJob's job immediately, and waits for it to succeed."""
    name = start_job(gate, cron_job)
    until(lambda: unfinished(gate, name))


def start_job(gate: Gate, cron_job: str) -> str:
    """Starts a CronJob's job, and returns its name."""
    template = gate.get("cronjob", cron_job)["spec"]["jobTemplate"]
    name = f"{cron_job}-{time.time():.0f}"
    metadata = {"name": name, "namespace": gate.namespace}
    create({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": template["spec"]})
    return name


def unfinished(gate: Gate, name: str) -> str:
    status = gate.get("job", name)["status"]
    if status.get("failed"):
        raise Failed(f"{name} failed: {gate.kubectl('logs', f'job/{name}')}")
    return "" if status.get("succeeded") else f"{name} has not finished"


def _restored(gate: Gate) -> str:
    """Restores the newest backup into a second release, and returns its scrape."""
    try:
        settings = ("replicaCount=1", "image.repository=quorumgate", f"restore.existingClaim={BACKUPS}")
        gate.install(*settings, release=SECOND)
        return scrape(gate, SECOND)
    finally:
        run("helm", "uninstall", SECOND)
        run("kubectl", "delete", "persistentvolumeclaims", f"--selector=app.kubernetes.io/instance={SECOND}")


def scrape(gate: Gate, release: str = RELEASE) -> str:
    """Scrapes a release through its Service."""
    service = gate.get("service", f"{release}-pushgateway")["spec"]
    url = f"http://{service['clusterIP']}:{service['ports'][0]['port']}/metrics"
    until(lambda: _fetch(url)[1])
    return _fetch(url)[0]


def _fetch(url: str) -> tuple[str, str]:
    """Returns (response body, "") on success, or ("", error)."""
    try:
        with urllib.request.urlopen(url, timeout=10) as response:
            return response.read().decode(), ""
    except OSError as error:
        return "", f"{url}: {error}"
