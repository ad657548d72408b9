"""A minimal fake Kubernetes API, for templates that `lookup` StatefulSets, Secrets, claims and NetworkPolicies."""

from __future__ import annotations

import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from rendering import Manifest, helm

VERSION = "apps/v1"
NETWORKING = "networking.k8s.io/v1"


def responses(objects: list[Manifest]) -> dict[str, Manifest]:
    """The API's responses, by path."""
    group = {"groupVersion": VERSION, "version": "v1"}
    kind = {"name": "statefulsets", "kind": "StatefulSet", "namespaced": True, "verbs": ["get"]}
    secrets = {**kind, "name": "secrets", "kind": "Secret"}
    found: dict[str, Manifest] = {
        "/version": {"major": "1", "minor": "34", "gitVersion": "v1.34.0"},
        "/api": {"kind": "APIVersions", "versions": ["v1"]},
        "/apis": {
            "kind": "APIGroupList",
            "apiVersion": "v1",
            "groups": [{"name": "apps", "versions": [group], "preferredVersion": group}],
        },
        f"/apis/{VERSION}": {"kind": "APIResourceList", "groupVersion": VERSION, "resources": [kind]},
        "/api/v1": {"kind": "APIResourceList", "groupVersion": "v1", "resources": [secrets]},
    }
    policies = {**kind, "name": "networkpolicies", "kind": "NetworkPolicy"}
    found[f"/apis/{NETWORKING}"] = {"kind": "APIResourceList", "groupVersion": NETWORKING, "resources": [policies]}
    found[f"/apis/{NETWORKING}/namespaces/default/networkpolicies"] = {
        "apiVersion": NETWORKING,
        "kind": "NetworkPolicyList",
        "items": [one for one in objects if one["kind"] == "NetworkPolicy"],
    }
    claims = {**kind, "name": "persistentvolumeclaims", "kind": "PersistentVolumeClaim"}
    found["/api/v1"]["resources"].append(claims)
    found["/api/v1/namespaces/default/persistentvolumeclaims"] = {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaimList",
        "items": [one for one in objects if one["kind"] == claims["kind"]],
    }
    for one in objects:
        metadata = one["metadata"]
        api = "api/v1" if one["kind"] == "Secret" else f"apis/{VERSION}"
        found[f"/{api}/namespaces/{metadata['namespace']}/{one['kind'].lower()}s/{metadata['name']}"] = one
    return found


@contextmanager
def cluster_with(objects: list[Manifest]) -> Iterator[Any]:
    """Serves these objects, and yields the `cluster` argument for `Chart.render`."""
    known = responses(objects)

    class Api(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            found = known.get(self.path.partition("?")[0])
            status = 200 if found else 404
            missing = {"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "NotFound", "code": 404}
            body = json.dumps(found or missing).encode()
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: object) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Api) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            with helm.Config(kubeconfig_content=kubeconfig(server.server_port)) as config:
                yield config
        finally:
            server.shutdown()


def kubeconfig(port: int) -> str:
    return json.dumps(
        {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "fake", "cluster": {"server": f"http://127.0.0.1:{port}"}}],
            "users": [{"name": "fake", "user": {}}],
            "contexts": [{"name": "fake", "context": {"cluster": "fake", "user": "fake"}}],
            "current-context": "fake",
        }
    )
