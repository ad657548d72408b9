"""Real clients push through HAProxy and nginx to three replicas, with quiet spells. `make clients-test` calls this.

Nobody repeats a request. After each one a replica must show exactly what all of them together have left.
"""

import argparse
import itertools
import os
import time
from collections import Counter

import balancers
from prometheus_client.parser import text_string_to_metric_families
from push import CITY, HELP, Push
from replicas import PATIENCE, PROGRAM, Site, get, new_site, run
from ways import Clients

# Longer than the ten minutes for which the balancers of clouds keep a connection.
QUIET_SECONDS = 615


def say(text: str) -> None:
    print(time.strftime("%H:%M:%S"), text, flush=True)


class Trial:
    def __init__(self, site: Site) -> None:
        self.replicas = site.cluster(f"--limits.request-timeout={PATIENCE // 2}s", f"--read.timeout={PATIENCE // 2}s")
        self.fronts = balancers.start(site, self.replicas)
        self.clients = Clients(site)
        self.stored: dict[tuple[str, str], int] = {}
        self.counts: Counter[str] = Counter()
        self.failed = 0

    def fail(self, text: str) -> None:
        self.failed += 1
        say(f"FAIL {text}")

    def compare(self, replica: str) -> None:
        found = Counter(
            (sample.name, family.type, family.documentation, tuple(sorted(sample.labels.items())), sample.value)
            for family in text_string_to_metric_families(get(replica, "/metrics"))
            if family.name not in ("push_time_seconds", "push_failure_time_seconds", "pushgateway_build_info")
            for sample in family.samples
        )
        wanted: Counter[tuple[str, str, str, tuple[tuple[str, str], ...], float]] = Counter(
            (way, "gauge", HELP, (("city", CITY), ("instance", front), ("job", way)), value)
            for (way, front), value in self.stored.items()
        )
        assert found == wanted, f"{replica} lacks {list(wanted - found)} and has {list(found - wanted)}"

    def send(self, way: str, front: str, address: str, delete: bool = False) -> None:
        number = self.counts.total() + self.failed
        push = Push(address, way, front, number)
        try:
            if delete:
                self.clients.deletes[way](push)
                self.stored.pop((way, front), None)
            else:
                self.clients.pushes[way](push)
                self.stored[way, front] = number
            self.compare(self.replicas[number // 2 % 3])
        except (AssertionError, OSError) as wrong:
            self.fail(f"{way}{' (delete)' * delete} by {front}: {wrong!r}")
        else:
            self.counts[way] += 1

    def round(self) -> None:
        """Each way once through each balancer, and the connections that go to the replicas themselves."""
        for way, (front, address) in itertools.product(self.clients.pushes, self.fronts.items()):
            self.send(way, front, address)
            if way in self.clients.deletes:
                self.send(way, front, address, delete=True)
                self.send(way, front, address)
        for way, (n, address) in itertools.product(("kept", "opened_ahead"), enumerate(self.replicas)):
            self.send(way, f"gate-{n}", address)

    def busy(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        self.round()
        while (left := end - time.monotonic()) > 0:
            time.sleep(min(left, 5))
            self.round()
        say(f"{self.counts.total()} requests answered and stored, {self.failed} failed")

    def quiet(self, seconds: float) -> None:
        """A balancer that is hung up on connects anew and tells nobody, so the kernel is asked."""
        before = balancers.connections(self.replicas)
        time.sleep(seconds)
        kept = {way: ports & before[way] for way, ports in balancers.connections(self.replicas).items()}
        say(f"{seconds:.0f} s of quiet; the balancers still have {sum(map(len, kept.values()))} connections of before")
        if lost := [way for way, ports in kept.items() if not ports]:
            self.fail(f"no connection was kept: {lost}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("minutes", type=float, help="from 15 on, each quarter of an hour has a full quiet spell")
    seconds = parser.parse_args().minutes * 60
    if not seconds > 0:
        parser.error("minutes must be above 0")
    spells, quiet = max(1, int(seconds // 900)), min(QUIET_SECONDS, seconds * 0.8)
    busy = (seconds - spells * quiet) / (spells + 1)
    os.environ["no_proxy"] = "*"
    say(run(PROGRAM, "--version").partition("\n")[0])
    with new_site() as site:
        trial = Trial(site)
        trial.busy(busy)
        for _ in range(spells):
            trial.quiet(quiet)
            trial.busy(busy)
        for way, count in trial.counts.items():
            print(f"{count:6} {way}")
        print(f"{trial.counts.total()} passed, {trial.failed} failed", flush=True)
        assert not trial.failed, "see FAIL above"


main()
