"""docs/setups/kfuse.md"""

from collections.abc import Iterator

import ingress
from place import BEFORE, Place
from replicas import eventually
from shell import same, sh
from watching import Prometheus, static_scrape

HOST = "platform.test"
PLATFORM = {"PLATFORM_CHART": str(BEFORE), "PLATFORM_VERSION": "1.0.0"}
PUSHED: dict[str, list[float]] = {
    'some_metric{job="some_job"}': [3.14],
    '{__name__=~"indented_total|another_metric",job="some_job",instance="some_instance"}': [2.5, 42],
    "crlf": [1],
    "unended": [2],
    'slashed{job="a/b"}': [3],
}


def follow(place: Place) -> Iterator[str]:
    def from_outside(path: str, arguments: str = "") -> int:
        return place.status_of(f"--cacert /ca.crt {arguments} https://{HOST}{path}")

    ingress.start(place)
    ingress.lead_here(place, HOST)
    sh(f"quorumgate ctl certs pki --server {HOST}")
    place.trust("pki/ca.crt")
    place.kubectl("create secret tls platform-tls --cert pki/server.crt --key pki/server.key")
    place.install_original("kfuse")
    same(place.status_of(r"--data-binary $'crlf 1\r\n' kfuse-pushgateway:9091/metrics/job/crlf"), 400)
    place.type("What you type", HOST=HOST, TLS_SECRET="platform-tls", INGRESS_CLASS=ingress.CLASS, **PLATFORM)
    place.await_whole()
    eventually(lambda: same(from_outside("/metrics/job/cr", r"--data-binary $'a 1\rb 2\r'"), 400))
    same([from_outside(path) for path in ("/", "/metrics", "/api/v1/metrics")], [404] * 3)
    yield "it has the bundled one's name, and the ingress passes the paths of groups only"

    place.run_jobs(f"export HOST={HOST} CURL_CA_BUNDLE=/ca.crt SSL_CERT_FILE=/ca.crt")
    place.kill_leader()
    prometheus = Prometheus(place, static_scrape("kfuse-pushgateway.kfuse.svc:9091"))
    prometheus.shows(PUSHED)
    eventually(lambda: same(from_outside("/metrics/job/some_job", "-X DELETE"), 202))
    prometheus.shows({"some_metric": [], "another_metric": [2.5]})
    yield "indented, CRLF and unended bodies come in by TLS and outlive the leader; a group is deleted"

    with place.way_back(**PLATFORM):
        place.original_serves()
    yield "nothing is left, and the bundled one is back"
