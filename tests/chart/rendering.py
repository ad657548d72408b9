"""Loads the chart and renders it with Helm."""

from __future__ import annotations

import importlib
import json
import shutil
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, cast

helm = importlib.import_module("helm_python")
yaml = importlib.import_module("yaml")

Values = dict[str, Any]
Manifest = dict[str, Any]

CHART = Path(__file__).resolve().parents[2] / "helm/pushgateway"
# Values that enable the backup CronJob.
BACKUP: Values = {"backup": {"enabled": True, "existingClaim": "backups"}}


class CheckFailed(Exception):
    """A check found a defect in the chart."""


def expect(condition: object, text: str) -> None:
    if not condition:
        raise CheckFailed(text)


class Loader(yaml.CSafeLoader):  # type: ignore[misc, name-defined]
    """Rejects duplicate keys, as Kubernetes does."""

    def construct_mapping(self, node: Any, deep: bool = False) -> Any:
        keys = [self.construct_object(key, deep=True) for key, _ in node.value if key.value != "<<"]
        duplicates = {str(key) for key in keys if keys.count(key) > 1}
        expect(not duplicates, f"{node.start_mark}: duplicate keys: {', '.join(sorted(duplicates))}")
        return super().construct_mapping(node, deep)


@dataclass
class Release:
    """The objects and notes rendered from one set of values. Cached, so callers must not modify it."""

    text: str
    notes: str

    @cached_property
    def manifests(self) -> list[Manifest]:
        return [manifest for manifest in yaml.load_all(self.text, Loader) if manifest]

    def of(self, kind: str) -> list[Manifest]:
        return [manifest for manifest in self.manifests if manifest["kind"] == kind]

    def one(self, kind: str, suffix: str = "") -> Manifest:
        """The only object of this kind whose name ends in `suffix`."""
        found = [manifest for manifest in self.of(kind) if manifest["metadata"]["name"].endswith(suffix)]
        expect(len(found) == 1, f"expected one {kind} *{suffix}, found {len(found)}")
        return found[0]

    def client_service(self) -> Manifest:
        services = [one for one in self.of("Service") if not one["metadata"]["name"].endswith(("-headless", "-scrape"))]
        expect(len(services) == 1, "there is more than one Service for clients")
        return services[0]

    def pods(self) -> Iterator[tuple[str, Manifest]]:
        """Each pod template, with the kind and name of its owner."""
        for manifest in self.manifests:
            template = manifest.get("spec", {})
            if manifest["kind"] == "CronJob":
                template = template["jobTemplate"]["spec"]
            template = manifest if manifest["kind"] == "Pod" else template.get("template")
            if template:
                yield f"{manifest['kind']} {manifest['metadata']['name']}", template


def to_release(rendered: dict[str, str]) -> Release:
    """Splits Helm's output into manifests and notes, by template name."""
    files = [text for path, text in sorted(rendered.items()) if path.endswith(".yaml")]
    notes = [text for path, text in rendered.items() if path.endswith("NOTES.txt")]
    return Release("\n---\n".join(files), "\n".join(notes))


class Chart:
    """A chart directory. Its templates are loaded once."""

    def __init__(self, directory: Path = CHART, temp_dir: object = None) -> None:
        self.directory = directory
        self.temp_dir = temp_dir
        self.loaded = helm.Chart.load(directory)
        self.releases: dict[str, Release] = {}

    def changed(self, file: str, edit: Callable[[str], str]) -> Chart:
        """A temporary copy of the chart with one file edited. It is deleted along with the result."""
        temp_dir = tempfile.TemporaryDirectory()
        directory = Path(temp_dir.name) / self.directory.name
        shutil.copytree(self.directory, directory)
        before = (directory / file).read_text(encoding="utf-8")
        after = edit(before)
        if after == before:
            raise ValueError(f"{file} was not changed")
        (directory / file).write_text(after, encoding="utf-8")
        return Chart(directory, temp_dir)

    def render(self, values: Values | None = None, name: str = "gate", cluster: Any = None) -> Release:
        """Renders the chart. Templates can `lookup` objects in `cluster`, if given."""
        chosen, where = values or {}, {"name": name, "namespace": "default"}
        if cluster:
            return to_release(cluster.render(self.loaded, chosen, **where))
        cache_key = json.dumps([chosen, name])
        if cache_key not in self.releases:
            self.releases[cache_key] = to_release(self.loaded.render(chosen, **where))
        return self.releases[cache_key]

    def renders(self, values: Values) -> bool:
        try:
            return bool(self.render(values).manifests)
        except helm.HelmError:
            return False

    def rejects(self, values: Values, why: str) -> None:
        """Asserts that rendering fails with an error that contains `why`."""
        try:
            self.render(values)
        except helm.HelmError as error:
            message = " ".join(str(error).split())
            expect(why in message, f"{json.dumps(values)} is rejected without {why!r}: {message}")
        else:
            raise CheckFailed(f"{json.dumps(values)} is not rejected")


def examples(chart: Chart) -> Iterator[tuple[str, Values]]:
    """The values files that come with the chart, by name."""
    files = sorted((chart.directory / "ci").glob("*-values.yaml"))
    expect(bool(files), "the chart has no values files")
    for file in files:
        yield file.name, read(file)


def read(file: Path) -> Any:
    with file.open(encoding="utf-8") as content:
        return yaml.load(content, Loader)


def nested(dotted: str, value: Any) -> Values:
    """The values that set one dotted key, such as service.port."""
    for name in reversed(dotted.split(".")):
        value = {name: value}
    return cast(Values, value)


def merged(below: Values, above: Values) -> Values:
    """Merges `above` into `below`: maps recursively, everything else by replacement."""
    both = dict(below)
    for key, value in above.items():
        old = both.get(key)
        both[key] = merged(old, value) if isinstance(old, dict) and isinstance(value, dict) else value
    return both
