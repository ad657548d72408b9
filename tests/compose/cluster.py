"""Checks of docker-compose.yml: three replicas, a balancer and a Prometheus."""

import json
import tempfile
import time
from pathlib import Path
from typing import Any
from urllib.parse import quote

from harness import docker, eventually, inspect, request, run, same
from load import Load

GATEWAY = "127.0.0.1:9091"
PROMETHEUS = "127.0.0.1:9090"
REPLICAS = ("gate-0", "gate-1", "gate-2")


def compose(*arguments: str) -> str:
    return docker("compose", *arguments)


def query(expression: str) -> list[dict[str, Any]]:
    response = json.loads(request(PROMETHEUS, "GET", f"/api/v1/query?query={quote(expression)}"))
    found: list[dict[str, Any]] = response["data"]["result"]
    return found


def leader() -> str:
    cluster = json.loads(request(GATEWAY, "GET", "/api/v1/cluster"))
    name = str(cluster["data"]["leader"])
    assert name, "there is no leader"
    return name


def comes_up() -> str:
    """`docker compose up` starts all services"""
    start = time.monotonic()
    compose("up", "--detach", "--wait")
    took = time.monotonic() - start
    request(GATEWAY, "GET", "/-/ready")
    return f"{took:.0f} s"


def is_confined() -> None:
    """every container has a read-only root, no capabilities, no new privileges and 60 s to stop"""
    for name in compose("ps", "--quiet").splitlines():
        found = inspect(name)
        host = found["HostConfig"]
        same(host["ReadonlyRootfs"], True)
        same(host["CapDrop"], ["ALL"])
        same(host["SecurityOpt"], ["no-new-privileges:true"])
        same(found["Config"]["StopTimeout"], 60)


def is_scraped_once() -> None:
    """Prometheus has a pushed series once, with its pushed labels, and each replica's self-metrics"""
    request(GATEWAY, "PUT", "/metrics/job/backup/instance/db-1", "backup_bytes 42\n")

    def scraped() -> None:
        found = query("backup_bytes")
        labels = {"__name__": "backup_bytes", "job": "backup", "instance": "db-1"}
        same([series["metric"] for series in found], [labels])
        replicas = [series["metric"]["instance"] for series in query("quorumgate_has_leader == 1")]
        same(sorted(replicas), [f"{name}:9091" for name in REPLICAS])
        same([series["value"][1] for series in query("count(up == 1)")], ["4"])

    eventually(scraped)


def survives_a_kill() -> str:
    """no client notices that the leader is killed, and nothing is lost"""
    with Load(GATEWAY) as load:
        victim = leader()
        compose("kill", victim)
        time.sleep(5)
        assert eventually(leader) != victim
        compose("start", victim)
        compose("up", "--detach", "--wait")
    return load.verdict()


def survives_a_stop() -> str:
    """no client notices a graceful stop of the leader"""
    with Load(GATEWAY) as load:
        victim = leader()
        compose("stop", victim)
        same(inspect(compose("ps", "--all", "--quiet", victim))["State"]["ExitCode"], 0)
        time.sleep(2)
        compose("up", "--detach", "--wait")
    return load.verdict()


def is_replaced_in_turn() -> str:
    """no client notices a rolling recreation of the replicas"""
    with Load(GATEWAY) as load:
        for name in REPLICAS:
            compose("up", "--detach", "--wait", "--no-deps", "--force-recreate", name)
    return load.verdict()


def can_be_drilled(*flags: str) -> str:
    """the drill takes the leader down, passes, and writes its HTML report"""
    drill = Path("deploy/compose/drill").resolve()
    with tempfile.TemporaryDirectory() as directory:
        output = run("env", f"--chdir={directory}", str(drill), "--html=drill.html", *flags)
        assert "<html" in (Path(directory) / "drill.html").read_text(encoding="utf-8")
    assert "fault noticed; heal it" in output, output[-2000:]
    return output.splitlines()[-1]


def keeps_its_data() -> None:
    """pushed metrics survive `down` and `up`"""
    request(GATEWAY, "PUT", "/metrics/job/kept", "kept 7\n")
    compose("down")
    compose("up", "--detach", "--wait")
    assert 'kept{instance="",job="kept"} 7' in request(GATEWAY, "GET", "/metrics")


CHECKS = (
    comes_up,
    is_confined,
    is_scraped_once,
    survives_a_kill,
    survives_a_stop,
    is_replaced_in_turn,
    can_be_drilled,
    keeps_its_data,
)
