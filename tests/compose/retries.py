"""Checks of the balancer's retries, with fake replicas that read a request and close without a response."""

import http.client
import http.server
import os
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from harness import docker, eventually, run, same

# From the range reserved for documentation, so otherwise unused. Added to the loopback interface.
ADDRESSES = ("192.0.2.100", "192.0.2.101", "192.0.2.102")
BALANCER = "127.0.0.1:9192"
SMALL, LARGE = "a 1\n", "a 1\n" * 50_000


class Replicas:
    """Three fake replicas, which respond only to the third attempt."""

    def __init__(self) -> None:
        self.seen: list[tuple[str, str, str]] = []

    def record(self, path: str, key: str, body: str) -> bool:
        """Records a request, and returns whether to respond to it."""
        self.seen.append((path, key, body))
        return len(self.seen) == len(ADDRESSES)


def handler(replicas: Replicas) -> type[http.server.BaseHTTPRequestHandler]:
    class Handler(http.server.BaseHTTPRequestHandler):
        def _serve(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
            if self.path == "/-/ready" or replicas.record(self.path, self.headers.get("Idempotency-Key", ""), body):
                self.send_response(200)
                self.send_header("Content-Length", "0")
                self.end_headers()
            else:
                self.close_connection = True

        do_GET = do_PUT = do_POST = do_DELETE = _serve

        def log_message(self, format: str, *args: object) -> None:
            """Disables the request log."""

    return Handler


@contextmanager
def balanced() -> Iterator[Replicas]:
    """Runs the fake replicas behind the balancer of docker-compose.yml."""
    replicas = Replicas()
    servers = []
    for address in ADDRESSES:
        run("ip", "address", "add", f"{address}/32", "dev", "lo")
        server = http.server.ThreadingHTTPServer((address, 9091), handler(replicas))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        servers.append(server)
    hosts = [f"--add-host=gate-{number}:{address}" for number, address in enumerate(ADDRESSES)]
    config = f"--volume={os.getcwd()}/deploy/compose/haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"
    image = run("docker", "compose", "config", "--images", "gateway").splitlines()[0]
    name = docker("run", "--detach", f"--publish={BALANCER}:9091", *hosts, config, image)
    try:
        eventually(lambda: same(send("GET", "/-/ready"), 200))
        yield replicas
    finally:
        docker("rm", "--force", name)
        for server, address in zip(servers, ADDRESSES, strict=True):
            server.shutdown()
            server.server_close()
            subprocess.run(["ip", "address", "delete", f"{address}/32", "dev", "lo"], check=True)


def send(method: str, path: str, body: str = "", key: str = "") -> int:
    connection = http.client.HTTPConnection(BALANCER, timeout=30)
    try:
        connection.request(method, path, body, {"Idempotency-Key": key} if key else {})
        return connection.getresponse().status
    finally:
        connection.close()


def repeats_pushes() -> None:
    """a push without a response is retried on the next replica, with the full body and the same key"""
    with balanced() as replicas:
        keys = set()
        for method, body, key in (("PUT", SMALL, ""), ("POST", LARGE, ""), ("DELETE", "", ""), ("POST", SMALL, "own")):
            replicas.seen.clear()
            same(send(method, "/metrics/job/a", body, key), 200)
            same(len(replicas.seen), len(ADDRESSES))
            same({seen[2] == body for seen in replicas.seen}, {True})
            used = {seen[1] for seen in replicas.seen}
            assert len(used) == 1 and used != {""} and (not key or used == {key}), used
            keys |= used
        same(len(keys), 4)


def repeats_nothing_else() -> None:
    """other mutating requests are not retried"""
    with balanced() as replicas:
        for path in ("/-/quit", "/api/v1/admin/member/remove?member=gate-1"):
            replicas.seen.clear()
            same(send("PUT", path), 502)
            same([seen[0] for seen in replicas.seen], [path])


CHECKS = (repeats_pushes, repeats_nothing_else)
