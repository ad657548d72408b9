"""The steps of docs/migration.md, from a release of the community chart."""

from __future__ import annotations

from pathlib import Path

from registry import check
from rendering import Chart, Values, expect, merged, read

CASES = Path(__file__).with_name("cases")


@check(
    "a restore from replica 0's own claim mounts that claim as one volume",
    ("templates/_backup.tpl", '"storage-volume-%s-0"', '"storage-volume-%s"'),
)
def in_place(chart: Chart) -> None:
    old = merged(read(CASES / "old-statefulset.yaml"), {"replicaCount": 1, "restore": {"file": "metrics"}})
    own = "storage-volume-pushgateway-0"
    cases: list[tuple[Values, str, list[str]]] = [
        ({"restore": {"existingClaim": own}, "persistentVolume": {"subPath": "gate"}}, "storage-volume", []),
        ({"restore": {"volume": {"persistentVolumeClaim": {"claimName": own}}}}, "storage-volume", []),
        ({"restore": {"existingClaim": "a"}, "persistentVolume": {"existingClaim": "a"}}, "storage-volume", ["a"]),
        ({"restore": {"existingClaim": own}, "persistentVolume": {"enabled": False}}, "restore", [own]),
        ({"restore": {"existingClaim": own}, "fullnameOverride": "other"}, "restore", [own]),
    ]
    for values, volume, claims in cases:
        pod = chart.render(merged(old, values)).one("StatefulSet")["spec"]["template"]["spec"]
        found = [one["persistentVolumeClaim"]["claimName"] for one in pod.get("volumes", []) if "emptyDir" not in one]
        expect(found == claims, f"{values}: the pod has volumes for {found}")
        source = pod["initContainers"][0]["volumeMounts"][-1]
        expect(source == {"name": volume, "mountPath": "/restore", "readOnly": True}, f"{values}: it reads {source}")
