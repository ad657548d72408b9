"""Upgrades a cluster of the release, rolls it back, and upgrades it permanently."""

import json
import time
from pathlib import Path

from replicas import PROGRAM, TIMEOUT, Site, await_ready, eventually, new_site, request
from tools import COUNTER, NAMES, ctl, push_and_run, samples

SUM = "/sum/1700000000-a/metrics/job/j"
# From this log format on, `--otlp.cumulative` defaults to `sum`.
SUMMING_FORMAT = 7
DELTA, CUMULATIVE = 1, 2


def newest_format(program: Path) -> int:
    """The log format of a new cluster."""
    with new_site() as site:
        web = site.address()
        site.replica("one", web, launcher=[program])
        await_ready(web)
        assert request(web, "PUT", "/metrics/job/j", "m 1\n")[0] == 200
        return int(ctl(program, web, "status")["upgrade"]["log_format"])


def export(web: str, name: str = "runs", temporality: int = DELTA) -> tuple[int, str]:
    """A new process exports a count of 5 over OTLP."""
    points = [{"asInt": 5, "startTimeUnixNano": time.time_ns(), "timeUnixNano": time.time_ns()}]
    metric = {"name": name, "sum": {"aggregationTemporality": temporality, "isMonotonic": True, "dataPoints": points}}
    resource = {"attributes": [{"key": "service.name", "value": {"stringValue": "j"}}]}
    body = {"resourceMetrics": [{"resource": resource, "scopeMetrics": [{"metrics": [metric]}]}]}
    return request(web, "POST", "/v1/metrics", json.dumps(body), {"Content-Type": "application/json"})


class Cluster:
    def __init__(self, site: Site, old: Path) -> None:
        self.site, self.old = site, old
        self.webs = site.cluster("--otlp.enable", "--limits.groups-per-job=1", program=old)
        # The writer at SUM always pushes the same total, which counts once.
        self.total = 5
        self.log_format = newest_format(old)

    def restart(self, name: str, program: Path, *flags: str) -> None:
        command = self.site.processes[name].args
        assert isinstance(command, tuple)
        self.site.kill(name)
        self.site.start(name, program, *command[1:], *flags)

    def await_healthy(self) -> None:
        for web in self.webs:
            await_ready(web)
        eventually(lambda: [ctl(tool, web, "status", "--check") for web in self.webs for tool in (self.old, PROGRAM)])

    def use(self) -> None:
        """Uses the features of the release at each replica, with the tools of both versions."""
        self.await_healthy()
        for web in self.webs:
            assert request(web, "PUT", "/add/metrics/job/j", COUNTER) == (200, "")
            assert request(web, "PUT", "/set/metrics/job/j", "level 1\n") == (200, "")
            assert request(web, "PUT", "/metrics/job/j/second/group", "m 1\n")[0] == 507
            assert request(web, "PUT", "/metrics/job/i", "m 1\n", {"X-Quorumgate-Import": "replace"})[0] == 200
            assert request(web, "PUT", SUM, COUNTER)[0] == 200
            assert export(web) == (200, "{}")
            for tool in self.old, PROGRAM:
                push_and_run(self.site, tool, web)
            self.total += 10
            assert f'runs_total{{instance="",job="j"}} {self.total}' in samples(web)
        self.check_cumulative_default()
        for tool in self.old, PROGRAM:
            ctl(tool, ",http://".join(self.webs), "digest")

    def check_cumulative_default(self) -> None:
        """All replicas replace cumulative points, or all sum them: the log format decides, not the binary."""
        name = f"rows_{self.total}"
        for web in self.webs:
            assert export(web, name, CUMULATIVE)[0] == 200
        total = 5 * len(self.webs) if self.log_format >= SUMMING_FORMAT else 5
        assert f'{name}_total{{instance="",job="j"}} {total}' in samples(self.webs[0])

    def restart_all(self, program: Path) -> None:
        for name in NAMES:
            self.restart(name, program)

    def roll(self, program: Path) -> None:
        """The second replica leads, so that each version forwards to the other."""
        for name in NAMES:
            self.restart(name, program)
            self.await_healthy()
            ctl(PROGRAM, self.webs[0], "leader", "transfer", NAMES[1])
            self.use()

    def window_end(self) -> str:
        def read() -> str:
            end = ctl(PROGRAM, self.webs[0], "status")["upgrade"].get("downgrade_window_ends_at")
            assert end
            return str(end)

        eventually(read)
        return read()


def change_format(cluster: Cluster, old: Path, newest: int) -> None:
    """A rollback works only during the downgrade window."""
    first_end = cluster.window_end()
    cluster.roll(old)
    cluster.roll(PROGRAM)
    assert cluster.window_end() > first_end, "the rollback did not reset the window"

    eventually(lambda: ctl(old, cluster.webs[0], "upgrade", "finish"))
    cluster.log_format = newest
    cluster.use()
    cluster.restart(NAMES[0], old)
    assert cluster.site.processes[NAMES[0]].wait(TIMEOUT) == 1
    assert f"format {newest}" in (cluster.site.directory / f"{NAMES[0]}.log").read_text()
    cluster.restart(NAMES[0], PROGRAM)
    cluster.use()


def rejoin(old: Path) -> None:
    """A removed member is upgraded, and rejoins peers of the release. They have all of its pushes."""
    with new_site() as site:
        cluster = Cluster(site, old)
        assert request(cluster.webs[2], "PUT", "/metrics/job/j", "m 1\n")[0] == 200
        eventually(lambda: ctl(old, cluster.webs[0], "member", "remove", NAMES[2]))
        cluster.restart(NAMES[2], PROGRAM, "--cluster.rejoin")
        cluster.await_healthy()
        assert [it.name for it in site.directory.glob("*/set-aside-*")] == ["set-aside-removed"]


def check(old: Path) -> None:
    newest = newest_format(PROGRAM)
    with new_site() as site:
        cluster = Cluster(site, old)
        # The cluster is empty, so only its id shows its format.
        cluster.restart_all(PROGRAM)
        cluster.use()
        if cluster.log_format == newest:
            cluster.roll(old)
            cluster.roll(PROGRAM)
        else:
            change_format(cluster, old, newest)
        assert not list(site.directory.glob("*/set-aside-*"))
