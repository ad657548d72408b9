"""deploy/compose/haproxy.cfg on a real HAProxy, in front of replicas whose responses get lost."""

import json
import socketserver
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from adding import stored
from balancers import start_haproxy
from replicas import ROOT, Site, await_ready, request

FLAGS = ("--add.default-job=retried", "--otlp.enable")


def start(site: Site, replicas: list[str], health_checks: bool) -> str:
    """Starts the process compose-haproxy, and returns its address."""
    balancer = site.address()
    edits = {f"gate-{n}:9091": address for n, address in enumerate(replicas)}
    edits |= {"bind :9091": f"bind {balancer}", "127.0.0.1:8404": site.address()}
    # No name needs resolving here, and a busy machine must not fail a health check or cause another retry.
    edits |= {"resolvers names init-addr libc,none": "", "parse-resolv-conf": ""}
    edits |= {'check port "${READY_PORT-9091}"': "check" if health_checks else ""}
    edits |= {"connect 500ms": "connect 2m", "server 12s": "server 2m\n    timeout check 2m"}
    settings = (ROOT / "deploy/compose/haproxy.cfg").read_text(encoding="utf-8")
    for old, new in edits.items():
        assert old in settings, f"haproxy.cfg lacks {old}"
        settings = settings.replace(old, new)
    start_haproxy(site, "compose-haproxy", settings)
    await_ready(balancer)
    return balancer


def lossy_relay(site: Site, replica: str, attempts: list[int]) -> tuple[str, socketserver.BaseServer]:
    """Forwards requests, and drops the response to a push if `attempts` has no earlier status."""

    class Handler(BaseHTTPRequestHandler):
        def relay(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
            # `self.path` has lost a doubled slash at its start.
            status, _ = request(replica, self.command, self.requestline.split()[1], body, dict(self.headers))
            if self.command != "GET":
                attempts.append(status)
                if len(attempts) == 1:
                    return
            self.send_response_only(status)
            self.send_header("Content-Length", "0")
            self.end_headers()

        do_GET = do_PUT = do_POST = relay

    address = site.address()
    server = ThreadingHTTPServer((site.host, int(address.partition(":")[2])), Handler)
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    return address, server


def retries_count_once(site: Site, replicas: list[str]) -> None:
    """Compose's HAProxy retries a push without a response on every path, and an addition counts once"""
    attempts: list[int] = []
    relays = [lossy_relay(site, replica, attempts) for replica in replicas]
    balancer = start(site, [address for address, _ in relays], health_checks=False)

    group, total = "metrics/job/retried", 0
    cases: list[tuple[str, dict[str, str]]] = [
        *((path, {}) for path in (f"/add/{group}", f"/add//{group}", f"//add/{group}", "/metrics", "/metrics/")),
        (f"/add/{group}", {"Idempotency-Key": "own"}),
        (f"/add/{group}", {"Idempotency-Key": ""}),
        (f"/sum/1700000000-a/{group}", {}),
        (f"/sum/1700000000-b//{group}", {}),
        (f"/set/{group}", {}),
    ]
    for path, headers in cases:
        attempts.clear()
        status, text = request(balancer, "PUT", path, "# TYPE retried_total counter\nretried_total 1\n", headers)
        total = 1 if path.startswith("/set") else total + 1
        found = status, attempts, stored(replicas[0], "retried")
        assert found == (200, [200, 200], {"retried_total": total}), f"{path} {headers}: {found} {text}"

    attempts.clear()
    point = {"asInt": 1, "timeUnixNano": "1700000000000000000"}
    metric = {"name": "retried", "sum": {"aggregationTemporality": 1, "isMonotonic": True, "dataPoints": [point]}}
    service = {"attributes": [{"key": "service.name", "value": {"stringValue": "retried"}}]}
    export = json.dumps({"resourceMetrics": [{"resource": service, "scopeMetrics": [{"metrics": [metric]}]}]})
    request(balancer, "POST", "/v1/metrics", export, {"Content-Type": "application/json"})
    assert len(attempts) == 2, f"the attempts of an OTLP export: {attempts}"
    # A busy machine may miss the deadline of an export, which the client then retries.
    while attempts[-1] == 503 and len(attempts) < 20:
        request(balancer, "POST", "/v1/metrics", export, {"Content-Type": "application/json"})
    assert stored(replicas[0], "retried") == {"retried_total": total + 1}, attempts
    site.kill("compose-haproxy")
    for _, server in relays:
        server.shutdown()
        server.server_close()
