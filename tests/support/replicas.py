"""Three real replicas and the programs around them, for the suites that are written in Python."""

from __future__ import annotations

import http.client
import os
import random
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
DEPS = TARGET / "test-deps"
PROGRAM = Path(os.environ.get("QUORUMGATE_BIN") or TARGET / "debug/quorumgate").resolve()
# Seconds for anything, on however busy a machine.
PATIENCE = 120


def request(
    address: str, method: str, path: str, body: str | None = None, headers: dict[str, str] | None = None
) -> tuple[int, str]:
    with closing(http.client.HTTPConnection(address, timeout=PATIENCE)) as connection:
        connection.request(method, path, body and body.encode(), headers or {})
        answer = connection.getresponse()
        return answer.status, answer.read().decode()


def get(address: str, path: str) -> str:
    status, text = request(address, "GET", path)
    assert status == 200, f"{address}{path}: {status} {text}"
    return text


def eventually(check: Callable[[], object]) -> None:
    """Repeats a check until it raises nothing."""
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            check()
        except (AssertionError, OSError):
            if time.monotonic() > deadline:
                raise
            time.sleep(1)
        else:
            return


def await_ready(address: str) -> None:
    eventually(lambda: get(address, "/-/ready"))


def run(*command: str | Path) -> str:
    """What a program prints, which must succeed."""
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def conda_tool(package: str, program: str) -> str:
    return run(ROOT / "scripts/conda-tool", package, program).strip()


class Site:
    """A folder, an address and the processes that use them."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.processes: dict[str, subprocess.Popen[str]] = {}
        # A loopback address of its own, so that no other test takes a port between its choice and its use.
        self.host = "127.{}.{}.{}".format(*random.sample(range(1, 255), 3))
        self.ports: set[int] = set()

    def address(self) -> str:
        """One that is free."""
        while True:
            with socket.create_server((self.host, 0)) as probe:
                port = probe.getsockname()[1]
            if port not in self.ports:
                self.ports.add(port)
                return f"{self.host}:{port}"

    def write(self, name: str, text: str) -> Path:
        (self.folder / name).write_text(text, encoding="utf-8")
        return self.folder / name

    def start(self, name: str, *command: str | Path, **variables: str) -> subprocess.Popen[str]:
        with (self.folder / f"{name}.log").open("w") as log:
            pipe, env = subprocess.PIPE, os.environ | variables
            process = subprocess.Popen(
                command, stdin=pipe, stdout=pipe, stderr=log, text=True, env=env, cwd=self.folder
            )
        self.processes[name] = process
        return process

    def kill(self, name: str) -> None:
        self.processes[name].kill()
        self.processes[name].wait()

    def cluster(self, *flags: str) -> list[str]:
        """Starts gate-0, gate-1 and gate-2, and tells their addresses for clients once they are ready."""
        webs, peers = ([self.address() for _ in range(3)] for _ in range(2))
        for n, (web, peer) in enumerate(zip(webs, peers, strict=True)):
            self.start(
                f"gate-{n}",
                PROGRAM,
                f"--storage.path=gate-{n}",
                f"--web.listen-address={web}",
                f"--cluster.name=gate-{n}",
                f"--cluster.listen-address={peer}",
                f"--cluster.join={','.join(peers)}",
                "--cluster.bootstrap-expect=3",
                "--cluster.heartbeat-interval=250ms",
                "--cluster.election-timeout=2s",
                *flags,
            )
        for web in webs:
            await_ready(web)
        return webs


@contextmanager
def new_site() -> Iterator[Site]:
    """Leaves nothing behind, and shows the ends of the logs after a failure."""
    with tempfile.TemporaryDirectory() as folder:
        site = Site(Path(folder))
        try:
            yield site
        except Exception:
            for log in sorted(site.folder.glob("*.log")):
                print(f"-- {log.name}", *log.read_text(errors="replace").splitlines()[-12:], sep="\n", file=sys.stderr)
            raise
        finally:
            for name in site.processes:
                site.kill(name)
