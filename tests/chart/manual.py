"""The chart's README, and the manual's Helm commands, match the chart."""

from __future__ import annotations

import re
import shlex
from itertools import chain, pairwise
from typing import Any

from community import has
from registry import check
from rendering import BACKUP, CHART, Chart, Values, expect, merged, read, yaml

DOCS = CHART.parents[1] / "docs"


@check(
    "every key in the README's table exists in values.yaml",
    ("README.md", "`podMonitor.enabled`", "`podMonitors.enabled`"),
)
def keys(chart: Chart) -> None:
    known = read(chart.directory / "values.yaml")
    table = text(chart).partition("| key | default |")[2].partition("\n\n")[0]
    named = [key for cell in re.findall(r"(?m)^\| (`.*?) \|", table) for key in re.findall(r"`(.*?)`", cell)]
    unknown = [key for key in named if not has(known, key.split("."))]
    expect(len(named) > 10 and not unknown, f"of {len(named)} keys these are unknown: {unknown}")


@check(
    "the install and upgrade commands of the README and the manual render, and use the image that the README builds",
    ("values.yaml", "replaceCluster:", "replace:"),
    ("README.md", "--set replicaCount=1 --set restore.e", "--set replicaCount=3 --set restore.e"),
    ("README.md", "--set backup.existingClaim", "--set backup.claim"),
    ("Chart.yaml", "appVersion: ", "appVersion: 1"),
)
def commands(chart: Chart) -> None:
    pages = {str(page.relative_to(DOCS)): page.read_text(encoding="utf-8") for page in DOCS.rglob("*.md")}
    found = {name: helm_commands(page) for name, page in {**pages, "chart": text(chart)}.items()}
    expect(len(found["chart"]) > 5 and len(found["migration.md"]) > 1, f"only {found}")
    for line in chain(*found.values()):
        expect(chart.renders(values_of(chart, line)), f"does not render: {line}")
    image = chart.render().one("StatefulSet")["spec"]["template"]["spec"]["containers"][0]["image"]
    expect(f"docker build -t {image} ." in text(chart), f"the README does not build {image}")


@check(
    "the README's selector and claim names match the replicas' claims",
    ("README.md", "component=gateway", "component=gate"),
    ("README.md", "storage-volume-pushgateway-$n", "data-pushgateway-$n"),
    ("README.md", "name: pushgateway-backup", "name: backup"),
)
def claims(chart: Chart) -> None:
    replicas = chart.render(BACKUP, name="pushgateway").one("StatefulSet")
    template = replicas["spec"]["volumeClaimTemplates"][0]["metadata"]
    selectors = set(re.findall(r"delete pvc --selector (\S+)", text(chart)))
    labels = {f"{key}={value}" for key, value in template["labels"].items()}
    for selector in selectors:
        expect(set(selector.split(",")) <= labels, f"{selector} is not among {labels}")
    name = f"{template['name']}-{replicas['metadata']['name']}"
    expect(selectors and f"patch pvc {name}-$n" in text(chart), f"the README does not mention {name}")
    own = yaml.safe_load(re.findall(r"(?s)```yaml\n(.*?)```", text(chart))[0])["metadata"]["name"]
    expect(f"--set backup.existingClaim={own}" in text(chart), f"nothing is saved to {own}")


@check(
    "the README's installation, with monitors and dashboards, needs no more than the role `admin` in its namespace",
    ("README.md", "podAntiAffinity=hard", "markDeadPods.enabled=true"),
    ("README.md", ",dashboards.namespace=", ""),
)
def namespace_admin(chart: Chart) -> None:
    release = chart.render(values_of(chart, helm_commands(text(chart))[0]))
    for kind, suffix in ("ServiceMonitor", ""), ("PodMonitor", ""), ("PrometheusRule", ""), ("ConfigMap", "-dashboards"):
        release.one(kind, suffix)
    namespaces = {one["metadata"].get("namespace") for one in release.manifests}
    expect(namespaces == {"default"}, f"it writes to {namespaces}")
    granted = {(rule["resources"][0], verb) for role in release.of("Role") for rule in role["rules"] for verb in rule["verbs"]}
    held = {("secrets", "get"), ("secrets", "patch"), ("pods/eviction", "create"), ("pods/status", "get")}
    expect(granted <= held, f"it grants {granted - held}")


@check(
    "the README's command for scaling takes the replica count back from kubectl",
    ("README.md", "=5 --server-side=true", "=5"),
)
def scales(chart: Chart) -> None:
    (command,) = [line for line in helm_commands(text(chart)) if "replicaCount=5" in line]
    # Helm rejects the second option alone if Helm 3 installed the release.
    expect("--server-side=true --force-conflicts" in command, f"Helm 4 would fail after its hook: {command}")


def helm_commands(page: str) -> list[str]:
    """The commands on a page that install, upgrade or render this chart."""
    return re.findall(r"(?m)^ *(helm (?:install|upgrade|template) .*? helm/pushgateway\b.*)$", page.replace("\\\n", ""))


def values_of(chart: Chart, command: str) -> Values:
    """The values that a command sets. A shell variable stands for a name, and the reader's own file is empty."""
    values: Values = {}
    for option, word in pairwise(shlex.split(re.sub(r"\$[A-Z_]+", "example", command.replace("$BUCKET", ":s3:example")))):
        if option in ("-f", "--values") and word.startswith("helm/pushgateway/"):
            values = merged(values, read(chart.directory / word.removeprefix("helm/pushgateway/")))
        elif option == "--set":
            for key, value in re.findall(r"([^=,]+)=({.*?}|[^,]*)", word):
                path = re.findall(r"[^.\[\]]+", key)
                known = path[:1] if path[0] == "resources" else path[:2]  # Empty by default.
                expect(has(read(chart.directory / "values.yaml"), known), f"values.yaml lacks {key}: {command}")
                values = assigned(values, path, yaml.safe_load(value.replace("{", "[").replace("}", "]")))
    return values


def assigned(tree: Any, path: list[str], value: Any) -> Any:
    """A copy of the tree with the value at this path, in which 0 is the first item of a list."""
    if not path:
        return value
    if path[0] == "0":
        return [assigned(tree[0] if tree else None, path[1:], value)]
    return {**(tree or {}), path[0]: assigned((tree or {}).get(path[0]), path[1:], value)}


def text(chart: Chart) -> str:
    return (chart.directory / "README.md").read_text(encoding="utf-8")
