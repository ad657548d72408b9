"""The commands of docs/production.md, as they are written."""

import os
import tempfile
from pathlib import Path

from stories.bucket import CLIENT, s3_server
from stories.gate import Failed, Gate, run
from stories.load import Loads
from stories.manual import commands, shell

# The nodes run a local binary instead of each image, so nothing is built; `make compose-test` builds the image.
NO_DOCKER = "docker() { :; }\n"
VARIABLES = ("REGISTRY=registry.example.com/tools", "PROMETHEUS=stack", "BUCKET=:s3:backups/pushgateway")
MONITORS = "servicemonitors,podmonitors,prometheusrules"


def production(gate: Gate, _loads: Loads) -> str:
    """The manual's way to production ends in a cluster that is secured, monitored, backed up, drilled and in three zones."""
    bucket = Path(os.environ["DRILL_DIR"], "s3-production/backups/pushgateway")
    bucket.mkdir(parents=True)
    with tempfile.TemporaryDirectory() as directory, s3_server("s3-production"):
        settings = "".join(f"RCLONE_{name}={value}\n" for name, value in CLIENT.items())
        Path(directory, "bucket.env").write_text(settings, encoding="utf-8")
        *steps, drill = commands("production.md")
        output = shell(gate, directory, NO_DOCKER + "".join(steps), *VARIABLES, f"NAMESPACE={gate.namespace}")
        gate.dead |= {pod["status"]["podIP"] for pod in gate.pods().values()}
        output += shell(gate, directory, drill, f"NAMESPACE={gate.namespace}")
        statuses = [_status(gate, directory, *request) for request in (("GET", "/metrics"), ("PUT", "/metrics/job/stranger"))]
    nodes = {pod["spec"]["nodeName"] for pod in gate.pods().values()}
    zones = {run("kubectl", "get", "node", node, r"-ojsonpath={.metadata.labels.topology\.kubernetes\.io/zone}") for node in nodes}
    found = {
        "statuses without credentials": (statuses, ["401", "401"]),
        "zones": (len(zones), 3),
        "the result in the restored copy": ('batch_job_success{instance="",job="example"' in output, True),
        "the copy's volumes": (len(gate.get("pvc", "--selector=app.kubernetes.io/instance=rehearsal")["items"]), 0),
        "backups": (len(list(bucket.glob("quorumgate-*.snapshot"))), 1),
        "monitors and rules": (len(gate.get(MONITORS, "--selector=release=stack")["items"]), 3),
        "the job's run and the drill's verdict": (["success" in output, "verdict: PASS" in output], [True, True]),
    }
    if wrong := [f"{what}: {got}, not {wanted}" for what, (got, wanted) in found.items() if got != wanted]:
        raise Failed(f"{'; '.join(wrong)}: {output[-1500:]}")
    return "all steps passed"


def _status(gate: Gate, directory: str, method: str, path: str) -> str:
    """The status of a request without credentials."""
    host = f"pushgateway.{gate.namespace}.svc:9091"
    where = "--noproxy", "*", "--resolve", f"{host}:{gate.address()[0]}", f"https://{host}{path}"
    return run("curl", "-so/dev/null", "-w%{http_code}", "--cacert", f"{directory}/ca.crt", "-X", method, *where)
