"""The release under test: operations on it, and the conditions that must hold once it is stable."""

import json
import os
import re
import subprocess
import time
from collections.abc import Callable, Iterable
from pathlib import Path

from node.api import Api, Json
from node.faults import inject
from node.network import HERE
from node.pods import ready_condition

RELEASE = "gate"
BACKUPS = "backups"
TIMEOUT_SECONDS = 180


class Failed(Exception):
    """A story's expectation was not met."""


def run(*command: str) -> str:
    """Runs a command and returns its output. Raises `Failed` if it fails."""
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise Failed(f"{' '.join(command)}: {(done.stderr or done.stdout).strip()[-1500:]}")
    return done.stdout


def create(manifest: Json) -> None:
    """Creates an object."""
    command = ["kubectl", "create", "-f", "-"]
    done = subprocess.run(command, input=json.dumps(manifest), capture_output=True, text=True, check=False)
    if done.returncode:
        raise Failed(f"{manifest['kind']} {manifest['metadata']['name']}: {done.stderr.strip()}")


def until(reason: Callable[[], str], seconds: float = TIMEOUT_SECONDS) -> None:
    """Polls until `reason` returns "". On timeout, raises `Failed` with the last reason."""
    start = time.monotonic()
    while why := reason():
        if time.monotonic() > start + seconds:
            raise Failed(f"after {seconds} s: {why}")
        time.sleep(0.2)


def membership_error(members: list[Json], pods: Iterable[str]) -> str:
    """Describes what is wrong, or returns "" if the members are exactly the pods, all reachable voters."""
    good = [member["name"] for member in members if member["voter"] and member["reachable"]]
    if sorted(good) == sorted(pods) and len(members) == len(good):
        return ""
    shown = (f"{m['name']} (voter: {m['voter']}, reachable: {m['reachable']})" for m in members)
    return f"{', '.join(pods)} should be the voters, and the members are {', '.join(shown)}"


def only(items: list[Json], what: str) -> Json:
    """Returns the only item. Raises `Failed` unless there is exactly one."""
    if len(items) != 1:
        raise Failed(f"there are {len(items)} {what}, and there should be one")
    return items[0]


def claim_of(spec: Json) -> str:
    """The name of the pod's only PersistentVolumeClaim."""
    claims = [volume["persistentVolumeClaim"] for volume in spec["volumes"] if "persistentVolumeClaim" in volume]
    return str(only(claims, "claims")["claimName"])


def _options(settings: Iterable[str], wait: bool) -> list[str]:
    return [f"--set={setting}" for setting in settings] + (["--wait"] if wait else [])


