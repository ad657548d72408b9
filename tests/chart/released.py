"""Values that the last release's chart rendered still render, and can upgrade what it installed."""

from __future__ import annotations

import json
import re
import subprocess
import textwrap
from collections.abc import Iterator
from pathlib import Path

import helm3
import last_release
from cluster import cluster_with
from manual import helm_commands, values_of
from registry import check
from rendering import (
    Chart,
    CheckFailed,
    Release,
    Values,
    expect,
    helm,
    merged,
    read,
    to_release,
    yaml,
)

FILES = ("helm/pushgateway/values*.yaml", "helm/pushgateway/ci/*.yaml", "deploy/*/values*.yaml", "tests/chart/cases/*.yaml")
# Examples of alerts assume these.
MONITORS: Values = {"serviceMonitor": {"enabled": True}, "podMonitor": {"enabled": True}}
# Argo CD passes the cluster's kinds to `helm template`.
KINDS = (
    "apps/v1/StatefulSet",
    "networking.k8s.io/v1/NetworkPolicy",
    "monitoring.coreos.com/v1/ServiceMonitor",
    "monitoring.coreos.com/v1alpha1/ScrapeConfig",
)
# The fields of `spec` that an upgrade cannot change, by kind.
IMMUTABLE = {
    "StatefulSet": ("selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates"),
    "Service": ("selector", "clusterIP"),
}


def candidates(old: Chart) -> Iterator[tuple[str, Values]]:
    """The values in the release's files and documentation, and in released.yaml, each with its source."""
    tree = old.directory.parents[1]
    for pattern in FILES:
        for file in sorted(tree.glob(pattern)):
            yield str(file.relative_to(tree)), read(file) or {}
    keys = json.loads((old.directory / "values.schema.json").read_text(encoding="utf-8"))["properties"].keys()
    for page in sorted(tree.rglob("*.md")):
        text = page.read_text(encoding="utf-8")
        for number, command in enumerate(helm_commands(text), 1):
            yield f"{page.relative_to(tree)} command {number}", values_of(old, command)
        for number, block in enumerate(re.findall(r"(?s)```yaml\n(.*?)```", text), 1):
            for values in yaml.safe_load_all(textwrap.dedent(block)):
                if isinstance(values, dict) and values.keys() & keys:
                    yield f"{page.relative_to(tree)} block {number}", MONITORS | values if "prometheusRule" in values else values
    yield from read(Path(__file__).with_suffix(".yaml")).items()


def by_helm(chart: Chart, values: Values, installed: Release) -> Release:
    """Renders an upgrade, in a cluster that has the objects of the installed release."""
    with cluster_with([one for one in installed.manifests if "namespace" in one["metadata"]]) as cluster:
        return to_release(cluster.render(chart.loaded, values, name="gate", namespace="default", is_upgrade=True))


def by_argo_cd(chart: Chart, values: Values, installed: Release) -> Release:
    """Renders with serviceMonitor.kind, which the release's README requires under Argo CD."""
    values = merged(values, {"serviceMonitor": {"kind": "ScrapeConfig" if installed.of("ScrapeConfig") else "ServiceMonitor"}})
    command = [helm3.binary(), "template", "gate", str(chart.directory), "--namespace=default", "--kube-version=1.34.0"]
    command += [f"--api-versions={','.join(KINDS)}", "--values=-"]
    done = subprocess.run(command, input=json.dumps(values), capture_output=True, text=True, check=False)
    expect(done.returncode == 0, done.stderr)
    return Release(done.stdout, "")


def untyped(value: object) -> object:
    """The API server ignores `apiVersion` and `kind` in a claim template."""
    return [item | {"apiVersion": "", "kind": ""} for item in value] if isinstance(value, list) else value


def immutable(release: Release) -> dict[str, object]:
    return {
        f"{field} of {kind} {one['metadata'].get('namespace')}/{one['metadata']['name']}": untyped(one["spec"].get(field))
        for kind, fields in IMMUTABLE.items()
        for one in release.of(kind)
        for field in fields
    }


def objects(release: Release) -> set[str]:
    """All objects but hooks."""
    return {
        f"{one['kind']} {one['metadata']['name']}"
        for one in release.manifests
        if "helm.sh/hook" not in (one["metadata"].get("annotations") or {})
    }


def failures(chart: Chart, reused: Chart, values: Values, installed: Release) -> Iterator[str]:
    """Each tool that cannot upgrade the installed release with the same values, and why."""
    for tool, render, new in ("Helm", by_helm, chart), ("--reuse-values", by_helm, reused), ("Argo CD", by_argo_cd, chart):
        try:
            release = render(new, values, installed)
            lost = objects(installed) - objects(release)
            expect(not lost, f"deletes the {', '.join(sorted(lost))}")
            found = immutable(release)
            changed = [key for key, value in immutable(installed).items() if (key, value) not in found.items()]
            expect(not changed, f"changes the {', '.join(changed)}")
        except (helm.HelmError, CheckFailed) as error:
            yield f"({tool}): {' '.join(str(error).split())}"


@check("the values of the last release render with Helm and under Argo CD, and keep their objects and immutable fields")
def released_values(chart: Chart) -> None:
    errors: list[str] = []
    seen: list[Values] = []
    unused = set(read(Path(__file__).with_suffix(".yaml")))
    with last_release.source() as tree:
        old = Chart(tree / "helm/pushgateway")
        # With --reuse-values, Helm uses the old chart's defaults.
        reused = chart.changed("values.yaml", lambda _: yaml.safe_dump(read(old.directory / "values.yaml")))
        for source, values in candidates(old):
            if not old.renders(values):
                continue
            unused.discard(source)
            if values not in seen:
                seen.append(values)
                errors += [f"{source} {why}" for why in failures(chart, reused, values, old.render(values))]
    expect(len(seen) > 30, f"only {len(seen)} sets of values render with {last_release.VERSION}")
    errors += [f"{source}: the release does not render this entry of released.yaml" for source in sorted(unused)]
    expect(not errors, "\n     ".join(errors))
