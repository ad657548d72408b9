"""A Prometheus that scraped the community's chart, or an earlier release, scrapes this chart once."""

from __future__ import annotations

import re
from pathlib import Path

from cluster import cluster_with
from network import policy
from platforms import migration_advice, under_argo_cd
from registry import check
from rendering import (
    Chart,
    CheckFailed,
    Manifest,
    Release,
    Values,
    expect,
    helm,
    merged,
    read,
    to_release,
)

CASES = Path(__file__).with_name("cases")
MONITOR: Values = read(CASES / "monitor-not-selected.yaml")
SELECTED = ("ServiceMonitor", "ScrapeConfig", "PodMonitor", "PrometheusRule")
NAME, OLD_NAME = "app.kubernetes.io/name", "prometheus-pushgateway"


def monitors(release: Release) -> list[str]:
    return [one["kind"] for one in release.manifests if one["kind"] in SELECTED[:2]]


def beside(chart: Chart, objects: list[Manifest], values: Values, upgrade: bool) -> Release:
    """Renders an installation or an upgrade in a cluster with these objects."""
    # The SDK's `render` does not ask the cluster for its kinds, so the template gets those of the objects.
    served = "|".join(f"{one['apiVersion']}/{one['kind']}" for one in objects)
    has_kind = re.compile(r"\$?\.Capabilities\.APIVersions\.Has")
    chart = chart.changed("templates/_monitors.tpl", lambda text: has_kind.sub(f'regexMatch "^({served})$"', text))
    with cluster_with(objects) as cluster:
        action = {"is_upgrade": upgrade, "is_install": not upgrade}
        return to_release(cluster.render(chart.loaded, values, name="gate", namespace="default", **action))


@check(
    "a new release gets a ServiceMonitor, and an upgrade keeps a ScrapeConfig",
    ("templates/_monitors.tpl", 'default "ServiceMonitor"', 'default "ScrapeConfig"'),
    ("templates/_monitors.tpl", "$monitor.namespace | default", '"" | default'),
)
def kinds(chart: Chart) -> None:
    expect(monitors(chart.render(MONITOR)) == ["ServiceMonitor"], "a new release has no ServiceMonitor")
    earlier = chart.render(merged(MONITOR, {"serviceMonitor": {"kind": "ScrapeConfig"}})).of("ScrapeConfig")
    foreign = [merged(one, {"metadata": {"name": "other"}}) for one in earlier]
    for objects, kind, wanted in (
        (earlier, "", "ScrapeConfig"),
        (earlier, "ServiceMonitor", "ServiceMonitor"),
        (foreign, "", "ServiceMonitor"),
        ([], "", "ServiceMonitor"),
    ):
        found = monitors(beside(chart, objects, merged(MONITOR, {"serviceMonitor": {"kind": kind}}), upgrade=True))
        expect(found == [wanted], f"with kind {kind!r}, the upgrade has {found} instead of a {wanted}")


@check(
    "under Argo CD, the values must choose the kind of monitor if the cluster has both, and a migration the name label",
    ("templates/_monitors.tpl", '(include "pushgateway.argoCD" .)', "false"),
    ("templates/_gitops.tpl", 'include "pushgateway.nameLabelDiffers" .', "false"),
)
def undecidable(chart: Chart) -> None:
    without_crd = under_argo_cd(chart)
    argo = without_crd.changed("templates/_monitors.tpl", lambda text: text.replace('(printf "%s/ScrapeConfig" $api)', '"apps/v1"'))
    argo.rejects(MONITOR, "serviceMonitor.kind: under Argo CD")
    expect(monitors(without_crd.render(MONITOR)) == ["ServiceMonitor"], "a cluster without the CRD gets no ServiceMonitor")
    for kind in SELECTED[:2]:
        expect(monitors(argo.render(merged(MONITOR, {"serviceMonitor": {"kind": kind}}))) == [kind], f"there is no {kind}")
    case = read(CASES / "name-label.yaml") | {"networkPolicy": {"allowAll": False}}
    expect(f"Set nameOverride to {OLD_NAME}" in migration_advice(without_crd.render(case)), "a migration changes the label")


