"""Checks the files of a release in the given directory. Called by `run`."""

import json
import os
import platform
import re
import shutil
import subprocess
import sys
from pathlib import Path

from no_libc import check_without_libc
from replicas import ROOT, Site, await_ready, conda_tool, get, new_site, request, run

DIST = Path(sys.argv[1]).resolve()
VERSION = run(ROOT / "scripts/version").strip()
CPUS = {"amd64": "x86_64", "arm64": "aarch64"}
NAMES = {arch: f"quorumgate-{VERSION}-linux-{arch}" for arch in CPUS}
CHART = DIST / f"pushgateway-{VERSION}.tgz"
HELM = os.environ.get("HELM") or conda_tool("kubernetes-helm", "helm")
# The image is named after the GitHub repository, which may have any name.
IMAGE = "registry.example.com/team/ha-pushgateway"
LIMIT_MB = 30
# Three times the heap and stacks of an empty replica on one core.
LIMIT_ANONYMOUS_MIB = 12
# The standard library's notice covers its own dependencies, which come from the registry if it was compiled too.
IN_STANDARD_LIBRARY = re.compile(r"(addr2line|adler2|gimli|hashbrown|libc|memchr|miniz_oxide|object|rustc-demangle)-\d")


def check_checksums() -> None:
    subprocess.run(["sha256sum", "--check", "--strict", "--quiet", "SHA256SUMS"], cwd=DIST, check=True)
    listed = set((DIST / "SHA256SUMS").read_text("utf-8").split()[1::2])
    expected = {name + suffix for name in NAMES.values() for suffix in (".tar.gz", ".debug", ".spdx.json")}
    assert listed == expected | {CHART.name}, listed


def check_contents(unpacked: Path) -> None:
    expected = ("LICENSE", "man/quorumgate.1", "man/quorumgate-ctl.1", "systemd/quorumgate.service")
    for name in (*expected, "completions/quorumgate.bash", "completions/_quorumgate", "completions/quorumgate.fish"):
        assert (unpacked / name).stat().st_size > 500, name


def check_size(arch: str, binary: Path) -> None:
    if arch == os.environ.get("UNOPTIMISED"):
        print(f"SKIPPED the size limit for {arch}: UNOPTIMISED is set")
        return
    assert binary.stat().st_size < LIMIT_MB * 1e6, f"{binary} is larger than {LIMIT_MB} MB"


def check_debug_information(binary: Path, debug: Path) -> None:
    sections = run("readelf", "--wide", "--sections", binary)
    assert ".debug_info" not in sections and ".symtab" not in sections, f"{binary} is not stripped"
    assert ".debug_line" in run("readelf", "--wide", "--sections", debug), f"{debug} has no line tables"
    assert debug.name.encode() in subprocess.check_output(["readelf", "--string-dump=.gnu_debuglink", binary])
    ids = [re.findall(r"Build ID: (\w+)", run("readelf", "--notes", file)) for file in (binary, debug)]
    assert ids[0] and ids[0] == ids[1], f"{debug} belongs to another binary: {ids}"


def check_static(binary: Path) -> None:
    headers = run("readelf", "--program-headers", "--dynamic", binary)
    assert "INTERP" not in headers and "(NEEDED)" not in headers, f"{binary} is linked dynamically"


def check_crates(unpacked: Path, debug: Path, sbom: Path) -> None:
    """Each crate with code in the binary, according to its line tables, has a notice and is in the SBOM."""
    tables = run("readelf", "--debug-dump=rawline", debug)
    linked = set(re.findall(r"/registry/src/[^/\s]+/([^/\s]+)", tables))
    linked = {crate for crate in linked if not IN_STANDARD_LIBRARY.match(crate)}
    assert len(linked) > 100, f"found only {linked}"
    notices = (unpacked / "THIRD-PARTY-NOTICES").read_text("utf-8")
    noticed = {f"{name}-{version}" for name, version in re.findall(r"(?m)^=== (\S+) v(\S+)$", notices)}
    assert linked <= noticed, f"no notice for {linked - noticed}"
    assert "Jason Evans" in notices, "no notice for jemalloc"
    assert "Rich Felker" in notices, "no notice for musl"
    packages = json.loads(sbom.read_text("utf-8"))["packages"]
    listed = {f"{package['name']}-{package.get('versionInfo')}" for package in packages}
    assert linked <= listed, f"the SBOM lacks {linked - listed}"


def launcher(arch: str, binary: Path) -> list[Path]:
    """The command that runs the binary on this machine."""
    if CPUS[arch] == platform.machine():
        return [binary]
    emulator = shutil.which(f"qemu-{CPUS[arch]}-static")
    assert emulator, "qemu is missing: apt-get install qemu-user-static"
    return [Path(emulator), binary]


