"""A DNS server for Services and their pods, like CoreDNS."""

import random
import socket
import struct
import threading
import time
from typing import Any

from node.api import Json

DNS_ADDRESS = "10.96.0.10"
DOMAIN = "cluster.local"
TTL_SECONDS = 5
A, SRV = 1, 33

Records = dict[int, list[Any]]


def key(item: Json) -> tuple[str, str]:
    return item["metadata"]["namespace"], item["metadata"]["name"]


def records(services: list[Json], endpoints: list[Json]) -> dict[str, Records]:
    """All DNS names, with their records by type."""
    found: dict[str, Records] = {}
    subsets = {key(item): item.get("subsets") or [] for item in endpoints}
    for service in services:
        namespace, name = key(service)
        domain = f"{name}.{namespace}.svc.{DOMAIN}"
        spec = service["spec"]
        if spec.get("clusterIP") not in (None, "None"):
            found[domain] = {A: [spec["clusterIP"]]}
            for port in spec.get("ports", []):
                srv_name = f"_{port.get('name', '')}._{port['protocol'].lower()}.{domain}"
                found[srv_name] = {SRV: [(port["port"], domain)]}
            continue
        for subset in subsets.get(key(service), []):
            for address in subset.get("addresses") or []:
                host = f"{address.get('hostname') or address['ip'].replace('.', '-')}.{domain}"
                found.setdefault(domain, {}).setdefault(A, []).append(address["ip"])
                found.setdefault(host, {}).setdefault(A, []).append(address["ip"])
                for port in subset.get("ports") or []:
                    srv_name = f"_{port.get('name', '')}._{port['protocol'].lower()}.{domain}"
                    found.setdefault(srv_name, {}).setdefault(SRV, []).append((port["port"], host))
    return found


def encoded(kind: int, record: Any) -> bytes:
    if kind == A:
        return socket.inet_aton(record)
    port, target = record
    labels = b"".join(bytes([len(label)]) + label.encode() for label in target.split("."))
    return struct.pack(">HHH", 0, 100, port) + labels + b"\0"


class NameServer:
    """Serves the current records, optionally with a delay and from a stale cache."""

    def __init__(self) -> None:
        self.names: dict[str, Records] = {}
        self._overrides: dict[str, Records] = {}
        self._delay = (0.0, 0.0)
        self._cache_seconds = 0.0
        self._cache: dict[str, tuple[float, Records | None]] = {}
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.bind((DNS_ADDRESS, 53))
        threading.Thread(target=self._serve, daemon=True).start()

    def slow(self, delay: str, cache: str) -> None:
        """Sets the response delay (seconds, or a range MIN-MAX) and the cache time in seconds."""
        least, _, most = delay.partition("-")
        self._delay = (float(least), float(most or least))
        self._cache_seconds = float(cache)
        self._cache = {}

    def override(self, name: str, ip: str = "") -> None:
        """Resolves a name to this address or, without one, to its real address again."""
        self._overrides[name] = {A: [ip]} if ip else {}

    def _serve(self) -> None:
        while True:
            query, client = self._socket.recvfrom(512)
            threading.Thread(target=self._respond, args=(query, client), daemon=True).start()

    def _respond(self, query: bytes, client: tuple[str, int]) -> None:
        time.sleep(random.uniform(*self._delay))
        labels, at = [], 12
        while query[at]:
            labels.append(query[at + 1 : at + 1 + query[at]].decode().lower())
            at += 1 + query[at]
        question = query[12 : at + 5]
        kind = struct.unpack(">H", query[at + 1 : at + 3])[0]
        known = self._look_up(".".join(labels))
        data = [encoded(kind, record) for record in (known or {}).get(kind, [])]
        flags = 0x8580 if known else 0x8583  # NXDOMAIN, unless the name has any records
        header = query[:2] + struct.pack(">HHHHH", flags, 1, len(data), 0, 0)
        answers = [struct.pack(">HHHIH", 0xC00C, kind, 1, TTL_SECONDS, len(item)) + item for item in data]
        self._socket.sendto(header + question + b"".join(answers), client)

    def _look_up(self, name: str) -> Records | None:
        """The records of a name, possibly stale by up to the cache time."""
        until, known = self._cache.get(name, (0, None))
        if time.monotonic() >= until:
            known = self.names.get(name)
            self._cache[name] = (time.monotonic() + self._cache_seconds, known)
        return self._overrides.get(name) or known
