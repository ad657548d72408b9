"""Clients that push and read continuously through the Service, and verify every response."""

import collections
import contextlib
import http.client
import math
import re
import socket
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from types import TracebackType
from typing import Self

from stories.gate import until

CLIENTS = 8
GROUPS_PER_CLIENT = 8
PAUSE_SECONDS = 0.02
UNKNOWN_POD = "unknown pod"
# Longer than --limits.request-timeout (10 s), within which a replica responds.
TIMEOUT_SECONDS = 15
STORED = re.compile(r'^pushed\{.*?place="([^"]+)".*?\} (\d+)$', re.MULTILINE)


class Connection(http.client.HTTPConnection):
    """An HTTP connection that knows its local port even if connecting fails."""

    local_port = 0

    def connect(self) -> None:
        self.sock = socket.socket()
        self.sock.settimeout(self.timeout)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.sock.bind(("", 0))
        self.local_port = self.sock.getsockname()[1]
        self.sock.connect((self.host, self.port))

    def pod(self) -> str:
        """The IP address of the pod that the Service routed this connection to, from conntrack."""
        known = Path("/proc/net/nf_conntrack").read_text()
        found = re.search(rf" dst={re.escape(self.host)} sport={self.local_port} .*? src=([\d.]+)", known)
        return found[1] if found else UNKNOWN_POD


def missing(scrape: str, expected: dict[str, int]) -> list[str]:
    """Describes the pushes that were acknowledged before the scrape started, but are missing from it."""
    stored = {group: int(number) for group, number in STORED.findall(scrape)}
    return [
        f"{group} has {stored.get(group)}, and {number} was acknowledged"
        for group, number in expected.items()
        if stored.get(group, 0) < number
    ]


class Load:
    """All clients and their results."""

    def __init__(self, host: str, port: int, token: str = "", labels: str = ""):
        self.address = (host, port)
        self.token = token
        self.labels = labels  # More grouping labels, as a path.
        self.acknowledged: dict[str, int] = {}  # Per group (label `place`), the last acknowledged number.
        self.killed: dict[str, float] = {}  # Per pod IP, the time until which its requests may fail.
        self.outage_until = 0.0  # The time until which any request may fail.
        self.counts: collections.Counter[str] = collections.Counter()
        self.slowest = (0.0, "")
        self.faults: list[str] = []
        self.stopping = False
        self._clients = [Client(self, number) for number in range(CLIENTS)]

    def __enter__(self) -> Self:
        for client in self._clients:
            client.start()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, _: TracebackType | None) -> None:
        self.stopping = True
        for client in self._clients:
            client.join()
        self._clients[0].read()  # With pushes stopped, every acknowledged push must be visible.

    @contextlib.contextmanager
    def broken(self, pod: str) -> Iterator[None]:
        """During the `with` block, tolerates failures of requests routed to the pod with this IP address."""
        self.killed[pod] = math.inf
        yield
        self.killed[pod] = time.monotonic()

    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        """Tolerates failed requests, but no stale reads, from the `with` block until every client can push again."""
        self.outage_until = math.inf
        yield
        self.await_pushes()
        self.outage_until = time.monotonic()

    def await_pushes(self) -> None:
        """Waits until every client has pushed to each of its groups again."""
        before = self.progress()

        def behind() -> str:
            least = min(new - old for new, old in zip(self.progress(), before))
            return "" if least > GROUPS_PER_CLIENT else "not every client can push"

        until(behind)

    def may_break_until(self, pod: str) -> float:
        if pod == UNKNOWN_POD:
            # Conntrack immediately drops entries of refused connections and deleted networks; both imply a dead pod.
            return max(self.killed.values(), default=0)
        return self.killed.get(pod, 0)

    def progress(self) -> list[int]:
        """How many pushes of each client were acknowledged."""
        return [client.pushed for client in self._clients]

    def summary(self) -> str:
        broken = f", {self.counts['broken']} broken by a kill" if self.counts["broken"] else ""
        broken += f", {self.counts['outage']} failed in the outage" if self.counts["outage"] else ""
        return (
            f"{self.counts['push']} pushes, {self.counts['read']} reads, {len(self.faults)} errors{broken}, "
            f"slowest {self.slowest[0]:.1f} s ({self.slowest[1]})"
        )


class Loads(list[Load]):
    """The loads of one story."""

    @contextlib.contextmanager
    def on(self, host: str, port: int, token: str = "", labels: str = "") -> Iterator[Load]:
        """Keeps a gateway under load during the `with` block."""
        with Load(host, port, token, labels) as load:
            self.append(load)
            load.await_pushes()
            yield load


class Client(threading.Thread):
    """Pushes increasing numbers to its own groups in turn, and reads after each push."""

    def __init__(self, load: Load, number: int):
        super().__init__(daemon=True)
        self.load = load
        self.keep_alive = number % 2 == 0
        self.groups = [f"{number}-{group}" for group in range(GROUPS_PER_CLIENT)]
        self.pushed = 0
        # Separate connections, so that a client may read from another replica than it pushed to.
        self.connections = {operation: Connection(*load.address, timeout=TIMEOUT_SECONDS) for operation in ("push", "read")}

    def run(self) -> None:
        number = 0
        try:
            while not self.load.stopping:
                number += 1
                self._push(number)
                self.read()
                time.sleep(PAUSE_SECONDS)
        except Exception as error:
            self._fault(f"the client itself failed: {error!r}")
            raise

    def _push(self, number: int) -> None:
        turn = number % GROUPS_PER_CLIENT
        group = self.groups[turn]
        if self._request("push", "PUT", f"/metrics/job/load/place/{group}{self.load.labels}", f"pushed {number}\n") is None:
            # The push may still be applied, even after a later one, so stop using this group.
            self.groups[turn] = f"{group.partition('x')[0]}x{number}"
            return
        self.load.acknowledged[group] = number
        self.pushed += 1

    def read(self) -> None:
        expected = dict(self.load.acknowledged)
        scrape = self._request("read", "GET", "/metrics")
        if scrape is not None and (lacks := missing(scrape, expected)):
            self._fault(f"read: stale response: {'; '.join(lacks[:3])}")

    def _request(self, operation: str, method: str, path: str, body: str | None = None) -> str | None:
        """Sends a request. Returns the body of a 200 response, or None on failure."""
        connection = self.connections[operation]
        start_time = time.monotonic()
        try:
            connection.request(method, path, body, {"Authorization": f"Bearer {self.load.token}"} if self.load.token else {})
            response = connection.getresponse()
            text = response.read().decode(errors="replace")
        except (OSError, http.client.HTTPException) as error:
            pod = connection.pod()
            connection.close()
            if start_time < self.load.may_break_until(pod):
                self.load.counts["broken"] += 1
            else:
                self._failed(operation, start_time, f"{error!r} from {pod}")
            return None
        if not self.keep_alive:
            connection.close()
        if response.status != 200:
            self._failed(operation, start_time, f"{response.status} {text.strip()[:300]}")
            return None
        self.load.counts[operation] += 1
        self.load.slowest = max(self.load.slowest, (time.monotonic() - start_time, f"{operation} until {time.strftime('%T')}"))
        return text

    def _failed(self, operation: str, start_time: float, why: str) -> None:
        if start_time < self.load.outage_until:
            self.load.counts["outage"] += 1
        else:
            self._fault(f"{operation}: after {time.monotonic() - start_time:.2f} s: {why}")

    def _fault(self, text: str) -> None:
        self.load.faults.append(f"{time.strftime('%T')} {text}")
