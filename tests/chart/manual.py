"""The chart's README matches the chart."""

from __future__ import annotations

import re
import shlex
from functools import reduce
from itertools import pairwise

from community import has
from registry import check
from rendering import BACKUP, Chart, Values, expect, merged, nested, read, yaml


@check(
    "every key in the README's table exists in values.yaml",
    ("README.md", "`podMonitor.enabled`", "`podMonitors.enabled`"),
)
def keys(chart: Chart) -> None:
    known = read(chart.folder / "values.yaml")
    table = text(chart).partition("| key | default |")[2].partition("\n\n")[0]
    named = [key for cell in re.findall(r"(?m)^\| (`.*?) \|", table) for key in re.findall(r"`(.*?)`", cell)]
    unknown = [key for key in named if not has(known, key.split("."))]
    expect(len(named) > 10 and not unknown, f"of {len(named)} keys these are unknown: {unknown}")


@check(
    "the README's install and upgrade commands render, and use the image that it builds",
    ("README.md", "--set replicaCount=1 --set restore.e", "--set replicaCount=3 --set restore.e"),
    ("README.md", "--set backup.existingClaim", "--set backup.claim"),
    ("Chart.yaml", "appVersion: 0.2.0", "appVersion: 0.3.0"),
)
def commands(chart: Chart) -> None:
    lines = re.findall(r"(?m)^ *(helm (?:install|upgrade) pushgateway .*)$", text(chart).replace("\\\n", ""))
    expect(len(lines) > 5, f"only {lines}")
    for line in lines:
        words = shlex.split(line)
        settings = [word.partition("=") for option, word in pairwise(words) if option == "--set"]
        values: Values = reduce(merged, (nested(key, yaml.safe_load(value)) for key, _, value in settings), {})
        expect(chart.renders(values), f"does not render: {line}")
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


def text(chart: Chart) -> str:
    return (chart.folder / "README.md").read_text(encoding="utf-8")
