"""Helpers shared by the checks: commands, requests, and the check runner."""

import http.client
import json
import subprocess
import time
from collections.abc import Callable, Iterable
from typing import Any, TypeVar

TIMEOUT_SECONDS = 60
Found = TypeVar("Found")


def run(*command: str) -> str:
    """Runs a command that must succeed, and returns its output."""
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        output = (done.stdout + done.stderr).strip().splitlines()[-5:]
        raise AssertionError(f"{' '.join(command)}: exit code {done.returncode}: {' / '.join(output)}")
    return done.stdout.strip()


def docker(*arguments: str) -> str:
    return run("docker", *arguments)


def inspect(name: str) -> Any:
    """The output of `docker inspect` for a container or an image."""
    return json.loads(docker("inspect", name))[0]


def request(host: str, method: str, path: str, body: str = "") -> str:
    """Sends a request that must succeed, and returns the response body."""
    connection = http.client.HTTPConnection(host, timeout=30)
    try:
        connection.request(method, path, body)
        response = connection.getresponse()
        output = response.read().decode()
    finally:
        connection.close()
    if response.status >= 300:
        raise AssertionError(f"{method} {path}: {response.status} {output.strip()[:200]}")
    return output


def eventually(attempt: Callable[[], Found], seconds: float = TIMEOUT_SECONDS) -> Found:
    """Retries `attempt` until it succeeds, and returns its result."""
    end = time.monotonic() + seconds
    while True:
        try:
            return attempt()
        except (AssertionError, OSError, http.client.HTTPException):
            if time.monotonic() > end:
                raise
            time.sleep(0.2)


def same(found: object, expected: object) -> None:
    if found != expected:
        raise AssertionError(f"{found!r}, expected {expected!r}")


def count(checks: Iterable[Callable[[], str | None]]) -> tuple[int, int]:
    """Runs the checks, printing each one's docstring. Returns how many passed and failed."""
    passed = failed = 0
    for check in checks:
        name = (check.__doc__ or check.__name__).splitlines()[0]
        try:
            remark = check()
        except (AssertionError, OSError, http.client.HTTPException) as error:
            failed += 1
            print(f"FAILED  {name}\n        {error!r}", flush=True)
        else:
            passed += 1
            print(f"ok      {name}{f' ({remark})' if remark else ''}", flush=True)
    return passed, failed