class Gate:
    """The release under test in one namespace."""

    def __init__(self, chart: str, program: str, namespace: str = "default"):
        self.namespace = namespace
        self.chart = chart
        self.program = program
        self.dead: set[str] = set()  # The addresses that a sidecar may mark in this story.
        # Frequent polls use the API directly, to avoid a kubectl process for each.
        token = Path(os.environ["DRILL_DIR"], "tokens.csv").read_text().split(",")[0]
        self._api = Api(HERE, 6443, token)

    def sibling(self, namespace: str) -> "Gate":
        """Creates a namespace if needed, and returns the release of the same name in it, which is not installed yet."""
        if not run("kubectl", "get", "namespace", namespace, "--ignore-not-found"):
            run("kubectl", "create", "namespace", namespace)
        return Gate(self.chart, self.program, namespace)

    def kubectl(self, *words: str) -> str:
        return run("kubectl", f"--namespace={self.namespace}", *words)

    def helm(self, *words: str) -> str:
        return run("helm", f"--namespace={self.namespace}", f"--timeout={TIMEOUT_SECONDS}s", *words)

    def get(self, *what: str) -> Json:
        found: Json = json.loads(self.kubectl("get", "-o", "json", *what))
        return found

    def install(self, *settings: str, release: str = RELEASE, wait: bool = True) -> None:
        self.helm("install", release, self.chart, *_options(settings, wait))

    def upgrade(self, *settings: str, wait: bool = True) -> None:
        self.helm("upgrade", RELEASE, self.chart, "--reuse-values", *_options(settings, wait))

    def make_claim(self, name: str) -> None:
        """Creates a claim, which is provisioned once a pod needs it."""
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        metadata = {"name": name, "namespace": self.namespace}
        create({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec})

    def remove(self) -> None:
        """Uninstalls the namespace's releases, and deletes their pods and volumes."""
        if releases := run("helm", "list", "--short", f"--namespace={self.namespace}").split():
            self.helm("uninstall", *releases)
        self.kubectl("delete", "jobs,pods,persistentvolumeclaims", "--all", "--force", "--grace-period=0")

    def address(self) -> tuple[str, int]:
        """The ClusterIP and port of the client Service."""
        for service in self.get("services")["items"]:
            labels, spec = service["metadata"].get("labels") or {}, service["spec"]
            if spec["clusterIP"] != "None" and "provider" not in labels:
                return spec["clusterIP"], spec["ports"][0]["port"]
        raise Failed("the release has no Service with an address")

    def set(self) -> Json:
        """The StatefulSet."""
        found = self._api.get(f"/apis/apps/v1/namespaces/{self.namespace}/statefulsets")
        return only(found["items"], "StatefulSets")

    def pods(self) -> dict[str, Json]:
        """The replicas' pods by name."""
        return {
            pod["metadata"]["name"]: pod
            for pod in self._api.get(f"/api/v1/namespaces/{self.namespace}/pods")["items"]
            if any(owner["kind"] == "StatefulSet" for owner in pod["metadata"].get("ownerReferences", []))
        }

    def uids(self, kind: str) -> dict[str, str]:
        """The UIDs of the replicas' pods or claims, by name."""
        found = self.get(kind, "--selector=app.kubernetes.io/component=gateway")["items"]
        return {item["metadata"]["name"]: item["metadata"]["uid"] for item in found}

    def disk(self, claim: str) -> Path:
        """The local directory that backs a claim."""
        volume = self.get("persistentvolumeclaim", claim)["spec"]["volumeName"]
        return Path(self.get("persistentvolume", volume)["spec"]["hostPath"]["path"])

    def ctl(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Runs `quorumgate ctl` with all replicas that have an IP address as endpoints."""
        port = next(
            port["containerPort"]
            for container in self.set()["spec"]["template"]["spec"]["containers"]
            for port in container.get("ports", [])
            if port["name"] == "metrics"
        )
        ips = [pod["status"]["podIP"] for pod in self.pods().values() if "podIP" in pod["status"]]
        endpoints = ",".join(f"http://{ip}:{port}" for ip in ips)
        command = [self.program, "ctl", *words, "--endpoint", endpoints, "-o", "json"]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def leader(self) -> str:
        """The name of the leader's pod."""
        status = self.ctl("status")
        name = json.loads(status.stdout or "{}").get("leader")
        if name not in self.pods():
            raise Failed(f"the leader {name} is not a pod: {status.stderr}")
        return str(name)

    def restarts(self, pod: str) -> int:
        """The restart count of the pod's containers."""
        return sum(item["restartCount"] for item in self.pods()[pod]["status"].get("containerStatuses", []))

    def sidecar_logs(self) -> str:
        """The output of `ctl sidecar` in all present and past pods."""
        logs = Path(os.environ["DRILL_DIR"], "pods", self.namespace).glob("*/mark-dead-pods.log")
        return "".join(log.read_text() for log in logs)

    def marks(self) -> frozenset[tuple[str, str]]:
        """The time of each mark so far, and the pod's address."""
        return frozenset(re.findall(r'ts=(\S+) .*msg="marked the pod.* ip=(\S+)', self.sidecar_logs()))

    def settled(self, replicas: int) -> str:
        """Waits until this many replicas are ready voters with equal digests. Returns the elapsed time."""
        start = time.monotonic()
        until(lambda: self._unready(replicas) or self._wrong_members())
        until(self._differing)
        return f"{time.monotonic() - start:.0f} s"

    def _unready(self, replicas: int) -> str:
        found = self.set()
        pods = self.pods()
        if found["spec"]["replicas"] != replicas or len(pods) != replicas:
            return f"{replicas} pods are wanted, and there are {', '.join(pods)}"
        status = found["status"]
        if status.get("observedGeneration") != found["metadata"]["generation"]:
            return "the controller has not observed the StatefulSet's latest generation"
        if status["updateRevision"] != status["currentRevision"]:
            return "not all pods are of the newest revision"
        for name, pod in pods.items():
            if ready_condition(pod["status"]).get("status") != "True" or "deletionTimestamp" in pod["metadata"]:
                return f"{name} is not ready"
        return ""

    def _wrong_members(self) -> str:
        status = self.ctl("status")
        if status.returncode:
            return f"ctl status: {status.stderr.strip()}"
        return membership_error(json.loads(status.stdout)["members"], self.pods())

    def _differing(self) -> str:
        digest = self.ctl("digest")
        if digest.returncode == 4:
            raise Failed(f"replicas differ: {digest.stdout} {digest.stderr}")
        return f"ctl digest: {digest.stderr.strip()}" if digest.returncode else ""


def fault(*words: str) -> None:
    """Injects a fault: see `../fault`."""
    if error := inject(words):
        raise Failed(error)
