"""A gateway under test: its namespace and name, its documentation page, and a pod that runs jobs."""

import json
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from replicas import Site, eventually
from shell import BASH, HERE, STAND_INS, apply, blocks, has, same, sh

BEFORE = STAND_INS / "before"
KINDS = "all,configmaps,secrets,serviceaccounts,pvc,pdb,networkpolicies,ingresses,prometheus-operator"


class Gateway:
    def __init__(self, site: Site, setup: str, namespace: str, name: str) -> None:
        self.site, self.setup, self.namespace, self.name = site, setup, namespace, name
        self.page = blocks(setup)
        self.unused_headings = set(self.page)
        # The curl options for authentication.
        self.access = ""
        apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})
        container = {"name": "jobs", "image": "debian", "command": ["sleep", "infinity"]}
        metadata = {"name": "jobs", "namespace": namespace}
        # The previous setup may have left this pod, with its own /etc/hosts entries.
        self.kubectl("delete pod jobs --ignore-not-found --grace-period=1")
        # Pods are rejected until the namespace has a service account.
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [container]}}
        eventually(lambda: apply(pod))
        eventually(lambda: same(self.in_pod("cat /etc/hosts").split()[-1], "jobs"))

    def commands(self, heading: str) -> str:
        self.unused_headings.discard(heading)
        return self.page[heading]

    def type(self, heading: str, **variables: str) -> str:
        return sh(self.commands(heading), **variables)

    def kubectl(self, words: str) -> str:
        return sh(f"kubectl --namespace {self.namespace} {words}")

    def get(self, what: str) -> Any:
        return json.loads(self.kubectl(f"get {what} --output json"))

    def in_pod(self, script: str) -> str:
        return self.kubectl(f"exec jobs -- {shlex.join([*BASH, script])}")

    def trust(self, authority: str) -> None:
        """Copies this CA certificate into the pod as /ca.crt."""
        self.in_pod(f"echo '{sh(f'cat {authority}')}' > /ca.crt")

    def status_of(self, curl_arguments: str) -> int:
        return int(self.in_pod(f"curl -sS -o /dev/null -w '%{{http_code}}' {curl_arguments}"))

    def run_jobs(self, before: str = "") -> None:
        """Runs this setup's script from jobs/ in the pod."""
        self.in_pod(f"{before}\n" + (HERE / "jobs" / self.setup).read_text(encoding="utf-8"))

    def scrape(self, port: int = 9091) -> str:
        return self.in_pod(f"curl -fsS -m 20 {self.access} {self.name}:{port}/metrics")

    def await_pushgateway(self, port: int = 9091) -> None:
        eventually(lambda: has(self.scrape(port), "go_goroutines"))

    def install_pushgateway(self, release: str) -> None:
        sh(f"helm install {release} {BEFORE} --namespace {self.namespace} --set name={self.name}")
        self.await_pushgateway()

    def apply_pushgateway(self, port: int = 9091, address: str = "") -> None:
        sh(f"helm template {BEFORE} --set port={port},clusterIP={address} | kubectl apply -n {self.namespace} -f -")
        self.await_pushgateway(port)

    def status(self) -> list[list[str]]:
        text = self.kubectl(f"exec {self.name}-0 -- quorumgate ctl status")
        return [line.split() for line in text.splitlines() if line]

    def leader(self) -> str:
        return next(row[1] for row in self.status() if row[0] == "leader")

    def await_healthy(self, count: int = 3) -> None:
        """Waits until `count` replicas are reachable voters, and are the Service's only endpoints."""
        names = [f"{self.name}-{n}" for n in range(count)]

        def is_healthy() -> None:
            subsets = self.get(f"endpoints {self.name}").get("subsets", [])
            same(sorted(one["targetRef"]["name"] for part in subsets for one in part.get("addresses", [])), names)
            members = sorted((row[0], *row[3:5]) for row in self.status() if row[0].startswith(f"{self.name}-"))
            same(members, [(name, "yes", "yes") for name in names])
            has(self.scrape(), 'goversion="rust')

        eventually(is_healthy)

    def kill_leader(self) -> None:
        """Kills the leader and replaces its pod. The stored metrics must not change, during or after the failover."""
        stored, leader = self.scrape(), self.leader()
        has(stored, "push_time_seconds")
        sh(f"fault kill {self.namespace} {leader}")
        self.kubectl(f"delete pod {leader} --now")
        eventually(lambda: same(self.scrape(), stored))
        self.await_healthy()
        eventually(lambda: same(self.kubectl(f"exec {leader} -- quorumgate ctl metrics"), stored))

    @contextmanager
    def rollback(self, **variables: str) -> Iterator[None]:
        """Runs the page's rollback and checks that the release is gone. After the block, removes the Pushgateway."""
        self.type("Rollback", **variables)
        ours = f"get {KINDS} --selector app.kubernetes.io/instance={self.name} --output name"
        eventually(lambda: same(self.kubectl(ours), ""))
        assert not self.unused_headings, f"the page has commands that were never run: {self.unused_headings}"
        yield
        self.kubectl(f"delete deployment,service {self.name} --cascade=foreground")
        self.kubectl("delete secrets,pvc,prometheuses --all")
