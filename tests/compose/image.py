"""Checks of the image by itself."""

import io
import json
import os
import subprocess
import tarfile
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager

from harness import docker, eventually, inspect, request, run, same

IMAGE = "quorumgate"
LIMIT_MB = 30
PUSHGATEWAY_FILE = "tests/data/persistence/pushgateway-1.11.2.data"
CONFINED = ("--read-only", "--cap-drop=ALL", "--security-opt=no-new-privileges")


@contextmanager
def container(*arguments: str, options: tuple[str, ...] = (), prepare: tuple[str, str] | None = None) -> Iterator[str]:
    """Runs a container during the `with` block. `prepare` copies a file into it first."""
    name = f"check-{uuid.uuid4().hex[:8]}"
    docker("create", f"--name={name}", "--publish=127.0.0.1:9191:9091", *options, IMAGE, *arguments)
    try:
        if prepare:
            docker("cp", prepare[0], f"{name}:{prepare[1]}")
        docker("start", name)
        yield name
    finally:
        docker("rm", "--force", "--volumes", name)


@contextmanager
def volume() -> Iterator[str]:
    name = docker("volume", "create")
    try:
        yield name
    finally:
        docker("volume", "rm", name)


def push() -> None:
    eventually(lambda: request("127.0.0.1:9191", "PUT", "/metrics/job/check", "checked 1\n"))


def has_been_pushed() -> None:
    scrape = eventually(lambda: request("127.0.0.1:9191", "GET", "/metrics"))
    assert 'checked{instance="",job="check"} 1' in scrape, scrape[:300]


def wait_for_exit(name: str) -> int:
    """Waits for a container to exit, and returns its exit code."""
    return int(subprocess.run(["docker", "wait", name], capture_output=True, check=True, timeout=60).stdout)


def contents(image: str) -> dict[str, tuple[int, int, int]]:
    """The owner, group and mode of each path in an image. Directories end with a slash."""
    name = docker("create", image)
    exported = subprocess.check_output(["docker", "export", name])
    docker("rm", "--volumes", name)
    with tarfile.open(fileobj=io.BytesIO(exported)) as archive:
        return {file.name + "/" * file.isdir(): (file.uid, file.gid, file.mode) for file in archive}


def without_libraries(files: dict[str, tuple[int, int, int]]) -> dict[str, tuple[int, int, int]]:
    """A prebuilt binary may be linked dynamically. Its image then has the libraries and their licences."""
    if "QUORUMGATE_BIN" not in os.environ or "lib/" not in files:
        return files
    assert "usr/share/doc/libc6/copyright" in files
    return {name: file for name, file in files.items() if not name.startswith(("lib/", "lib64/", "usr/"))}


def builds_without_buildkit() -> None:
    """the legacy builder and the dist profile make an image with the same files, owners and modes"""
    # Only to save time, this build of the source is not optimised.
    config = "profile.dist = { opt-level = 0, package.quorumgate.opt-level = 0 }"
    base = f"FROM rust:{os.environ['RUST_VERSION']}-bookworm\nRUN mkdir /.cargo && echo {config} > /.cargo/config.toml"
    command = ["docker", "build", "--quiet", "--tag=rust:unoptimised-bookworm", "-"]
    subprocess.run(command, input=base.encode(), check=True, capture_output=True)
    run("env", "DOCKER_BUILDKIT=0", "docker", "build", "--build-arg=RUST_VERSION=unoptimised", "--tag=legacy", ".")
    same(contents("legacy").items() ^ without_libraries(contents(IMAGE)).items(), set())
    same(docker("run", "--rm", "legacy", "--version").split(",")[0], "quorumgate")


def provides_the_client() -> None:
    """one `COPY --from` gives an empty image a working client"""
    source = "legacy" if "QUORUMGATE_BIN" in os.environ else IMAGE
    dockerfile = f"FROM scratch\nCOPY --from={source} /bin/quorumgate /usr/local/bin/"
    subprocess.run(["docker", "build", "--tag=job", "-"], input=dockerfile.encode(), check=True, capture_output=True)
    with container() as name:
        push()
        job = ("quorumgate", "run", "--endpoint=http://localhost:9091", "--job=copied", "--", "quorumgate", "--version")
        docker("run", "--rm", f"--network=container:{name}", "job", *job)
        assert 'batch_job_success{instance="",job="copied"} 1' in request("127.0.0.1:9191", "GET", "/metrics")


def is_small() -> str:
    """the image is small"""
    size = float(inspect(IMAGE)["Size"]) / 1e6
    assert size <= LIMIT_MB, f"{size:.1f} MB, more than {LIMIT_MB}"
    return f"{size:.1f} MB"


def holds_only_what_it_needs() -> str:
    """the image has its licences, but no shell and no other binary"""
    files = without_libraries(contents(IMAGE))
    same(sorted(file for file in files if file.startswith("bin/")), ["bin/", "bin/pushgateway", "bin/quorumgate"])
    licences = {"LICENSE", "THIRD-PARTY-NOTICES"}
    same(licences - set(files), set())
    others = {file.split("/")[0] for file in set(files) - licences if not file.endswith("/")}
    same(others - {"bin", "etc", "pushgateway", ".dockerenv", "dev"}, set())
    return f"{len(files)} files and directories"


