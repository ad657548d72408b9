"""Values that a released chart rendered still render, and can upgrade what it installed."""

from __future__ import annotations

import json
import re
import subprocess
import tempfile
import textwrap
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import helm3
from cluster import cluster_with
from manual import helm_commands, values_of
from registry import check
from rendering import (
    CHART,
    Chart,
    CheckFailed,
    Release,
    Values,
    expect,
    helm,
    read,
    to_release,
    yaml,
)

ROOT = CHART.parents[1]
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
# Allowed failures and their reasons, by error prefix.
EXCEPTIONS: dict[str, str] = {}


def releases() -> Iterator[tuple[str, Chart]]:
    """The version and chart of each release. The chart is inside a copy of the release's tree."""
    for line in (ROOT / "tests/compat/releases.txt").read_text(encoding="utf-8").splitlines():
        if words := line.partition("#")[0].split():
            version, commit = words
            command = ["git", "archive", commit, "README.md", "deploy", "docs", "helm", "tests/chart"]
            archive = subprocess.run(command, cwd=ROOT, capture_output=True, check=False)
            expect(archive.returncode == 0, f"cannot read {commit}; is this a shallow clone? {archive.stderr.decode()}")
            with tempfile.TemporaryDirectory() as directory:
                subprocess.run(["tar", "-xC", directory], input=archive.stdout, check=True)
                yield version, Chart(Path(directory, "helm/pushgateway"))


def candidates(old: Chart) -> Iterator[tuple[str, Values]]:
    """The values in a release's files and documentation, and in released.yaml, each with its source."""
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


@cache
def by_argo_cd(chart: Chart, values_json: str) -> Release:
    command = [helm3.binary(), "template", "gate", str(chart.directory), "--namespace=default", "--kube-version=1.34.0"]
    command += [f"--api-versions={','.join(KINDS)}", "--values=-"]
    done = subprocess.run(command, input=values_json, capture_output=True, text=True, check=False)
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
    """All objects but hooks. The releases disagree about the kind of monitor, so either counts."""
    return {
        f"{one['kind'].replace('ScrapeConfig', 'ServiceMonitor')} {one['metadata']['name']}"
        for one in release.manifests
        if "helm.sh/hook" not in (one["metadata"].get("annotations") or {})
    }


def failures(chart: Chart, values: Values, installed: Release) -> Iterator[tuple[str, str]]:
    """Each tool that cannot upgrade the installed release with the same values, and why."""
    for tool in ("Helm", "Argo CD"):
        try:
            release = by_helm(chart, values, installed) if tool == "Helm" else by_argo_cd(chart, json.dumps(values))
            lost = objects(installed) - objects(release)
            expect(not lost, f"deletes the {', '.join(sorted(lost))}")
            found = immutable(release)
            changed = [key for key, value in immutable(installed).items() if (key, value) not in found.items()]
            expect(not changed, f"changes the {', '.join(changed)}")
        except (helm.HelmError, CheckFailed) as error:
            yield tool, " ".join(str(error).split())


@check("the values of every release render with Helm and under Argo CD, and keep their objects and immutable fields")
def released_values(chart: Chart) -> None:
    found: dict[str, str] = {}
    unused = set(read(Path(__file__).with_suffix(".yaml")))
    for version, old in releases():
        seen: list[Values] = []
        for source, values in candidates(old):
            if not old.renders(values):
                continue
            unused.discard(source)
            if values not in seen:
                seen.append(values)
                found |= {f"{version} {source} ({tool})": why for tool, why in failures(chart, values, old.render(values))}
        expect(len(seen) > 30, f"only {len(seen)} sets of values render with {version}")
    errors = [f"{case}: {why}" for case, why in found.items() if case not in EXCEPTIONS]
    errors += [f"{case}: the exception is not needed" for case in EXCEPTIONS if case not in found]
    errors += [f"{source}: no release renders this entry of released.yaml" for source in sorted(unused)]
    expect(not errors, "\n     ".join(errors))
