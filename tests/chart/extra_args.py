"""Probes, tools and monitors follow the flags in extraArgs, or the values are rejected."""

from __future__ import annotations

from cluster import cluster_with
from migration import CASES
from registry import check
from rendering import BACKUP, Chart, Release, Values, expect, merged, read
from tools import endpoints, tools

LOGIN = {"name": "login", "image": "login", "ports": [{"containerPort": 9091}]}


def probes(release: Release) -> set[str]:
    """The port and path of each probe."""
    container = release.one("StatefulSet")["spec"]["template"]["spec"]["containers"][0]
    return {"{port}{path}".format(**probe["httpGet"]) for key, probe in container.items() if key.endswith("Probe")}


def tool_endpoint(release: Release) -> str:
    """The port and prefix at which the Helm test reaches the last replica."""
    return endpoints(tools(release)["Pod"])[-1].rpartition(":")[2]


@check(
    "probes, tools and scrapes follow the route prefix, however it is set",
    ("templates/_addresses.tpl", '"web.external-url"', '"web.url"'),
)
def prefixes(chart: Chart) -> None:
    cases = [
        (["--web.route-prefix=/push"], "/push"),
        (["--web.enable-admin-api", "--web.route-prefix", "push/", "--log.level", "debug"], "/push"),
        (["--web.route-prefix=$(PREFIX)"], "/a/b"),
        (["--web.external-url", "https://example.com:8443/push/?a=/b"], "/push"),
        (["--web.external-url=https://example.com"], ""),
        (["--web.external-url=https://example.com/push", "--web.route-prefix=/"], ""),
    ]
    for arguments, prefix in cases:
        variables = [{"name": "PREFIX", "value": "/a/b"}]
        release = chart.render({"extraArgs": arguments, "extraVars": variables})
        found = probes(release) | {tool_endpoint(release)}
        expect(found == {f"9091{prefix}{path}" for path in ("", "/-/healthy", "/-/ready")}, f"{arguments}: {found}")
        expect(f"metrics_path: {prefix}/metrics\n" in release.notes, f"{arguments}: {release.notes}")
    values = read(CASES / "prefix-without-probes.yaml")
    found = probes(chart.render(values))
    expect(found == {"9091/push/-/healthy"}, f"the startup probe requests {found}")
    by_hand = {"liveness": {"probe": {"httpGet": {"path": "/push/-/healthy"}}}}
    expect(probes(chart.render(merged(values, by_hand))) == found, "a probe gets the prefix twice")
    moved = {"extraArgs": ["--web.route-prefix=/push", "--web.telemetry-path=/all"]}
    expect("metrics_path: /push/all\n" in chart.render(moved).notes, "scrapes ignore --web.telemetry-path")
    relabelings = [{"targetLabel": "a", "replacement": '{{ include "prometheus-pushgateway.fullname" . }}'}]
    for kind in ("ServiceMonitor", "ScrapeConfig"):
        monitor = {"enabled": True, "kind": kind, "relabelings": relabelings, "metricRelabelings": relabelings}
        text = str(chart.render({**moved, "serviceMonitor": monitor}).one(kind))
        expect("'/push/all'" in text and "'replacement': 'gate-pushgateway'" in text, f"the {kind} is {text}")
    expect("cannot expand" in chart.render({"extraArgs": ["--web.route-prefix=$(X)"]}).notes, "$(X) causes no warning")