def labels_match_version() -> str:
    """the image's labels match `--version`"""
    labels = inspect(IMAGE)["Config"]["Labels"]
    version = docker("run", "--rm", IMAGE, "--version").splitlines()[0]
    prefix = "org.opencontainers.image."
    # Compose adds its own labels, so compare only those with this prefix.
    label = {key.removeprefix(prefix): value for key, value in labels.items() if key.startswith(prefix)}
    same(sorted(label), ["description", "licenses", "revision", "title", "version"])
    same(version.split(" (")[0], f"{label['title']}, version {label['version']}")
    # A prebuilt binary may come from another revision.
    if "QUORUMGATE_BIN" not in os.environ:
        assert f"revision: {label['revision']})" in version, f"{version}, labelled {label['revision']}"
    return version


def runs_confined() -> None:
    """the container runs as the user nobody, with a read-only root and without privileges"""
    with container(options=CONFINED) as name:
        push()
        has_been_pushed()
        process = inspect(name)["State"]["Pid"]
        with open(f"/proc/{process}/status", encoding="utf-8") as file:
            status = dict(line.rstrip().split(":\t", 1) for line in file if ":\t" in line)
        same(set(f"{status['Uid']} {status['Gid']}".split()), {"65534"})
        same(int(status["CapEff"], 16), 0)


def reports_its_health() -> None:
    """Docker's health check works on any listen address, and detects a frozen process"""

    def is_now(name: str, expected: str) -> None:
        same(inspect(name)["State"]["Health"]["Status"], expected)

    quick = ("--health-interval=1s", "--health-retries=2", "--health-timeout=2s")
    with container("--web.listen-address=:8080", options=quick) as name:
        eventually(lambda: is_now(name, "healthy"))
        # Use SIGSTOP, since Docker runs no health checks on a container that it has paused.
        process = str(inspect(name)["State"]["Pid"])
        subprocess.run(["kill", "-STOP", process], check=True)
        eventually(lambda: is_now(name, "unhealthy"))
        subprocess.run(["kill", "-CONT", process], check=True)
        eventually(lambda: is_now(name, "healthy"))


def stops_in_order() -> str:
    """SIGTERM stops the container with exit code 0"""
    with container() as name:
        push()
        start = time.monotonic()
        docker("stop", "--time=60", name)
        same(inspect(name)["State"]["ExitCode"], 0)
        return f"{time.monotonic() - start:.1f} s"


def keeps_its_data() -> None:
    """a new volume on /data is writable, and keeps pushed metrics"""
    with volume() as data:
        with container(options=(f"--volume={data}:/data", *CONFINED)):
            push()
        with container(options=(f"--volume={data}:/data", *CONFINED)):
            has_been_pushed()


def runs_under_any_uid() -> None:
    """an arbitrary UID in group 0, as on OpenShift, can write to a new volume and read it after a restart"""
    for path, flags in (("/data", ()), ("/pushgateway", ("--persistence.file=metrics",))):
        with volume() as data:
            for act in (push, has_been_pushed):
                with container(*flags, options=("--user=1000680000:0", f"--volume={data}:{path}", *CONFINED)):
                    act()


def accepts_pushgateway_flags() -> None:
    """the Pushgateway's flags, entrypoint and volume work, and its data is imported"""
    flags = ("--persistence.file=/data/metrics", "--persistence.interval=5m", "--web.enable-lifecycle")
    with volume() as data:
        options = (f"--volume={data}:/data", "--entrypoint=/bin/pushgateway")
        with container(*flags, options=options, prepare=(PUSHGATEWAY_FILE, "/data/metrics")) as name:
            groups = json.loads(eventually(lambda: request("127.0.0.1:9191", "GET", "/api/v1/metrics")))["data"]
            assert groups, "nothing was imported"
            push()
            request("127.0.0.1:9191", "PUT", "/-/quit")
            same(wait_for_exit(name), 0)
        with container(*flags, options=options):
            has_been_pushed()


def keeps_data_beside_the_persistence_file() -> None:
    """data is stored on the volume of --persistence.file, also if that is a bare file name"""
    for file in ("/pushgateway/metrics", "metrics"):
        with volume() as data:
            for act in (push, has_been_pushed):
                with container(f"--persistence.file={file}", options=(f"--volume={data}:/pushgateway", *CONFINED)):
                    act()


CHECKS = (
    is_small,
    holds_only_what_it_needs,
    labels_match_version,
    runs_confined,
    reports_its_health,
    stops_in_order,
    keeps_its_data,
    runs_under_any_uid,
    accepts_pushgateway_flags,
    keeps_data_beside_the_persistence_file,
    builds_without_buildkit,
    provides_the_client,
)
