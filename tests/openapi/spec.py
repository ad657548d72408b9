"""docs/openapi.yaml, and requests whose responses are checked against it."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import requests
import schemathesis
import yaml
from replicas import ROOT, TIMEOUT
from schemathesis import checks

# The round trip through JSON turns YAML aliases into copies.
SPEC: dict[str, Any] = json.loads(json.dumps(yaml.safe_load((ROOT / "docs/openapi.yaml").read_text(encoding="utf-8"))))
METHODS = "get", "head", "put", "post", "delete", "options"
# The method, path and definition of each operation, by its id.
OPERATIONS: dict[str, tuple[str, str, dict[str, Any]]] = {
    item[method]["operationId"]: (method.upper(), path, item[method])
    for path, item in SPEC["paths"].items()
    for method in METHODS
    if method in item
}
CONFORMANCE = (
    "status_code_conformance",
    "content_type_conformance",
    "response_headers_conformance",
    "response_schema_conformance",
)


def objects(node: object) -> Iterator[dict[str, Any]]:
    """Every object in a JSON document."""
    if isinstance(node, dict):
        yield node
        node = list(node.values())
    if isinstance(node, list):
        for child in node:
            yield from objects(child)


def resolved(node: dict[str, Any]) -> dict[str, Any]:
    if "$ref" not in node:
        return node
    _, _, section, name = node["$ref"].split("/")
    target: dict[str, Any] = SPEC["components"][section][name]
    return target


def write_closed(directory: Path) -> Path:
    """Writes a copy that forbids undocumented fields. The published file allows them, for later releases."""
    closed = json.loads(json.dumps(SPEC))
    for schema in objects(closed):
        if "properties" in schema:
            schema.setdefault("additionalProperties", False)
    (directory / "openapi.json").write_text(json.dumps(closed), encoding="utf-8")
    return directory / "openapi.json"


class Client:
    """Calls operations by their id, checks each response, and remembers the statuses."""

    def __init__(self, directory: Path) -> None:
        self.schema = schemathesis.openapi.from_path(write_closed(directory))
        self.seen: set[tuple[str, int]] = set()
        self.session = requests.Session()
        self.session.trust_env = False

    def call(self, address: str, name: str, status: int, body: str | bytes = "", **request: Any) -> requests.Response:
        """`request` has `headers`, `query`, and the values of the path parameters."""
        method, template, definition = OPERATIONS[name]
        headers, query = request.pop("headers", {}), request.pop("query", {})
        url = f"http://{address}{template.format(**request)}"
        response = self.session.request(
            method, url, params=query, data=body, headers=headers, allow_redirects=False, timeout=TIMEOUT
        )
        call = f"{method} {response.url}: {response.status_code}"
        assert response.status_code == status, f"{call}, not {status}: {response.text[:500]}"
        case = self.schema[template][method].Case(path_parameters=request)
        try:
            case.validate_response(response, checks=[getattr(checks, check) for check in CONFORMANCE])
        except BaseExceptionGroup as failures:
            raise AssertionError(f"{call}: {' '.join(map(str, failures.exceptions))}") from None
        documented = {header.lower() for header in resolved(definition["responses"][str(status)]).get("headers", {})}
        own = {header.lower() for header in response.headers if header.lower().startswith("x-quorumgate-")}
        assert own <= documented, f"{call} has the undocumented headers {own - documented}"
        self.seen.add((name, status))
        return response

    def data(self, address: str, name: str, **query: str) -> Any:
        """The `data` of a successful JSON response."""
        return self.call(address, name, 200, query=query).json()["data"]
