"""Clients that push and read continuously, and count failures."""

import collections
import http.client
import re
import threading
import time
from types import TracebackType
from typing import Self

CLIENTS = 6
TIMEOUT_SECONDS = 30


class Client(threading.Thread):
    """Pushes increasing numbers to its own group, and reads each one back."""

    def __init__(self, host: str, number: int) -> None:
        super().__init__(daemon=True)
        self._host = host
        self._keeps_connection = number % 2 == 0
        self._path = f"/metrics/job/load/client/{number}"
        self._sample = re.compile(rf'^pushed{{client="{number}",.*}} (\d+)$', re.MULTILINE)
        self.acknowledged = self.tried = 0
        self.slowest = 0.0
        self.failures: list[str] = []
        self.stopping = False

    def run(self) -> None:
        connection = http.client.HTTPConnection(self._host, timeout=TIMEOUT_SECONDS)
        while not self.stopping:
            self.tried += 1
            start_time = time.monotonic()
            try:
                self._exchange(connection, "PUT", self._path, f"pushed {self.tried}\n")
                self.acknowledged = self.tried
                self._check_scrape(self._exchange(connection, "GET", "/metrics"))
            except (OSError, http.client.HTTPException, AssertionError) as error:
                self.failures.append(f"{error!r}")
                connection.close()
            self.slowest = max(self.slowest, time.monotonic() - start_time)
            if not self._keeps_connection:
                connection.close()
        connection.close()

    def _exchange(self, connection: http.client.HTTPConnection, method: str, path: str, body: str = "") -> str:
        connection.request(method, path, body)
        response = connection.getresponse()
        text = response.read().decode()
        if response.status != 200:
            raise AssertionError(f"{method}: {response.status} {text.strip()[:200]}")
        return text

    def _check_scrape(self, scrape: str) -> None:
        found = self._sample.search(scrape)
        if not found or int(found[1]) < self.acknowledged:
            raise AssertionError(f"lost: {self.acknowledged} was acknowledged, but the scrape has {found and found[1]}")


class Load:
    """Runs the clients during a `with` block."""

    def __init__(self, host: str) -> None:
        self._clients = [Client(host, number) for number in range(CLIENTS)]

    def __enter__(self) -> Self:
        for client in self._clients:
            client.start()
        time.sleep(1)
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        time.sleep(1)
        for client in self._clients:
            client.stopping = True
        for client in self._clients:
            client.join()

    def verdict(self) -> str:
        """Returns a summary of the load. Raises if any client saw a failure."""
        tried = sum(client.tried for client in self._clients)
        failures = collections.Counter(reason for client in self._clients for reason in client.failures)
        if failures:
            raise AssertionError(f"{failures.total()} of {tried} failed: {dict(failures.most_common(5))}")
        if any(client.acknowledged < 10 for client in self._clients):
            raise AssertionError(f"only {tried} pushes, too few to prove anything")
        return f"{tried} pushes, each read back; slowest {max(client.slowest for client in self._clients):.2f} s"
