"""Helm 3 renders the same objects as Helm 4, which all other checks use."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess

from registry import check
from rendering import CHART, Chart, Release, examples, expect


def binary() -> str:
    """The Helm 3 in HELM3, or conda-forge's, which is installed on first use."""
    if given := os.environ.get("HELM3"):
        return given
    prefix = CHART.parents[1] / os.environ.get("CARGO_TARGET_DIR", "target") / "test-deps/helm3"
    if not (prefix / "bin/helm").exists():
        expect(shutil.which("micromamba"), "install micromamba, or set HELM3 to the path of a Helm 3")
        create = ["micromamba", "create", "--quiet", "--yes", "--prefix", str(prefix), "--channel", "conda-forge"]
        subprocess.run([*create, "kubernetes-helm=3"], check=True)
    return str(prefix / "bin/helm")


def comparable(release: Release) -> set[str]:
    """The objects, without what each render generates: the contents of Secrets, and their checksums."""
    objects = [{**one, "data": sorted(one.get("data", {}))} if one["kind"] == "Secret" else one for one in release.manifests]
    return {re.sub(r"\b[0-9a-f]{64}\b", "", json.dumps(one, sort_keys=True)) for one in objects}


@check("Helm 3 renders the same objects with every values file")
def same_objects(chart: Chart) -> None:
    command = [binary(), "template", "gate", str(chart.directory), "--namespace", "default", "--kube-version", "1.34.0"]
    for name, values in examples(chart):
        file = f"{chart.directory}/ci/{name}"
        done = subprocess.run([*command, "--values", file], capture_output=True, text=True, check=False)
        expect(done.returncode == 0, f"{name}: {done.stderr}")
        different = comparable(Release(done.stdout, "")) ^ comparable(chart.render(values))
        expect(not different, f"{name}: these differ:\n" + "\n".join(sorted(different)))
