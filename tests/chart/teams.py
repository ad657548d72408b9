"""Workload identity, and filtered or sharded scrapes. tests/kube and tests/monitoring run them."""

from __future__ import annotations

from registry import check
from rendering import BACKUP, Chart, Release, Values, expect, merged, yaml
from security import EXISTING_WEB_CONFIG, MONITORS, USERS, replica, secrets

IDENTITY: Values = {"workloadIdentity": {"enabled": True}}
GITHUB: Values = {
    "issuers": [{"name": "github", "issuer": "https://github.example", "audience": "gate"}],
    "principals": [{"name": "ci", "jwt": {"issuer": "github", "claims": {"/sub": "repo:shop/*"}}}],
    "rules": [{"principals": ["ci"], "verbs": ["read"]}],
}


def auth_file(release: Release) -> Values:
    file: Values = yaml.safe_load(secrets(release)["gate-pushgateway-auth"]["auth.yaml"])
    return file


@check(
    "workloadIdentity does not change who can read, or how the monitor authenticates",
    ("templates/_security.tpl", '(and (eq $login "token") (not $auth.rules))', "$identity"),
    ("templates/_identity.tpl", "ternary .users list", "ternary .users .users"),
    ("templates/_identity.tpl", 'eq . "chart-scrape"', "false"),
    ("templates/_scrape.tpl", " $security.openReads", ""),
)
def readers(chart: Chart) -> None:
    hashed: Values = {"webConfiguration": {"extra": {"basic_auth_users": {"old": "$2y$hash"}}}}
    cases: list[tuple[Values, set[str]]] = [
        ({}, {"anonymous", "chart-tools"}),
        (merged(USERS, hashed), {"user-batch", "user-old", "user-chart-tools", "user-chart-scrape"}),
        (USERS | {"auth": GITHUB}, {"ci", "chart-tools", "chart-scrape"}),
    ]
    for values, wanted in cases:
        before, release = chart.render(values | MONITORS), chart.render(values | MONITORS | IDENTITY)
        found = {name for rule in auth_file(release)["rules"] if "read" in rule["verbs"] for name in rule["principals"]}
        expect(found == wanted, f"{values}: the readers are {found}")
        rules = [rule for rule in auth_file(release)["rules"] if "chart-scrape" in str(rule["principals"])]
        expect(all(rule["verbs"] == ["read"] for rule in rules), f"{values}: the monitor has the rules {rules}")
        expect(release.one("ServiceMonitor") == before.one("ServiceMonitor"), f"{values}: the monitor changes")


@check(
    "only the replica's container gets a token for the API server, and the issuer is added to auth.issuers",
    ("templates/_kubernetes.tpl", "{path: token}", "{path: other}"),
    ("templates/credentials.yaml", 'set $entries "issuers" .', "true"),
)
def issuers(chart: Chart) -> None:
    release = chart.render({"workloadIdentity": {"enabled": True, "audience": "123"}, "auth": GITHUB} | BACKUP)
    *own, added = auth_file(release)["issuers"]
    expect(own == GITHUB["issuers"] and added["audience"] == "123", f"the issuers are {own} and {added}")
    for name, pod in release.pods():
        has_token = "'serviceAccountToken': {'path': 'token'}" in str(pod)
        expect(has_token == name.startswith("StatefulSet"), f"{name} has the volumes {pod['spec'].get('volumes')}")
        expect(not pod["spec"]["automountServiceAccountToken"], f"all containers of {name} have a token")
    mounts = {mount["name"]: mount["mountPath"] for mount in replica(release)["volumeMounts"]}
    expect(added["token_file"] == f"{mounts['api-server']}/token", f"the mounts are {mounts}")


@check(
    "with restricted egress, only the replicas reach the API server",
    ("templates/networkpolicy.yaml", '(eq . "gateway")', "true"),
    ("templates/_kubernetes.tpl", "port: 6443", "port: 80"),
)
def egress(chart: Chart) -> None:
    restricted: Values = {"networkPolicy": {"egress": True}, "rbac": {"create": False}}
    usual = [{"ports": [{"port": port, "protocol": "TCP"} for port in (443, 6443, 8443)]}]
    narrow = [{"to": [{"ipBlock": {"cidr": "192.0.2.0/28"}}]}]
    for rules in (None, narrow):
        release = chart.render(restricted | {"workloadIdentity": {"enabled": True, "apiServerEgress": rules}})
        for suffix, added in (("-gateway-egress", rules or usual), ("-tool-egress", [])):
            before, after = (one.one("NetworkPolicy", suffix)["spec"]["egress"] for one in (chart.render(restricted), release))
            expect(after == before + added, f"{suffix} allows {after}")
        expect(("apiServerEgress" in release.notes) != bool(rules), f"{rules}: the notes are {release.notes}")


@check(
    "workloadIdentity is rejected if it would have no effect, or would lock out clients with credentials",
    ("templates/_validate-security.tpl", '{{ include "pushgateway.refuseIdentity" . }}', ""),
)
def rejected(chart: Chart) -> None:
    chart.rejects(IDENTITY | {"auth": {"existingSecret": "own"}}, "your own auth file")
    chart.rejects(IDENTITY | {"extraArgs": ["--auth.config.file=/own.yml"]}, "your own auth file")
    chart.rejects({"auth": {"issuers": GITHUB["issuers"]}}, "no effect")
    monitor: Values = {"serviceMonitor": {"enabled": True, "bearerTokenFile": "/token"}}
    for values in (EXISTING_WEB_CONFIG, {"tools": {"existingSecret": "own"}}, monitor):
        chart.rejects(IDENTITY | values, "in auth.principals and auth.rules")
        expect(chart.renders(IDENTITY | values | {"auth": GITHUB}), f"{values} is rejected despite rules")
    tools = {"tools": {"existingSecret": "own", "user": "batch"}}
    expect(chart.renders(IDENTITY | USERS | tools), "the tools cannot use a user's password")


@check(
    "both kinds of monitor scrape each shard with the filter, which includes the group of the backup alerts",
    ("templates/_scrape.tpl", "$.Values.backup.enabled", "false"),
    ("templates/scrapeconfig.yaml", "quote $shard", "quote 0"),
    ("templates/servicemonitor.yaml", "toString $shard", "toString 0"),
)
def sharded(chart: Chart) -> None:
    selector = r'{job=~"a\\.b: #.*"}'
    common = {"match[]": [selector, '{job="quorumgate_backup"}'], "shards": ["3"]}
    values = BACKUP | {"serviceMonitor": {"enabled": True, "match": [selector], "shards": 3}}
    endpoints = chart.render(values).one("ServiceMonitor")["spec"]["endpoints"]
    found = [endpoint["params"] for endpoint in endpoints]
    expect(found == [common | {"shard": [shard]} for shard in "012"], f"the parameters are {found}")
    spec = chart.render(merged(values, {"serviceMonitor": {"kind": "ScrapeConfig"}})).one("ScrapeConfig")["spec"]
    shards = [target["labels"]["__param_shard"] for target in spec["staticConfigs"]]
    expect(spec["params"] == common and shards == list("012"), f"the ScrapeConfig is {spec}")
    expect(spec["relabelings"] == endpoints[0]["relabelings"][-1:], "the kinds label their shards differently")
    for key, value in (("shards", 0), ("shards", 1025), ("match", selector), ("match", ['job="a"'])):
        chart.rejects({"serviceMonitor": {key: value}}, key)