def check_memory(site: Site, binary: Path) -> None:
    """Whether zeroed allocations become resident depends on how the binary was optimised."""
    web = site.address()
    process = site.replica("memory", web, launcher=["taskset", "--cpu-list", str(min(os.sched_getaffinity(0))), binary])
    await_ready(web)
    (kib,) = re.findall(r"RssAnon:\s+(\d+) kB", Path(f"/proc/{process.pid}/status").read_text("utf-8"))
    assert int(kib) < LIMIT_ANONYMOUS_MIB * 1024, f"an empty replica has {kib} KiB of anonymous memory"
    process.terminate()
    assert process.wait() == 0


def check_push_and_scrape(site: Site, arch: str, binary: Path) -> None:
    version = run(*launcher(arch, binary), "--version")
    assert f"version {VERSION} " in version and f"linux/{arch}" in version, version
    web = site.address()
    process = site.replica(arch, web, launcher=launcher(arch, binary))
    await_ready(web)
    assert request(web, "PUT", "/metrics/job/release", "released 1.5\n")[0] == 200
    assert 'released{instance="",job="release"} 1.5' in get(web, "/metrics")
    # jemalloc's background thread returns freed memory. Its crate does not guarantee that thread with musl.
    threads = run("ps", "-L", "-o", "comm=", str(process.pid))
    assert "jemalloc_bg_thd" in threads, threads
    process.terminate()
    assert process.wait() == 0


def check_drill(site: Site, binary: Path) -> None:
    """The time limits are wide, for a busy machine. A lost push still fails the drill."""
    limits = ("--max-gap=60s", "--timeout=60s", "--wait=120s", "--rate=50")
    subprocess.run([binary, "drill", "--local=3", "--quiet", *limits], cwd=site.directory, check=True)


def images(chart: Path, *options: str) -> set[str]:
    found = re.findall(r'image: "(.+)"', run(HELM, "template", "gate", chart, "--kube-version=1.34.0", *options))
    assert found
    return set(found)


def check_published_image(chart: Path) -> None:
    """The published image is only a default: values mean the same as with the repository's chart."""
    assert images(chart) == {f"{IMAGE}:{VERSION}"}
    assert images(chart, "--set=image.tag=other") == {f"{IMAGE}:other"}
    registries = ("image.registry=a.example", "global.imageRegistry=a.example")
    for value in (*registries, "image.repository=a.example/quorumgate"):
        assert images(chart, f"--set={value}") == {f"a.example/quorumgate:{VERSION}"}, value
    command = [HELM, "template", "gate", str(chart), "--kube-version=1.34.0", "--set=image.repository=prom/pushgateway"]
    assert "is the Pushgateway" in subprocess.run(command, capture_output=True, text=True, check=False).stderr


def check_chart(site: Site, package: Path) -> Path:
    """Returns the unpacked chart."""
    assert all(image.endswith(f":{VERSION}") for image in images(package))
    run("tar", "-C", site.directory, "-xf", package)
    chart = site.directory / "pushgateway"
    assert (chart / "LICENSE").read_bytes() == (ROOT / "LICENSE").read_bytes()
    for page in chart.rglob("*.md"):
        for target in re.findall(r"\]\(([^)#]+)", page.read_text("utf-8")):
            file = (page.parent / target).resolve()
            assert "://" in target or (file.exists() and file.is_relative_to(chart.resolve())), f"{page}: {target}"
    assert "docs/migration.md)" in (chart / "README.md").read_text("utf-8")
    return chart


def check_chart_addresses(url: str) -> None:
    """A release has only one of the two kinds of links, so this packages the chart again."""
    with new_site() as site:
        variables = (f"HELM={HELM}", f"REPOSITORY_URL={url}", f"IMAGE={IMAGE}")
        run("env", *variables, ROOT / "scripts/package-chart", site.directory)
        chart = check_chart(site, site.directory / CHART.name)
        alerts = "--set=prometheusRule.enabled=true,serviceMonitor.enabled=true,podMonitor.enabled=true"
        rendered = run(HELM, "template", "gate", chart, "--kube-version=1.34.0", alerts)
        check_published_image(chart)
        if url:
            assert re.search(rf"runbook_url: {url}/blob/\w+/docs/runbooks.md#", rendered)
            paths = re.findall(rf"\({url}/blob/\w+/([^)#]+)", (chart / "README.md").read_text("utf-8"))
            assert paths and all((ROOT / path).exists() for path in paths), paths


check_checksums()
with new_site() as outside:
    check_chart(outside, CHART)
    check_chart_addresses("")
    check_chart_addresses("https://git.example.com/team/quorumgate")
    print("ok: checksums and chart", flush=True)
    for architecture, stem in NAMES.items():
        run("tar", "-C", outside.directory, "-xf", DIST / f"{stem}.tar.gz")
        program = outside.directory / stem / "quorumgate"
        check_contents(program.parent)
        check_size(architecture, program)
        check_debug_information(program, DIST / f"{stem}.debug")
        check_static(program)
        check_crates(program.parent, DIST / f"{stem}.debug", DIST / f"{stem}.spdx.json")
        check_push_and_scrape(outside, architecture, program)
        check_without_libc(launcher(architecture, program))
        if CPUS[architecture] == platform.machine():
            check_memory(outside, program)
            check_drill(outside, program)
        print(f"ok: {stem}", flush=True)
