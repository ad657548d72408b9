"""The network of a pod: a namespace with one address and a veth pair to the host."""

import subprocess

HERE = "10.244.0.1"
SILENCE = """
table ip silence {
  chain in { type filter hook input priority 0; policy drop; }
  chain out { type filter hook output priority 0; policy drop; }
}
"""


def connect(name: str, ip: str) -> None:
    inside = ["ip", "-netns", name]
    for command in (
        ["ip", "netns", "add", name],
        ["ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name],
        ["ip", "link", "set", name, "up"],
        ["ip", "route", "add", f"{ip}/32", "dev", name, "src", HERE],
        [*inside, "link", "set", "lo", "up"],
        [*inside, "address", "add", f"{ip}/32", "dev", "eth0"],
        [*inside, "link", "set", "eth0", "up"],
        [*inside, "route", "add", HERE, "dev", "eth0"],
        [*inside, "route", "add", "default", "via", HERE],
    ):
        subprocess.run(command, check=True)


def silence(name: str) -> None:
    """Drops all packets of the namespace, so that peers time out instead of getting a reset."""
    subprocess.run(["nsenter", f"--net=/run/netns/{name}", "nft", "-f", "-"], input=SILENCE, text=True, check=True)


def remove(name: str) -> None:
    for command in (["link", "delete", name], ["netns", "delete", name]):
        subprocess.run(["ip", *command], check=False, stderr=subprocess.DEVNULL)
