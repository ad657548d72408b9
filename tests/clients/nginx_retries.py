"""The nginx settings of docs/aggregation.md on a real nginx, in front of replicas whose responses get lost."""

from adding import stored
from balancers import start_nginx
from compose_balancer import lossy_relay
from replicas import ROOT, TIMEOUT, Site, await_ready, request


def documented_key_counts_once(site: Site, replicas: list[str]) -> None:
    """nginx counts an addition twice by default, and once with the documented settings"""
    attempts: list[int] = []
    relays = [lossy_relay(site, replica, attempts) for replica in replicas]
    servers = " ".join(f"server {address} max_fails=0;" for address, _ in relays)
    page = (ROOT / "docs/aggregation.md").read_text(encoding="utf-8")
    documented = page.partition("```nginx\n")[2].partition("```")[0]

    def start(name: str, settings: str) -> str:
        address = site.address()
        server = f"listen {address}; location / {{ proxy_pass http://replicas; proxy_read_timeout {TIMEOUT}s; }}"
        start_nginx(site, name, f"{settings} upstream replicas {{ {servers} }} server {{ {server} }}")
        await_ready(address)
        return address

    default, keyed = start("nginx-default", ""), start("nginx-keyed", documented)
    own_key = {"Idempotency-Key": "own"}
    cases = (default, None, 2), (keyed, None, 3), (keyed, None, 4), (keyed, own_key, 5), (keyed, own_key, 5)
    for address, headers, total in cases:
        attempts.clear()
        status, text = request(address, "PUT", "/add/metrics/job/proxied", "proxied_total 1\n", headers)
        found = status, attempts, stored(replicas[0], "proxied")
        assert found == (200, [200, 200], {"proxied_total": total}), f"{total} {headers}: {found} {text}"
    for name in "nginx-default", "nginx-keyed":
        site.kill(name)
    for _, server in relays:
        server.shutdown()
        server.server_close()
