"""Short-lived processes of the real OpenTelemetry SDKs export deltas through Compose's HAProxy."""

import json
import re
import signal
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from prometheus_client.parser import text_string_to_metric_families
from replicas import DEPS, TIMEOUT, Site, await_ready, eventually, get

# The processes of a wave export at the same time, each to a series of its own and to one shared histogram.
WAVE = 10
# Wave n adds 4^n, so digit n of a total in base 4 shows how often that export was counted. A float has 26 digits.
WAVES_MAX = 26
PYTHON = sys.executable, str(Path(__file__).with_name("export.py"))
NODE = "node", str(Path(__file__).with_name("export.js"))
# The SDKs' default is 10 s, and they stop waiting for their last export after 30 s.
TIMEOUT_SECONDS = 25
# How the SDKs report that their time or their attempts ran out, as they may on a busy machine.
GAVE_UP = re.compile("timeout, max retries|timed out|with retryable status")


class Export:
    """A process that has recorded an increment, and exports it when released."""

    def __init__(self, site: Site, address: str, sdk: tuple[str, str], slot: int, amount: int, **more: str) -> None:
        variables = {
            "OTEL_SERVICE_NAME": "copier",
            "OTEL_EXPORTER_OTLP_METRICS_ENDPOINT": f"http://{address}/v1/metrics",
            "OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE": "delta",
            "OTEL_EXPORTER_OTLP_METRICS_TIMEOUT": str(TIMEOUT_SECONDS * (1000 if sdk == NODE else 1)),
            "NODE_PATH": str(DEPS / "page/node_modules"),
        }
        self.slot, self.amount, self.log = slot, amount, site.directory / f"sdk-{slot}.log"
        self.process = site.start(f"sdk-{slot}", *sdk, str(slot), str(amount), **variables | more)

    def await_recorded(self) -> None:
        assert self.process.stdout and self.process.stdout.readline() == "ready\n", self.log.read_text()

    def release(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()

    def is_acknowledged(self) -> bool:
        """Waits for the exit. Fails if the export was rejected."""
        status, errors = self.process.wait(TIMEOUT), self.log.read_text()
        assert status == 0 and (not errors or GAVE_UP.search(errors)), f"{self.process.args!r}: {status} {errors}"
        return not errors


def samples(replica: str, job: str) -> dict[str, float]:
    """All pushed samples of a job, by name and the values of their other labels."""
    found = [
        (" ".join([one.name, *(value for name, value in one.labels.items() if value and name != "job")]), one.value)
        for family in text_string_to_metric_families(get(replica, "/metrics"))
        for one in family.samples
        if one.labels.get("job") == job and not one.name.startswith("push_")
    ]
    assert len(dict(found)) == len(found), found
    return dict(found)


def find_leader(replicas: list[str]) -> int:
    views: list[dict[str, str]] = []

    def agreed() -> None:
        views[:] = [json.loads(get(replica, "/api/v1/cluster"))["data"] for replica in replicas]
        assert views[0]["leader"] and all(view["leader"] == views[0]["leader"] for view in views), views

    eventually(agreed)
    return int(views[0]["leader"].removeprefix("gate-"))


def last_index(replica: str) -> int:
    return int(json.loads(get(replica, "/api/v1/cluster"))["data"]["log"]["last_index"])


def release(wave: list[Export]) -> None:
    for export in wave:
        export.release()


def kill_leader_during(site: Site, replicas: list[str], send: Callable[[], None]) -> int:
    """Kills the leader between sending an entry and responding, so that applied exports are retried. Returns it."""
    leader = find_leader(replicas)
    followers = [site.processes[f"gate-{n}"] for n in range(3) if n != leader]
    before = last_index(replicas[leader])
    for follower in followers:
        follower.send_signal(signal.SIGSTOP)
    send()
    # A leader that was deposed in the meantime appends nothing.
    deadline = time.monotonic() + 2
    while last_index(replicas[leader]) == before and time.monotonic() < deadline:
        time.sleep(0.02)
    site.kill(f"gate-{leader}")
    for follower in followers:
        follower.send_signal(signal.SIGCONT)
    return leader


def restart(site: Site, replicas: list[str], number: int) -> None:
    command = site.processes[f"gate-{number}"].args
    assert isinstance(command, tuple)
    site.start(f"gate-{number}", *command)
    for replica in replicas:
        await_ready(replica)


def verify_totals(replica: str, outcomes: dict[Export, bool]) -> None:
    """The series are the same after any number of waves. An export that timed out may be missing."""
    found = samples(replica, "copier")
    totals, count = {f"rows_copied_total {slot}": 0 for slot in range(WAVE)}, 0
    for export, acknowledged in outcomes.items():
        series = f"rows_copied_total {export.slot}"
        times = int(found.get(series, 0)) // export.amount % 4
        assert times == 1 or (times == 0 and not acknowledged), f"{series}: {export.amount} counts {times} times"
        totals[series] += times * export.amount
        count += times
    histogram = {"bucket 1": 0, "bucket 2": count, "bucket +Inf": count, "count": count, "sum": 1.5 * count}
    wanted = totals | {f"step_duration_seconds_{name}": value for name, value in histogram.items()}
    assert found == {series: value for series, value in wanted.items() if value or "bucket" in series}, found


def totals_survive_failover(site: Site, replicas: list[str], balancer: str, waves: int) -> str:
    """Python and Node add exactly, to a fixed set of series, while the leader is killed in every second wave"""
    outcomes: dict[Export, bool] = {}
    failed_over = 0
    for number in range(waves):
        wave = [Export(site, balancer, (PYTHON, NODE)[slot % 2], slot, 4**number) for slot in range(WAVE)]
        for export in wave:
            export.await_recorded()
        killed = kill_leader_during(site, replicas, partial(release, wave)) if number % 2 else None
        release(wave)
        outcomes |= {export: export.is_acknowledged() for export in wave}
        if killed is not None:
            failed_over += sum(outcomes[export] for export in wave)
            restart(site, replicas, killed)
        for replica in replicas:
            verify_totals(replica, outcomes)
    assert failed_over, "no export outlasted a failover"
    acknowledged, series = sum(outcomes.values()), len(samples(replicas[0], "copier"))
    return f"{acknowledged} of {len(outcomes)} exports acknowledged, {waves // 2} leaders killed, {series} series"


def identical_exports(site: Site, replica: str) -> None:
    """Node processes with equal values and times count once, unless they have instance ids"""
    frozen = f"--require={site.write('frozen.js', 'Date.now = () => 1_800_000_000_000;')}"
    for job, attributes, total in ("twins", "", 7), ("named", "service.instance.id={}", 14):
        for process in range(2):
            variables = {"OTEL_SERVICE_NAME": job, "OTEL_RESOURCE_ATTRIBUTES": attributes.format(process)}
            export = Export(site, replica, NODE, 0, 7, NODE_OPTIONS=frozen, **variables)
            export.release()
            assert export.is_acknowledged(), export.log.read_text()
        assert (found := samples(replica, job))["rows_copied_total 0"] == total, f"{job}: {found}"
