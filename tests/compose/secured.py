"""docker-compose.yml with all security features enabled, as described in docs/containers.md."""

import json
import os
import tempfile
from pathlib import Path
from unittest.mock import patch

from cluster import GATEWAY, REPLICAS, can_be_drilled, compose, query
from harness import eventually, run, same


def status(directory: Path, path: str, *options: str) -> str:
    """The HTTP status that curl receives."""
    quiet = "--silent", "--output", os.devnull, "--write-out", "%{http_code}"
    return run("curl", *quiet, "--cacert", f"{directory}/pki/ca.crt", *options, f"https://{GATEWAY}{path}")


def ctl(*words: str) -> str:
    return compose("exec", "-T", "gate-0", "quorumgate", "ctl", *words)


def audited() -> set[tuple[str, str, str]]:
    lines = compose("logs", "--no-log-prefix", *REPLICAS).splitlines()
    records = [json.loads(line) for line in lines if line.startswith("{")]
    return {(record["principal"], record["verb"], record["result"]) for record in records}


def use(directory: Path) -> None:
    password = (directory / "jobs.password").read_text(encoding="utf-8").strip()
    push, user = ("--data-binary", "secured 1\n"), ("--user", f"jobs:{password}")
    same(status(directory, "/metrics/job/lasting", *push), "401")
    same(status(directory, "/metrics", *user), "403")
    for job in ("lasting", "brief"):
        same(status(directory, f"/metrics/job/{job}", *push, *user), "200")
    eventually(lambda: same([series["metric"]["job"] for series in query("secured")], ["lasting"]))
    eventually(lambda: same(len(query("up == 1")), 4))
    eventually(lambda: same(len(query('quorumgate_config_last_reload_successful{config="cluster"} == 1')), 3))
    ctl("check")
    ctl("leader", "transfer")
    expected = {("anonymous", "push", "denied"), ("jobs", "push", "done"), ("cluster:tool", "leader-transfer", "done")}
    eventually(lambda: same(expected - audited(), set()))
    assert password not in compose("logs"), "a password is in a log"


def is_secured() -> str:
    """everything works with TLS, passwords, rules, a peer secret or certificates, audit and TTLs; access is enforced"""
    compose("down", "--volumes")
    with tempfile.TemporaryDirectory() as parent, patch.dict(os.environ):
        directory = Path(parent, "secrets")
        os.environ.update(line.partition("=")[::2] for line in run("deploy/compose/secure", str(directory)).splitlines())
        (directory / "replicas/ttl.yml").write_text("rules: [{job: brief, ttl: 1s}]\n", encoding="utf-8")
        os.environ.update(GATE_TTL_DEFAULT="7d", GATE_TTL_CONFIG="ttl.yml", GATE_AUDIT_REQUIRED="yes")
        try:
            compose("up", "--detach", "--wait")
            use(directory)
            compose("down")
            mount = f"--volume={directory}/replicas:/work"
            run("docker", "run", "--rm", "--user=0", mount, "quorumgate", "ctl", "certs", "/work/peers")
            run("chmod", "-R", "a+rX", f"{directory}/replicas")
            os.environ.update(GATE_CLUSTER_SECRET="", GATE_CLUSTER_CERTS="peers", GATE_CLUSTER_MODE="require")
            compose("up", "--detach", "--wait")
            eventually(lambda: same(len(query('quorumgate_certificate_expiry_timestamp_seconds{use="cluster"}')), 3))
            # Generous limits: this checks authentication and durability, not the speed of this machine.
            return can_be_drilled("--rate=10", "--max-gap=15s", "--timeout=15s", "--max-away=3")
        finally:
            compose("down", "--volumes")


CHECKS = (is_secured,)