@check(
    "monitors and rules have the labels that a stack selects them by",
    ("templates/_monitors.tpl", "(.root.Values.podLabels | default dict)", ""),
    ("templates/_monitors.tpl", "mergeOverwrite", "merge"),
    ("templates/service.yaml", "(.Values.podLabels | default dict)", ""),
)
def labelled(chart: Chart) -> None:
    profile = read(chart.directory / "values-small-prod.yaml")
    case = read(CASES / "pod-labels-on-monitor.yaml") | {key: {"enabled": True} for key in ("podMonitor", "prometheusRule")}
    for values in (profile, case, merged(case, {"serviceMonitor": {"kind": "ScrapeConfig"}})):
        found = [one["metadata"]["labels"].get("release") for one in chart.render(values).manifests if one["kind"] in SELECTED]
        expect(found == ["kube-prometheus-stack"] * 3, f"{values}: their release labels are {found}")
    expect("release" in chart.render(case).client_service()["metadata"]["labels"], "the Service lacks podLabels")
    own = {"app.kubernetes.io/instance": "stack", "release": "stack"}
    labels = chart.render(merged(case, {"serviceMonitor": {"additionalLabels": own}})).one("ServiceMonitor")["metadata"]["labels"]
    expect(own.items() <= labels.items(), f"additionalLabels do not take precedence: {labels}")


@check(
    "a relabeling that keeps targets by a label of one pod causes a warning",
    ("templates/_warnings.tpl", 'hasPrefix "keep"', 'hasPrefix ""'),
    ("templates/_monitors.tpl", "|ready|phase", "|phase"),
)
def kept_by_pod(chart: Chart) -> None:
    def rule(action: str, label: str) -> Values:
        return merged(MONITOR, {"serviceMonitor": {"relabelings": [{"action": action, "sourceLabels": [label]}]}})

    expect("Delete that rule" in chart.render(rule("Keep", "__meta_kubernetes_pod_ready")).notes, "no warning")
    for values in (rule("drop", "__meta_kubernetes_pod_ready"), rule("keep", "__meta_kubernetes_pod_label_team")):
        expect("Delete that rule" not in chart.render(values).notes, f"{values} causes a warning")


@check(
    "with extra ports, the community's prometheus chart finds one target, and clients keep all ports",
    ("templates/service.yaml", 'omit $annotations "prometheus.io/probe"', "$annotations"),
)
def one_port(chart: Chart) -> None:
    release = chart.render(read(CASES / "two-ports-two-scrapes.yaml"))
    probed = [one["spec"] for one in release.of("Service") if "prometheus.io/probe" in one["metadata"].get("annotations", {})]
    targets = [(spec["selector"], port["targetPort"]) for spec in probed for port in spec["ports"]]
    clients = release.client_service()["spec"]
    expect(targets == [(clients["selector"], 9091)], f"the targets are {targets}")
    expect([port["port"] for port in clients["ports"]] == [9091, 80], f"clients have {clients['ports']}")


@check(
    "an installation stops if a policy selects the community chart's name label, which an upgrade never changes",
    ("templates/service.yaml", '{{- include "pushgateway.refuseNameLabel" . }}', ""),
    ("templates/_monitors.tpl", ".Release.IsInstall", "true"),
)
def name_label(chart: Chart) -> None:
    def label(objects: list[Manifest], values: Values, upgrade: bool = False) -> str:
        try:
            return str(beside(chart, objects, values, upgrade).one("StatefulSet")["spec"]["selector"]["matchLabels"][NAME])
        except helm.HelmError as error:
            if f"Set nameOverride to {OLD_NAME}" not in str(error):
                raise CheckFailed(str(error)) from error
            return "rejected"

    case = read(CASES / "name-label.yaml") | {"networkPolicy": {"allowAll": False}}
    expect("reinstall with nameOverride" in chart.render(case).notes, "the notes have no warning")
    own = [policy({"matchLabels": {NAME: OLD_NAME}}, "Ingress")]
    found = [label(own, case), label(own, case | {"nameOverride": OLD_NAME}), label(own, case, upgrade=True)]
    found.append(label([policy({}, "Ingress")], case))
    expect(found == ["rejected", OLD_NAME, "pushgateway", "pushgateway"], f"the labels are {found}")


@check(
    "a headless Service is scraped at the pods' port",
    ("templates/_addresses.tpl", '"None"', '"none"'),
)
def headless(chart: Chart) -> None:
    proxy = {"name": "proxy", "image": "proxy", "ports": [{"name": "login", "containerPort": 4180}]}
    for kind, target, port in (("ServiceMonitor", 9091, 9091), ("ServiceMonitor", "login", 4180), ("ScrapeConfig", "metrics", 9091)):
        service = {"clusterIP": "None", "port": 80, "targetPort": target}
        values = {"service": service, "extraContainers": [proxy], "serviceMonitor": {"enabled": True, "kind": kind}}
        found = str(chart.render(values).one(kind))
        expect(f".default.svc:{port}'" in found, f"{service}: the {kind} is {found}")
