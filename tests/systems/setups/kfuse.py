"""docs/setups/kfuse.md"""

from collections.abc import Iterator

import ingress
from gateway import BEFORE, Gateway
from replicas import eventually
from shell import has, same, sh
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


def follow(gateway: Gateway) -> Iterator[str]:
    def from_outside(path: str, arguments: str = "") -> int:
        return gateway.status_of(f"--cacert /ca.crt {arguments} https://{HOST}{path}")

    ingress.start(gateway)
    ingress.add_host(gateway, HOST)
    sh(f"quorumgate ctl certs pki --server {HOST}")
    gateway.trust("pki/ca.crt")
    gateway.kubectl("create secret tls platform-tls --cert pki/server.crt --key pki/server.key")
    gateway.install_pushgateway("kfuse")
    same(gateway.status_of(r"--data-binary $'crlf 1\r\n' kfuse-pushgateway:9091/metrics/job/crlf"), 400)
    gateway.type("Steps", HOST=HOST, TLS_SECRET="platform-tls", INGRESS_CLASS=ingress.CLASS, **PLATFORM)
    gateway.await_healthy()
    has(gateway.type("Verify"), "leader", "follower")
    eventually(lambda: same(from_outside("/metrics/job/cr", r"--data-binary $'a 1\rb 2\r'"), 400))
    same([from_outside(path) for path in ("/", "/metrics", "/api/v1/metrics")], [404] * 3)
    yield "the gateway has the bundled Pushgateway's name, and the ingress passes only group paths"

    gateway.run_jobs(f"export HOST={HOST} CURL_CA_BUNDLE=/ca.crt SSL_CERT_FILE=/ca.crt")
    gateway.kill_leader()
    prometheus = Prometheus(gateway, static_scrape("kfuse-pushgateway.kfuse.svc:9091"))
    prometheus.shows(PUSHED)
    eventually(lambda: same(from_outside("/metrics/job/some_job", "-X DELETE"), 202))
    prometheus.shows({"some_metric": [], "another_metric": [2.5]})
    yield "indented, CRLF and unterminated bodies are accepted over TLS and survive a failover; a group is deleted"

    with gateway.rollback(**PLATFORM):
        gateway.await_pushgateway()
    yield "nothing is left, and the bundled Pushgateway is back"
