"""Runs servers under a memory limit, and samples their anonymous memory."""

import os
import re
import subprocess
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from replicas import Site


@contextmanager
def cgroup(parent: Path, name: str, mib: int | None) -> Iterator[Path]:
    path = parent / f"bench-memory-{os.getpid()}-{name}"
    path.mkdir()
    try:
        if mib:
            is_v2 = (path / "cgroup.controllers").exists()
            (path / ("memory.max" if is_v2 else "memory.limit_in_bytes")).write_text(str(mib << 20))
            if (swap := path / ("memory.swap.max" if is_v2 else "memory.swappiness")).exists():
                swap.write_text("0")
        yield path
    finally:
        path.rmdir()


def own_cgroup(stack: ExitStack) -> Path | None:
    """The cgroup of this process, if it can have children with memory limits."""
    with suppress(OSError, KeyError):
        paths = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
        own = Path("/sys/fs/cgroup" + ("/memory" + paths["memory"] if "memory" in paths else paths[""]))
        procs, control = own / "cgroup.procs", own / "cgroup.subtree_control"
        if procs.read_text().split() == [str(os.getpid())] and control.exists():
            # A v2 cgroup passes controllers to its children only while it has no process itself.
            (stack.enter_context(cgroup(own, "clients", None)) / "cgroup.procs").write_text("0")
            stack.callback(procs.write_text, "0")
            control.write_text("+memory")
            stack.callback(control.write_text, "-memory")
        with cgroup(own, "probe", 128):
            return own
    return None


@contextmanager
def repeating(action: Callable[[], object], pause: float) -> Iterator[None]:
    def loop() -> None:
        while not stop.wait(pause):
            action()

    stop, thread = threading.Event(), threading.Thread(target=loop)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


class Server:
    """A process in its own cgroup. Without one, `sample` stands in for the OOM killer."""

    def __init__(self, site: Site, name: str, mib: int, group: Path | None, *command: str | Path) -> None:
        self.site, self.name, self.mib, self.group, self.web = site, name, mib, group, site.address()
        enter = ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', str(group)] if group else []
        self.command = [*enter, *command, f"--web.listen-address={self.web}"]
        self.process: subprocess.Popen[str] | None = None
        self.serving, self.starts, self.peak = False, 0, 0.0

    def start(self) -> None:
        self.starts, self.peak = self.starts + 1, 0
        self.process = self.site.start(f"{self.name}.{self.starts}", *self.command)

    def log(self) -> str:
        return (self.site.directory / f"{self.name}.{self.starts}.log").read_text(errors="replace")

    def kill(self, grace: float = 0) -> None:
        self.serving, self.process, process = False, None, self.process
        if process and grace:
            process.terminate()
            with suppress(subprocess.TimeoutExpired):
                process.wait(grace)
        if process:
            process.kill()
            process.wait()

    def exit_code(self) -> int | None:
        """Set if the process has exited other than by `kill`."""
        return process.poll() if (process := self.process) else None

    def sample(self) -> float:
        """Returns RssAnon in MiB."""
        used = 0.0
        with suppress(OSError):
            if (process := self.process) and process.poll() is None:
                status = Path(f"/proc/{process.pid}/status").read_text()
                used = sum(map(int, re.findall(r"RssAnon:\s*(\d+)", status))) / 1024
                if used > self.mib and not self.group:
                    process.kill()
        self.peak = max(self.peak, used)
        return used
