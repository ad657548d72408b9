"""Pushes random mixes of types to three replicas, and checks that real scrapers store exactly those samples.

Usage: mixed_types.py [SEED]
"""

import http.client
import json
import sys
from contextlib import closing
from functools import partial
from random import Random
from urllib.parse import urlencode

from adding import Prometheus
from replicas import DEPS, TIMEOUT, Site, eventually, get, new_site, request

SUFFIXES = "", "_count", "_sum", "_bucket", "_total"
KINDS = "untyped", "counter", "gauge", "summary", "histogram"
BOUNDS = "0.5", "1", "+Inf"
PROTOBUF = "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited"
# The text parser drops such a bucket, with a warning.
NAN = 'le="NaN"'
STEMS, GROUPS = 24, 60
Samples = dict[str, float]


def series(name: str, labels: dict[str, str]) -> str:
    return name + "{" + ",".join(f'{label}="{value}"' for label, value in sorted(labels.items())) + "}"


def metric(random: Random, name: str, kind: str, labels: dict[str, str]) -> Samples:
    value, counts = random.randrange(10**6) / 4, sorted(random.sample(range(1000), 3))
    if kind not in ("summary", "histogram"):
        return {series(name, labels): value}
    samples = {series(f"{name}_sum", labels): value, series(f"{name}_count", labels): counts[2]}
    if kind == "summary":
        return samples | {series(name, labels | {"quantile": "0.5"}): counts[0]}
    sound = dict(zip(BOUNDS, counts, strict=True))
    flaws = [{"0.5": counts[1] + 1}, {"+Inf": counts[2] + 1}, {"+Inf": counts[2] - 1}, {"NaN": counts[0]}]
    buckets = sound | (random.choice(flaws) if random.random() < 0.2 else {})
    return samples | {series(f"{name}_bucket", labels | {"le": bound}): count for bound, count in buckets.items()}


def scrape(replica: str, accept: str) -> bytes:
    with closing(http.client.HTTPConnection(replica, timeout=TIMEOUT)) as connection:
        connection.request("GET", "/metrics", headers={"Accept": accept})
        response = connection.getresponse()
        assert response.status == 200, response.read()
        return response.read()


def push_all(random: Random, replicas: list[str]) -> Samples:
    """Creates and replaces groups, with scrapes in between that fill the caches. Returns what remains."""
    # The families of each stem range from one type for one name to every type for every name.
    stems = [(SUFFIXES[: random.choice((1, 5))], random.sample(KINDS, 1 + n % 5)) for n in range(STEMS)]
    groups: dict[str, Samples] = {}
    for step in range(1, 2 * GROUPS + 1):
        job, body = f"job-{random.randrange(GROUPS)}", ""
        groups[job] = {}
        for n, (suffixes, kinds) in enumerate(stems):
            name, kind = f"x{n}{random.choice(suffixes)}", random.choice(kinds)
            body += "" if kind == "untyped" else f"# TYPE {name} {kind}\n"
            # A family with 16 KiB of values is a chunk of its own; small ones share chunks.
            large = {"histogram": 500, "summary": 800}.get(kind, 2000)
            for index in range(large if step == 20 * n else random.randrange(3)):
                samples = metric(random, name, kind, {"job": job, "n": str(index)})
                body += "".join(f"{key} {value}\n" for key, value in samples.items())
                groups[job] |= samples
        status, text = request(random.choice(replicas), "PUT", f"/metrics/job/{job}", body)
        assert status == 200, f"push {step}: {status} {text}"
        assert NAN not in body or "a sample is dropped" in text, f"push {step}: {text}"
        if step % 20 == 0:
            for accept in "text/plain", PROTOBUF:
                assert len({scrape(replica, accept) for replica in replicas}) == 1, f"replicas differ in {accept}"
    return {key: value for samples in groups.values() for key, value in samples.items() if NAN not in key}


def start_scrapers(site: Site, target: str) -> dict[str, str]:
    """Returns their addresses by name."""
    addresses = {}
    for version, convert in ("2.53", False), ("3", False), ("3", True):
        for protocol in "PrometheusText0.0.4", "PrometheusProto":
            name = f"{version}-{protocol}{'-nhcb' if convert else ''}"
            # In text, a contradictory histogram keeps its type, so a conversion alone would drop it.
            keep = {"always_scrape_classic_histograms": "Text" in protocol}
            options = {"convert_classic_histograms_to_nhcb": True} | keep if convert else {}
            flags = ["--enable-feature=native-histograms"] if convert else []
            scraper = Prometheus(site, name, version, target, *flags, scrape_protocols=[protocol], **options)
            addresses[name] = scraper.address
    job = {"job_name": "gateway", "honor_labels": True, "static_configs": [{"targets": [target]}]}
    config = site.write("victoria.json", json.dumps({"scrape_configs": [job | {"scrape_interval": "2s"}]}))
    address = site.address()
    flags = [f"-httpListenAddr={address}", f"-promscrape.config={config}", "-search.latencyOffset=1ms"]
    site.start("VictoriaMetrics", DEPS / "victoria-metrics/usr/bin/victoria-metrics", *flags, "-search.disableCache")
    return addresses | {"VictoriaMetrics": address}


def check(scraper: str, expected: Samples) -> None:
    query, stored = urlencode({"query": '{__name__=~"x.*"}'}), set()
    for found in json.loads(get(scraper, f"/api/v1/query?{query}"))["data"]["result"]:
        # Scrapers differ in whether they store le="1" or le="1.0".
        labels = {label: text.removesuffix(".0") for label, text in found["metric"].items() if label != "instance"}
        name = labels.pop("__name__")
        if native := found.get("histogram", [0, None])[1]:
            stored |= {(series(f"{name}_{part}", labels), float(native[part])) for part in ("count", "sum")}
            for bound in BOUNDS:
                below = sum(float(count) for _, _, upper, count in native["buckets"] if float(upper) <= float(bound))
                stored.add((series(f"{name}_bucket", labels | {"le": bound}), below))
        else:
            stored.add((series(name, labels), float(found["value"][1])))
    assert stored, get(scraper, "/api/v1/targets")
    missing, extra = sorted(expected.items() - stored), sorted(stored - expected.items())
    assert not missing and not extra, f"{len(missing)} missing: {missing[:5]}; extra: {extra[:5]}"


def main() -> None:
    seed = int(sys.argv[1]) if sys.argv[1:] else 1
    with new_site() as site:
        replicas = site.cluster("--push.mixed-types=*")
        expected = push_all(Random(seed), replicas)
        for name, address in start_scrapers(site, replicas[0]).items():
            print(f"mixed types, seed {seed}: {name} must store {len(expected)} samples", flush=True)
            eventually(partial(check, address, expected))
            site.kill(name)


if __name__ == "__main__":
    main()
