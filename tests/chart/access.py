"""How pushes come in, and how they are scraped."""

from __future__ import annotations

from registry import check
from rendering import Chart, examples, expect, merged

PORT_KEYS = ("name", "containerPort")


@check(
    "Prometheus gets what was pushed once: from the Service, with the labels that were pushed",
    ("templates/podmonitor.yaml", "/-/metrics", "/metrics"),
    ("templates/scrapeconfig.yaml", "honorLabels: {{ $monitor.honorLabels }}", ""),
    ("templates/scrapeconfig.yaml", "{{ $service }}.{{ $namespace }}", "{{ $service }}-headless.{{ $namespace }}"),
    ("templates/statefulset.yaml", "with .Values.podAnnotations", 'with dict "prometheus.io/scrape" "true"'),
)
def scraped_once(chart: Chart) -> None:
    for name, values in examples(chart):
        release = chart.render(values)
        expect(not release.of("ServiceMonitor"), f"{name}: a ServiceMonitor scrapes every replica")
        expect("prometheus.io/scrape" not in release.text, f"{name}: an annotation has every replica scraped")
        for monitor in release.of("PodMonitor"):
            paths = [endpoint["path"] for endpoint in monitor["spec"]["podMetricsEndpoints"]]
            expect(paths == ["/-/metrics"], f"{name}: the PodMonitor scrapes {paths}")
    config = chart.render({"serviceMonitor": {"enabled": True}}).one("ScrapeConfig")["spec"]
    targets = [target for static in config["staticConfigs"] for target in static["targets"]]
    expect(targets == ["gate-pushgateway.default.svc:9091"], f"the targets are {targets}")
    expect(config.get("honorLabels") is True, "the labels of pushed series are lost")


@check(
    "the Service is what the community's prometheus chart looks for, and no other one is",
    ("values.yaml", "prometheus.io/probe: pushgateway", "prometheus.io/probe: other"),
)
def annotated(chart: Chart) -> None:
    release = chart.render({"serviceAnnotations": {"more": "yes"}})
    probed = [
        service["metadata"]["name"]
        for service in release.of("Service")
        if service["metadata"].get("annotations", {}).get("prometheus.io/probe") == "pushgateway"
    ]
    expect(probed == ["gate-pushgateway"], f"annotated: {probed}")


@check(
    "liveness and start ask for the process, readiness for the cluster, and each as the values say",
    ("values.yaml", "path: /-/healthy", "path: /-/ready"),
    ("templates/_replica.tpl", 'omit . "httpGet"', "."),
    ("templates/_warnings.tpl", 'hasSuffix "/-/ready"', 'hasSuffix "/ready/"'),
)
def probes(chart: Chart) -> None:
    def asked(values: dict[str, object]) -> dict[str, str]:
        containers = chart.render(values).one("StatefulSet")["spec"]["template"]["spec"]["containers"]
        handlers = ("httpGet", "tcpSocket", "exec", "grpc")
        return {
            probe: " ".join(str(how.get("path", kind)) for kind, how in container[probe].items() if kind in handlers)
            for container in containers
            for probe in ("startupProbe", "livenessProbe", "readinessProbe")
        }

    usual = {"startupProbe": "/-/healthy", "livenessProbe": "/-/healthy", "readinessProbe": "/-/ready"}
    expect(asked({}) == usual, f"by default: {asked({})}")
    found = asked({"liveness": {"probe": {"tcpSocket": {"port": 9091}}}})
    wanted = {**usual, "startupProbe": "tcpSocket", "livenessProbe": "tcpSocket"}
    expect(found == wanted, f"with another question: {found}")
    warned = chart.render({"liveness": {"probe": {"httpGet": {"path": "/-/ready"}}}}).notes
    expect("liveness.probe asks /-/ready" in warned, "it does not warn of killing who waits for others")


@check(
    "a port that is named, as the community's chart names it, is one of the pod",
    ("templates/statefulset.yaml", 'include "pushgateway.portName" .', '"http"'),
    ("templates/podmonitor.yaml", 'include "pushgateway.portName" .', '"http"'),
    ("templates/_refuse.tpl", "not (has $target $names)", "false"),
)
def named_ports(chart: Chart) -> None:
    for name, values in examples(chart):
        release = chart.render(merged(values, {"podMonitor": {"enabled": True}}))
        containers = release.one("StatefulSet")["spec"]["template"]["spec"]["containers"]
        ports = {port.get(key) for container in containers for port in container["ports"] for key in PORT_KEYS}
        used = {port["targetPort"] for port in release.client_service()["spec"]["ports"]}
        used |= {endpoint["port"] for endpoint in release.one("PodMonitor")["spec"]["podMetricsEndpoints"]}
        expect(used <= ports, f"{name}: of {used} only {used & ports} are there")
    chart.render({"service": {"targetPort": "metrics"}})
    chart.refuses({"service": {"targetPort": "login"}}, 'no container has a port that is called "login"')
