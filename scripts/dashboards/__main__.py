"""Writes the dashboards into a directory. Uses Grafana's typed builders, so mypy checks the fields."""

import argparse
from pathlib import Path

import batch_jobs
import cluster
from grafana_foundation_sdk.cog.encoder import JSONEncoder

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("directory", type=Path)
directory = parser.parse_args().directory
for dashboard in (cluster.dashboard(), batch_jobs.dashboard()):
    for number, panel in enumerate(dashboard.panels or [], start=1):
        panel.id_val = number
    text = JSONEncoder(sort_keys=True, indent=1).encode(dashboard)
    (directory / f"{dashboard.uid}.json").write_text(text + "\n", encoding="utf-8")
