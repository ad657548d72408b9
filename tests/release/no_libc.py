"""Runs a server and a job in a root file system without a C library. The job reaches the server by name."""

import os
import random
import shutil
import socket
from pathlib import Path

from replicas import Site, await_ready, eventually, get, new_site, run

# A static glibc would try to load these modules, and would use neither the hosts file nor DNS.
NSSWITCH = "hosts: mymachines resolve [!UNAVAIL=return] myhostname\n"
RESOLV_CONF = "search other.test release.test. test\noptions ndots:1\n"
RECORDS = ("in-dns.release.test", "shadowed.release.test")
NAMES = (
    "in-hosts-file",
    "in-dns.release.test",
    "in-dns",
    # These need build/resolver.c: a name with `ndots` dots, and one without an address in the first domain.
    "in-dns.release",
    "shadowed",
)


def start_dns(site: Site) -> str:
    """Returns the server's IP address. It has its own, because resolv.conf cannot name a port."""
    address = f"127.53.{random.randrange(256)}.{random.randrange(1, 255)}"
    isolated = ("--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--bind-interfaces")
    zone = ("--local=/#/", "--txt-record=shadowed.other.test,text", f"--host-record={','.join(RECORDS)},{site.host}")
    site.start("dns", "dnsmasq", "--no-daemon", f"--listen-address={address}", *isolated, *zone)
    eventually(lambda: socket.create_connection((address, 53)).close())
    return address


def make_root(site: Site, programs: list[Path]) -> Path:
    root = site.directory / "root"
    for directory in ("etc", "tmp"):
        (root / directory).mkdir(parents=True)
    for program in programs:
        shutil.copy(program, root)
    site.write("root/etc/nsswitch.conf", NSSWITCH)
    site.write("root/etc/hosts", f"{site.host} in-hosts-file\n")
    site.write("root/etc/resolv.conf", f"nameserver {start_dns(site)}\n{RESOLV_CONF}")
    return root


def check_without_libc(launcher: list[Path]) -> None:
    """`launcher` is the binary, after an optional static emulator."""
    if os.geteuid() != 0:
        print("SKIPPED the root file system without a C library: it needs root")
        return
    with new_site() as site:
        inside = [f"/{program.name}" for program in launcher]
        # An empty environment, so that no proxy resolves the names.
        chroot = ["env", "-i", "PATH=/usr/sbin:/usr/bin", "chroot", str(make_root(site, launcher)), *inside]
        run(*chroot, "--version")
        web = site.address()
        port = web.split(":")[1]
        server = site.replica("server", f"in-dns:{port}", launcher=chroot)
        await_ready(web)
        for name in NAMES:
            run(*chroot, "run", f"--endpoint=http://{name}:{port}", f"--job={name}", "--", *inside, "--version")
            assert f'batch_job_success{{instance="",job="{name}"}} 1' in get(web, "/metrics"), name
        server.terminate()
        assert server.wait() == 0
        (site.directory / "root/etc/hosts").unlink()
        site.replica("local", f"localhost:{port}", launcher=chroot)
        await_ready(f"127.0.0.1:{port}")
