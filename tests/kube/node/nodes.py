"""The fake nodes: registration, heartbeats, and the pods that they run."""

import threading
import time
from pathlib import Path

from node import network
from node.api import Api, ApiError, Json
from node.images import Images
from node.network import HERE
from node.pods import Pod, now

LOGS_PORT = 10250
HEARTBEAT_SECONDS = 2


class Nodes:
    """A set of nodes, each in its own zone. A node is Ready until `lose` is called for it."""

    def __init__(self, api: Api, images: Images, directory: Path, count: int):
        self._api = api
        self._images = images
        self._directory = directory
        self._names = [f"node-{number}" for number in range(count)]
        self._lost: set[str] = set()
        self._pods: dict[str, Pod] = {}
        self._pods_started = 0
        self._lock = threading.Lock()
        for name in self._names:
            self._register(name)
        threading.Thread(target=self._send_heartbeats, daemon=True).start()

    def _register(self, name: str) -> None:
        capacity = {"cpu": "8", "memory": "16Gi", "pods": "50", "ephemeral-storage": "100Gi"}
        labels = {
            "kubernetes.io/hostname": name,
            "kubernetes.io/os": "linux",
            "kubernetes.io/arch": "amd64",
            "topology.kubernetes.io/zone": name.replace("node", "zone"),
        }
        self._api.create("/api/v1/nodes", {"metadata": {"name": name, "labels": labels}})
        status = {
            "capacity": capacity,
            "allocatable": capacity,
            "addresses": [{"type": "InternalIP", "address": HERE}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": LOGS_PORT}},
        }
        self._api.patch(f"/api/v1/nodes/{name}/status", {"status": status})

    def _send_heartbeats(self) -> None:
        while True:
            ready = {"type": "Ready", "status": "True", "reason": "Ready", "lastHeartbeatTime": now()}
            for name in self._names:
                if name in self._lost:
                    continue
                try:
                    self._api.patch(f"/api/v1/nodes/{name}/status", {"status": {"conditions": [ready]}})
                except (ApiError, OSError) as error:
                    print(f"{time.strftime('%T')} {name}: {error}", flush=True)
            time.sleep(HEARTBEAT_SECONDS)

    def update(self, manifests: list[Json]) -> None:
        """Starts and stops pods to match the API server's list."""
        listed = {manifest["metadata"]["uid"]: manifest for manifest in manifests}
        with self._lock:
            for uid, manifest in listed.items():
                node = manifest["spec"].get("nodeName")
                if not node or node in self._lost:
                    continue
                if uid not in self._pods:
                    self._pods[uid] = Pod(self._api, self._images, manifest, self._pods_started, self._directory)
                    self._pods_started += 1
                self._pods[uid].listed_status = manifest["status"]
                if "deletionTimestamp" in manifest["metadata"]:
                    self._pods[uid].terminate(manifest["metadata"]["deletionGracePeriodSeconds"])
            for uid in self._pods.keys() - listed.keys():
                self._pods[uid].terminate(0)  # Force-deleted: the API server no longer lists it.

    def pod(self, namespace: str, name: str) -> Pod:
        """The newest pod with this name, which may have terminated."""
        for pod in reversed(list(self._pods.values())):
            if (pod.namespace, pod.name) == (namespace, name):
                return pod
        raise LookupError(f"there was no pod {namespace}/{name}")

    def lose(self, name: str) -> None:
        """Simulates a power cut on a node."""
        if name not in self._names:
            raise LookupError(f"unknown node {name}; the nodes are {', '.join(self._names)}")
        with self._lock:
            self._lost.add(name)
            ending = [
                threading.Thread(target=pod.lose) for pod in self._pods.values() if pod.node == name and pod.is_alive()
            ]
            for thread in ending:
                thread.start()
            for thread in ending:
                thread.join()

    def restart(self, name: str) -> None:
        """Restarts a lost node. It forgets its pods, and recreates those that the API server still lists."""
        if name not in self._lost:
            raise LookupError(f"{name} is not lost")
        with self._lock:
            for uid, pod in list(self._pods.items()):
                if pod.node == name and pod.lost:
                    network.remove(pod.network)
                    del self._pods[uid]
            self._lost.remove(name)
