"""Checks of the setups' files that need no cluster."""

import json
from pathlib import Path
from typing import Any

import yaml
from replicas import ROOT
from shell import attempt, refused, same, sh

FUNCTION = '(import "deploy/kube-prometheus/jsonnet/pushgateway.libsonnet")'
COMPONENT = '(import "deploy/kube-prometheus/jsonnet/component.libsonnet")'
TEMPLATE = "helm template pushgateway helm/pushgateway --no-hooks"


def by_name(manifests: Any) -> dict[str, Any]:
    return {f"{one['kind']}/{one['metadata']['name']}": one for one in manifests if one}


def printed(script: str) -> dict[str, Any]:
    return by_name(yaml.safe_load_all(sh(script)))


def jsonnet(expression: str) -> Any:
    return json.loads(sh("jsonnet -", expression))


def current() -> None:
    """the manifests and the jsonnet's objects match the chart's output"""
    sh("python3 scripts/manifests")
    found = attempt(f"diff -rq deploy {ROOT}/deploy")
    assert found.returncode == 0, f"run `make manifests`:\n{found.stdout}"


def valid() -> None:
    """manifests and profiles fit the schemas of Kubernetes and of the Prometheus operator"""
    secure = "deploy/kube-prometheus/values.yaml,deploy/kube-prometheus/values-secure.yaml"
    profiles = [sh(f"{TEMPLATE} --values {file}") for file in (secure, *Path("helm/pushgateway").glob("values-*.yaml"))]
    sh(f"{ROOT}/tests/kube/validate - deploy/*/manifests/* deploy/kube-prometheus/setup/*", "".join(profiles))


def equal() -> None:
    """the component, the function and its three legacy fields each produce the manifests"""
    manifests = printed("cat deploy/kube-prometheus/manifests/*")
    known = f"local p = {FUNCTION}(); p.deployment.items + [p.service] + p.serviceMonitor.items"
    for expression in f"std.objectValues({COMPONENT}({{}}))", f"std.objectValues({FUNCTION}())", known:
        same(by_name(jsonnet(expression)), manifests)


def parameters() -> None:
    """the five parameters act like the chart's values, and invalid ones are rejected"""
    for count in 1, 5:
        ours = by_name(jsonnet(f'{FUNCTION}("gate", "ops", "mine:1", {count}, {{limits: {{cpu: "1"}}}})').values())
        values = yaml.safe_load(Path("deploy/kube-prometheus/values.yaml").read_bytes())
        values |= {"fullnameOverride": "gate", "podLabels": {"app": "gate"}, "replicaCount": count}
        values |= {"image": {"repository": "mine", "tag": "1"}, "resources": {"limits": {"cpu": "1"}}}
        Path("gate.json").write_text(json.dumps(values), encoding="utf-8")
        charts = printed("helm template gate helm/pushgateway --no-hooks --namespace ops --values gate.json")
        for objects in ours, charts:
            del objects["ConfigMap/gate-dashboards"]["data"]
            for one in objects.values():
                del one["metadata"]["labels"]
        same(ours, charts)
    same(jsonnet(f'{COMPONENT}({{commonLabels: {{team: "a"}}}}).service.metadata.labels.team'), "a")
    refused(f"jsonnet -e '{FUNCTION}(replicas=2)'", "1, 3, 5 or 7")
    refused(f"jsonnet -e '{COMPONENT}({{replica: 5}})'", "no parameter replica")


def known_keys() -> None:
    """the persistence keys of the chart with profiles act like this chart's keys"""
    for theirs, ours in {
        "persistence.size=5Gi,persistence.storageClass=a": "persistentVolume.size=5Gi,persistentVolume.storageClass=a",
        "persistence.enabled=false,pushgateway.persistence.enabled=true": "persistentVolume.enabled=false",
        "pushgateway.persistence.enabled=false,pushgateway.persistence.file=/a": "persistentVolume.enabled=false",
        "persistence.enabled=true,persistentVolume.enabled=false": "persistentVolume.enabled=true",
        "pushgateway.persistence.file=/data/a": "extraArgs[0]=--persistence.file=/data/a",
    }.items():
        same(printed(f"{TEMPLATE} --set '{theirs}'"), printed(f"{TEMPLATE} --set '{ours}'"))
    refused(f"{TEMPLATE} --set persistence.enabled=perhaps", "persistence/enabled")


def role() -> None:
    """the role passes a syntax check with ansible-core alone"""
    sh("make -C deploy/ansible addon-pushgateway ANSIBLE_ARGS=--syntax-check")


CHECKS = (current, valid, equal, parameters, known_keys, role)
