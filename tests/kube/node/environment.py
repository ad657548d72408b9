"""Builds a container's environment from its manifest."""

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING

from node.api import Json
from node.volumes import content

if TYPE_CHECKING:
    from node.pods import Pod


def expanded(text: str, known: Mapping[str, str]) -> str:
    """Expands $(NAME) references, leaving unknown names unchanged."""
    return re.sub(r"\$\(([\w.-]+)\)", lambda match: known.get(match[1], match[0]), text)


def variables(pod: "Pod", spec: Json) -> dict[str, str]:
    found = {"KUBERNETES_SERVICE_HOST": "10.96.0.1", "KUBERNETES_SERVICE_PORT": "443"}
    for source in spec.get("envFrom") or []:
        for kind in ("configMap", "secret"):
            if wanted := source.get(f"{kind}Ref"):
                data = content(pod.api, pod.manifest, kind, wanted["name"], wanted.get("optional"))
                found |= {source.get("prefix", "") + key: value.decode() for key, value in data.items()}
    for item in spec.get("env") or []:
        source = item.get("valueFrom") or {}
        value = item.get("value", "")
        if field := source.get("fieldRef"):
            value = pod.field(field["fieldPath"])
        for kind in ("configMap", "secret"):
            if wanted := source.get(f"{kind}KeyRef"):
                data = content(pod.api, pod.manifest, kind, wanted["name"], wanted.get("optional"))
                value = data.get(wanted["key"], b"").decode()
        found[item["name"]] = expanded(value, found)
    return found