@check(
    "probes, tools and monitors follow the listen port, and a Service never bypasses a proxy",
    ("templates/statefulset.yaml", 'containerPort: {{ include "pushgateway.port" . }}', "containerPort: 9091"),
)
def ports(chart: Chart) -> None:
    release = chart.render(merged(read(CASES / "other-listen-port.yaml"), BACKUP))
    container = release.one("StatefulSet")["spec"]["template"]["spec"]["containers"][0]
    expect(container["ports"][0]["containerPort"] == 8080, f"the ports are {container['ports']}")
    for owner, pod in release.pods():
        expect(":9091" not in str(pod), f"{owner} uses port 9091")
    expect("9091" not in str(release.of("Service")), "a Service has port 9091")
    allowed = merged(read(CASES / "other-listen-port.yaml"), {"networkPolicy": {"allowAll": True}})
    expect("bypass" not in chart.render(allowed).notes, "the listen port counts as a sidecar's")
    flag = "--web.listen-address"
    proxied: Values = {"extraArgs": [f"{flag}=:8080"], "extraContainers": [LOGIN]}
    cases: list[tuple[Values, str, str]] = [
        ({"extraArgs": [flag, "[::]:8080"], "service": {"targetPort": "metrics"}}, "8080", "8080"),
        ({"extraArgs": [f"{flag}=:8080", f"{flag}=$(POD_IP):9091"]}, "9091", "9091"),
        (proxied, "8080", "8080"),
        ({**proxied, "extraArgs": [f"{flag}=127.0.0.1:8080"]}, "internal", "9093"),
        ({**proxied, "extraArgs": [f"{flag}=localhost:8080", f"{flag}=:8081"]}, "8081", "8081"),
    ]
    for values, probed, used in cases:
        release = chart.render(values)
        found = probes(release) | {tool_endpoint(release)}
        expect(found == {f"{probed}/-/healthy", f"{probed}/-/ready", used}, f"{values}: {found}")
    expect("8080" not in str(chart.render(proxied).of("NetworkPolicy")), "the policy opens the port behind the proxy")
    named = chart.render({**proxied, "service": {"targetPort": "metrics"}})
    for kind in ("Service", "NetworkPolicy"):
        expect(named.of(kind) == chart.render(proxied).of(kind), f"with a named port, the {kind} bypasses the proxy")
    hidden: Values = {**proxied, **BACKUP, "extraArgs": [f"{flag}=[::1]:8080"]}
    saved_from = endpoints(tools(chart.render(hidden))["CronJob"])
    expect(all(url.endswith(":9091") for url in saved_from), f"backups do not use the proxy: {saved_from}")
    chart.rejects({**hidden, "extraArgs": [f"{flag}=[::1]:9091"]}, f"Add a second {flag}")
    expect("Set service.targetPort to 8080" in chart.render({"extraArgs": [f"{flag}=:8080"]}).notes, "no warning")
    chart.rejects({"extraArgs": [f"{flag}=:9092"], "service": {"targetPort": 9092}}, "Set peerPort to a free one")
    chart.rejects({"extraArgs": ["--cluster.listen-address", ":7000"]}, "set peerPort to 7000")
    internal = chart.render({"extraArgs": ["--web.config.file=/a", "--web.internal-listen-address=:7001"]})
    expect("9093" not in str(internal.one("StatefulSet")), "probes ignore --web.internal-listen-address")


@check(
    "with a web or authorization file in extraArgs, only scaling runs a hook without credentials, and jobs cause a warning",
    ("templates/_security.tpl", "(not (.Values.tools).anonymous)", "true"),
)
def own_files(chart: Chart) -> None:
    for arguments in (["--web.config.file=/a"], ["--web.config.file", "/a"], ["--auth.config.file=/a"]):
        values: Values = {"extraArgs": arguments}
        expect(not chart.render(values).of("Job"), f"{arguments}: a hook would get 401")
        jobs = {**values, **BACKUP}
        expect(chart.renders(jobs), f"{arguments}: backups are rejected, although the file may have no users")
        expect("Backups and the clean-up have no credentials" in chart.render(jobs).notes, f"{arguments}: no warning")
    own: Values = {"extraArgs": ["--web.config.file=/a"], **BACKUP}
    expect("QUORUMGATE_TOKEN_FILE" in chart.render({**own, "tools": {"existingSecret": "a"}}).text, "tools lack the token")
    expect(bool(chart.render({**own, "tools": {"anonymous": True}}).of("Job")), "tools.anonymous has no effect")
    expect(bool(chart.render({"extraArgs": ["--web.config.file="]}).of("Job")), "an empty flag counts as a file")
    chart.rejects({**own, "webConfiguration": {"basicAuthUsers": {"a": "b"}}}, "these users would have no effect")
    rules = {"rules": [{"principals": ["anonymous"], "verbs": ["read"]}]}
    chart.rejects({"extraArgs": ["--auth.config.file=/a"], "auth": rules}, "these rules would have no effect")
    https = {"liveness": {"probe": {"httpGet": {"scheme": "HTTPS"}}}, "tools": {"anonymous": True}}
    expect("Set webTLS.enabled" in chart.render({**own, **https}).notes, "no warning that hooks use HTTP")
    with cluster_with(chart.render(own).of("StatefulSet")) as cluster:
        hooks = [len(chart.render({**own, "replicaCount": count}, cluster=cluster).of("Job")) for count in (1, 3, 5)]
    expect(hooks == [1, 0, 1], f"an upgrade from 3 to 1, 3 and 5 replicas has {hooks} hooks")
