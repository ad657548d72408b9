"""Upgrades a cluster of 0.5.0 that is within its own downgrade window, and so still writes log format 5."""

from functools import partial
from pathlib import Path

from replicas import PROGRAM, Site, await_ready, eventually, new_site, request
from tools import NAMES, ctl, samples, unpack

# The addresses in the released data.
PEERS = {name: f"127.77.0.{number}:9092" for number, name in enumerate(NAMES, 1)}


class Cluster:
    def __init__(self, site: Site, old: Path) -> None:
        unpack("format-5-0.4.0", site)
        self.site, self.webs = site, {name: site.address() for name in NAMES}
        self.acknowledged: set[str] = set()
        for name in NAMES:
            self.start(name, old)
        self.use(*NAMES)
        assert self.log_format(NAMES[0]) == 5

    def start(self, name: str, program: Path) -> None:
        flags = [f"--cluster.{kind}-address={PEERS[name]}" for kind in ("listen", "advertise")]
        flags += [f"--cluster.name={name}", f"--cluster.join={','.join(PEERS.values())}"]
        flags += ["--cluster.heartbeat-interval=250ms", "--cluster.election-timeout=2s"]
        flags += [f"--storage.path=three/{name}", f"--web.listen-address={self.webs[name]}"]
        self.site.start(name, program, *flags)

    def log_format(self, name: str) -> int:
        return int(ctl(PROGRAM, self.webs[name], "status")["upgrade"]["log_format"])

    def push(self, name: str) -> None:
        number = len(self.acknowledged)
        status, text = request(self.webs[name], "PUT", f"/metrics/job/window_test/number/{number}", "window_test 1\n")
        assert status == 200, f"{name}: {status} {text}"
        self.acknowledged.add(f'window_test{{instance="",job="window_test",number="{number}"}} 1')

    def use(self, *names: str) -> None:
        """Each replica accepts a push, and has the released data and every acknowledged push."""
        recorded = (self.site.directory / "three.metrics").read_text(encoding="utf-8").splitlines()
        for name in names:
            await_ready(self.webs[name])
            eventually(partial(self.push, name))
            found = set(samples(self.webs[name]))
            assert self.acknowledged <= found, f"{name} lost {self.acknowledged - found}"
            changed = [it for it in found ^ set(recorded) if "window_test" not in it and "pushgateway_build_info" not in it]
            assert not changed, f"{name} differs in {changed}"

    def assert_upgraded(self) -> None:
        self.use(*NAMES)
        assert all(self.log_format(name) >= 6 for name in NAMES)
        ctl(PROGRAM, ",http://".join(self.webs.values()), "digest")
        assert not list(self.site.directory.glob("three/*/set-aside-*"))


def stopped(old: Path) -> None:
    """After all replicas have stopped, a quorum of the current version switches the format at once."""
    with new_site() as site:
        cluster = Cluster(site, old)
        for name in NAMES:
            site.kill(name)
        for name in NAMES[:2]:
            cluster.start(name, PROGRAM)
        cluster.use(*NAMES[:2])
        assert cluster.log_format(NAMES[0]) >= 6, "the quorum accepted a push in the old format"
        cluster.start(NAMES[2], PROGRAM)
        cluster.assert_upgraded()


def rolling(old: Path) -> None:
    """Upgraded followers serve under the old leader. The first upgraded leader switches the format."""
    with new_site() as site:
        cluster = Cluster(site, old)
        leader = ctl(old, cluster.webs[NAMES[0]], "status")["leader"]
        assert leader in NAMES, leader
        for name in sorted(NAMES, key=lambda it: it == leader):
            site.kill(name)
            cluster.start(name, PROGRAM)
            cluster.use(*NAMES)
        cluster.assert_upgraded()
