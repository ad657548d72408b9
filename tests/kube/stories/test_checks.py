"""Self-tests: the checks must detect fake gateways and clusters with one defect each."""

import http.server
import threading
import time
import unittest
from typing import Any

from stories.gap import longest_gap
from stories.gate import membership_error
from stories.load import Load

EVERY = 5


class Gateway(http.server.ThreadingHTTPServer):
    """A fake gateway that stores pushes, but intermittently shows the defect `flaw`."""

    daemon_threads = True

    def __init__(self, flaw: str):
        super().__init__(("127.0.0.1", 0), Handler)
        self.flaw = flaw
        self.stored: dict[str, str] = {}
        self.before: dict[str, str] = {}
        self.requests = 0


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Gateway

    def _flawed(self, flaw: str) -> bool:
        return self.server.flaw == flaw and self.server.requests % EVERY == 0

    def do_PUT(self) -> None:
        self.server.requests += 1
        place = self.path.rsplit("/", 1)[1]
        number = self.rfile.read(int(self.headers["Content-Length"])).decode().split()[1]
        if self._flawed("hangs up"):
            self.close_connection = True
            return
        if self._flawed("rejects"):
            self._respond(503, "no quorum")
            return
        self.server.before = dict(self.server.stored)
        if not self._flawed("forgets"):
            self.server.stored[place] = number
        self._respond(200, "")

    def do_GET(self) -> None:
        shown = self.server.before if self.server.flaw == "serves stale data" else self.server.stored
        lines = (f'pushed{{instance="",job="load",place="{place}"}} {number}' for place, number in dict(shown).items())
        self._respond(200, "\n".join(lines))

    def _respond(self, status: int, text: str) -> None:
        body = text.encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


def run_load(flaw: str) -> Load:
    """Runs the load against a gateway with this defect."""
    gateway = Gateway(flaw)
    threading.Thread(target=gateway.serve_forever, daemon=True).start()
    with Load("127.0.0.1", gateway.server_port) as load:
        deadline = time.monotonic() + 30
        while min(load.progress()) < EVERY and time.monotonic() < deadline:
            time.sleep(0.05)
    gateway.shutdown()
    gateway.server_close()
    return load


class LoadTest(unittest.TestCase):
    def test_a_good_gateway_has_no_faults(self) -> None:
        load = run_load("none")
        self.assertEqual(load.faults, [])
        self.assertGreaterEqual(load.counts["read"], EVERY)

    def test_flaws_are_noticed(self) -> None:
        for flaw, word in {
            "forgets": "stale response",
            "serves stale data": "stale response",
            "rejects": "503",
            "hangs up": "RemoteDisconnected",
        }.items():
            with self.subTest(flaw):
                self.assertIn(word, " ".join(run_load(flaw).faults))


class GapTest(unittest.TestCase):
    def test_the_longest_gap_after_the_start_counts(self) -> None:
        cases: dict[str, tuple[list[float], float]] = {
            "an earlier gap is ignored": ([0, 9, 12, 16, 19], 4),
            "a gap spans the start": ([8, 15, 19], 7),
            "a second gap is longer": ([10, 13, 14, 19], 5),
            "a gap is open at the end": ([10, 12, 30], 8),
            "no push succeeds": ([], 10),
        }
        for name, (successes, expected) in cases.items():
            self.assertEqual(longest_gap(successes, 10, 20), expected, name)


class MembersTest(unittest.TestCase):
    def test_voters_must_respond_and_have_a_pod(self) -> None:
        def member(name: str, **other: Any) -> dict[str, Any]:
            return {"name": name, "voter": True, "reachable": True} | other

        pods = ["a", "b", "c"]
        good = [member("c"), member("a"), member("b")]
        self.assertEqual(membership_error(good, pods), "")
        for wrong in (
            good[:2],
            [*good, member("d", reachable=False)],
            [*good, member("d", voter=False)],
            [*good[:2], member("b", voter=False)],
            [*good[:2], member("b", reachable=False)],
            [*good[:2], member("a")],
        ):
            self.assertNotEqual(membership_error(wrong, pods), "", wrong)
