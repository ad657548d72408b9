"""A minimal fake Kubernetes API, for templates that `lookup` objects."""

from __future__ import annotations

import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from rendering import Manifest, helm

# The kinds that the API serves even without an object.
BUILT_IN = {("v1", "Secret"), ("v1", "PersistentVolumeClaim"), ("apps/v1", "StatefulSet"), ("networking.k8s.io/v1", "NetworkPolicy")}


def api_path(version: str) -> str:
    return "/api/v1" if version == "v1" else f"/apis/{version}"


def plural(kind: str) -> str:
    return f"{kind.lower()}s".replace("policys", "policies")


def responses(objects: list[Manifest]) -> dict[str, Manifest]:
    """The API's responses, by path."""
    groups: dict[str, Manifest] = {}
    found: dict[str, Manifest] = {
        "/version": {"major": "1", "minor": "34", "gitVersion": "v1.34.0"},
        "/api": {"kind": "APIVersions", "versions": ["v1"]},
    }
    for version, kind in sorted(BUILT_IN | {(one["apiVersion"], one["kind"]) for one in objects}):
        served = found.setdefault(api_path(version), {"kind": "APIResourceList", "groupVersion": version, "resources": []})
        served["resources"].append({"name": plural(kind), "kind": kind, "namespaced": True, "verbs": ["get", "list"]})
        found[f"{api_path(version)}/namespaces/default/{plural(kind)}"] = {"apiVersion": version, "kind": f"{kind}List", "items": []}
        group, _, number = version.rpartition("/")
        if group and len(served["resources"]) == 1:
            entry = {"groupVersion": version, "version": number}
            groups.setdefault(group, {"name": group, "versions": [], "preferredVersion": entry})["versions"].append(entry)
    found["/apis"] = {"kind": "APIGroupList", "apiVersion": "v1", "groups": list(groups.values())}
    for one in objects:
        version, kind, metadata = one["apiVersion"], one["kind"], one["metadata"]
        path = f"{api_path(version)}/namespaces/{metadata['namespace']}/{plural(kind)}"
        found[f"{path}/{metadata['name']}"] = one
        found.setdefault(path, {"apiVersion": version, "kind": f"{kind}List", "items": []})["items"].append(one)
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
