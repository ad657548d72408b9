"""Static checks of the configuration, since the tests run neither Grafana nor a collector."""

import json
import re
import sys
from itertools import product
from pathlib import Path
from typing import Any

from grafana_foundation_sdk.models import units
from replicas import ROOT, Site, conda_tool, run
from shipped import ALERTS, COMPOSE, DASHBOARDS, read

PANEL_TYPES = {"stat", "timeseries", "state-timeline", "table", "heatmap"}
UNITS = {unit for name, unit in vars(units).items() if name[0].isupper()}


def up_to_date(site: Site) -> None:
    """the dashboards are what `make dashboards` writes"""
    directory = site.directory / "dashboards"
    directory.mkdir()
    run(sys.executable, "-B", ROOT / "scripts/dashboards", directory)
    assert {file.name: json.loads(file.read_bytes()) for file in directory.iterdir()} == DASHBOARDS, "run `make dashboards`"


def unit_of(panel: dict[str, Any]) -> object:
    match panel["type"]:
        case "heatmap":
            return panel["options"]["yAxis"]["unit"]
        case "table":
            return panel["fieldConfig"]["overrides"][0]["properties"][0]["value"]
        case _:
            return panel["fieldConfig"]["defaults"]["unit"]


def panels(_: Site) -> None:
    """panels are of current types, fill the grid, have units that Grafana knows, and use the chosen data source"""
    for name, dashboard in DASHBOARDS.items():
        variable = dashboard["templating"]["list"][0]
        assert (variable["type"], variable["query"]) == ("datasource", "prometheus"), variable
        cells: list[tuple[int, int]] = []
        for panel in dashboard["panels"]:
            at, title = panel["gridPos"], panel["title"]
            cells += product(range(at["x"], at["x"] + at["w"]), range(at["y"], at["y"] + at["h"]))
            if panel["type"] != "row":
                assert panel["type"] in PANEL_TYPES, f"{title} is a {panel['type']}"
                assert unit_of(panel) in UNITS, f"{title} has the unit {unit_of(panel)}"
                sources = {part["datasource"]["uid"] for part in (panel, *panel["targets"])}
                assert sources == {f"${{{variable['name']}}}"}, f"{title} uses the data sources {sources}"
        assert sorted(cells) == list(product(range(24), range(len(cells) // 24))), f"{name} has gaps or overlaps"
        assert len({panel["id"] for panel in dashboard["panels"]}) == len(dashboard["panels"]), f"{name}: duplicate ids"


def services(*variables: str) -> Any:
    """The services of docker-compose.yml as Compose resolves them. Needs no Docker daemon."""
    compose = conda_tool("docker-compose", "docker-compose"), "--env-file=/dev/null", "-f", ROOT / "docker-compose.yml"
    return json.loads(run("env", "-i", *variables, *compose, "config", "--format=json"))["services"]


def mounted(service: dict[str, Any], directory: str) -> Path:
    """The source of the service's only mount at or below a container path."""
    found = [Path(volume["source"]) for volume in service["volumes"] if volume["target"].startswith(directory)]
    assert len(found) == 1 and found[0].exists(), f"at {directory}: {found}"
    return found[0]


def compose_alerts(_: Site) -> None:
    """the Prometheus of docker-compose.yml has the gateway's alerts and BatchJobFailure, as the chart has them"""
    prometheus = services()["prometheus"]
    files = [mounted(prometheus, f"/etc/prometheus/{name}") for name in read(COMPOSE / "prometheus.yml")["rule_files"]]
    loaded = {rule["alert"]: rule for file in files for group in read(file)["groups"] for rule in group["rules"]}
    wanted = {name: rule for name, rule in ALERTS.items() if re.match("Quorumgate(?!Backup)|BatchJobFailure", name)}
    different = [name for name in loaded | wanted if loaded.get(name) != wanted.get(name)]
    assert not different, f"these differ: {different}"


def dashboards_profile(_: Site) -> None:
    """the profile `dashboards` gives Grafana both dashboards and a Prometheus data source"""
    assert "grafana" not in services(), "Grafana runs without its profile"
    found = services("COMPOSE_PROFILES=dashboards")
    grafana, prometheus = found["grafana"], found["prometheus"]
    scrapes = read(COMPOSE / "prometheus.yml")
    (source,) = read(mounted(grafana, "/etc/grafana/provisioning/datasources/"))["datasources"]
    assert source["url"] == f"http://prometheus:{prometheus['ports'][0]['target']}", source
    assert source["jsonData"]["timeInterval"] == scrapes["global"]["scrape_interval"], source
    (provider,) = read(mounted(grafana, "/etc/grafana/provisioning/dashboards/"))["providers"]
    directory = provider["options"]["path"]
    assert {file.name for file in mounted(grafana, directory).iterdir()} == DASHBOARDS.keys(), directory
    home = grafana["environment"]["GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH"]
    assert home.removeprefix(f"{directory}/") in DASHBOARDS, home


def traces_profile(_: Site) -> None:
    """the profile `traces` sends each replica's spans through the collector to Jaeger; otherwise tracing is off"""
    variable, endpoint = "OTEL_EXPORTER_OTLP_ENDPOINT", "http://collector:4318"
    plain, found = services(), services("COMPOSE_PROFILES=traces", f"{variable}={endpoint}")
    assert found.keys() - plain.keys() == {"collector", "jaeger"}, list(found)
    for name in ("gate-0", "gate-1", "gate-2"):
        assert [each[name]["environment"].get(variable) for each in (plain, found)] == [None, endpoint], name
    settings = read(mounted(found["collector"], found["collector"]["command"][0].removeprefix("--config=")))
    for kind in ("receivers", "processors", "exporters"):
        assert settings["service"]["pipelines"]["traces"][kind] == list(settings[kind]), f"{kind} differ"
    assert settings["receivers"]["otlp"]["protocols"]["http"]["endpoint"] == "0.0.0.0:4318", settings
    assert settings["exporters"]["otlp"]["endpoint"].partition(":")[0] in found, settings


def cluster_label(_: Site) -> None:
    """the replicas of docker-compose.yml have the project's name as their label, unless GATE_CLUSTER_LABEL is set"""
    for variables, wanted in (
        ((), "quorumgate"),
        (("COMPOSE_PROJECT_NAME=staging",), "staging"),
        (("GATE_CLUSTER_LABEL=team a",), "team a"),
        (("GATE_CLUSTER_LABEL=",), ""),
    ):
        found = services(*variables)
        for name in ("gate-0", "gate-1", "gate-2"):
            assert f"--cluster.label={wanted}" in found[name]["command"], f"{variables}: {found[name]['command']}"


CHECKS = (up_to_date, panels, compose_alerts, dashboards_profile, traces_profile, cluster_label)
