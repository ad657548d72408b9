"""Real clients with their default settings send their own totals, which the gateway sums."""

import sys
from functools import partial
from pathlib import Path

from adding import Prometheus, add_counter, stored
from otlp_sdks import WAVE, kill_leader_during, restart
from replicas import DEPS, TIMEOUT, Site, eventually, get

HERE = Path(__file__).parent
LANGUAGES = (sys.executable, HERE / "writer.py"), ("node", HERE / "writer.js")
# The jobs, and their processes in each wave.
JOBS = {"sdk": WAVE, "stock": 4}


class Writer:
    """A process of writer.py or writer.js."""

    def __init__(self, site: Site, address: str, job: str, slot: int) -> None:
        self.job, self.log = job, site.directory / f"{job}-{slot}.log"
        self.amounts: list[int] = []
        self.process = site.start(
            self.log.stem,
            *LANGUAGES[slot % 2],
            *([address] if job == "stock" else []),
            OTEL_SERVICE_NAME=job,
            OTEL_EXPORTER_OTLP_ENDPOINT=f"http://{address}",
            NODE_PATH=str(DEPS / "page/node_modules"),
        )

    def count(self, amount: int) -> None:
        self.amounts.append(amount)
        print(amount, file=self.process.stdin, flush=True)

    def await_sent(self) -> None:
        assert self.process.stdout and self.process.stdout.readline() == "sent\n", self.log.read_text()

    def stop(self) -> None:
        self.process.communicate(timeout=TIMEOUT)
        assert self.process.returncode == 0, self.log.read_text()


def count_together(wave: list[Writer], amount: int) -> None:
    for writer in wave:
        writer.count(amount)


def run_wave(site: Site, replicas: list[str], balancer: str, kills_leader: bool) -> list[Writer]:
    """Each process sends three rising totals. The second may fail; the third then makes up for it."""
    wave = [Writer(site, balancer, job, slot) for job, size in JOBS.items() for slot in range(size)]
    # In turn, because Node processes that start a series in the same millisecond are one writer.
    for amount, writer in enumerate(wave, 1):
        writer.count(amount)
        writer.await_sent()
    if kills_leader:
        restart(site, replicas, kill_leader_during(site, replicas, partial(count_together, wave, 1000)))
        eventually(lambda: [get(balancer, "/metrics") for _ in replicas])
    else:
        count_together(wave, 1000)
    for writer in wave:
        writer.await_sent()
    count_together(wave, 1_000_000)
    for writer in wave:
        writer.stop()
    return wave


def totals_survive_failover(site: Site, replicas: list[str], balancer: str, waves: int) -> str:
    """SDKs and Prometheus clients with their defaults give the exact total and increase() through two failovers"""
    prometheus = Prometheus(site, "prometheus", "3", balancer)
    amounts: dict[str, list[int]] = {job: [] for job in JOBS}

    def verify_increase() -> None:
        for job, counted in amounts.items():
            increase = prometheus.increase(f'events_total{{job="{job}"}}', sum(counted))
            assert increase == sum(counted), f"{job}: an increase of {increase}, not {sum(counted)}"

    for job in JOBS:
        add_counter(balancer, job, "events_total", 0)
    verify_increase()
    for number in range(waves):
        for writer in run_wave(site, replicas, balancer, number in (waves // 3, 2 * waves // 3)):
            amounts[writer.job] += writer.amounts
        for job, counted in amounts.items():
            calls = {"bucket5": len(counted), "count": len(counted), "sum": 3 * len(counted)}
            wanted = {"events_total": sum(counted)} | {f"call_seconds_{name}": value for name, value in calls.items()}
            for replica in replicas:
                assert wanted.items() <= (found := stored(replica, job)).items(), f"{job}: {found}, not {wanted}"
    verify_increase()
    return ", ".join(f"{size * waves} {job} processes" for job, size in JOBS.items())


def forked_workers(site: Site, replica: str) -> None:
    """forked Python workers count once, with and without multiprocess mode"""
    for job, variables in ("forked", {}), ("multiprocess", {"PROMETHEUS_MULTIPROC_DIR": str(site.directory)}):
        status = site.start(job, sys.executable, HERE / "workers.py", replica, job, **variables).wait(TIMEOUT)
        assert (found := (status, stored(replica, job))) == (0, {"events_total": 20}), f"{job}: {found}"
