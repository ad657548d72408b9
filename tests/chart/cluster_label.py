"""--cluster.label, which keeps the replicas of two installations apart."""

from __future__ import annotations

from registry import check
from rendering import Chart, Release, Values, expect
from scaling import replica, resolved

FLAG = "--cluster.label"
WARNING = f"The chart sets no {FLAG}"


def labels(release: Release, namespace: str = "default") -> list[str]:
    """The label flags that the kubelet passes to a pod in this namespace."""
    arguments = [resolved(release, argument, "pod-0", namespace) for argument in replica(release)["args"]]
    return [argument for argument in arguments if argument.partition("=")[0] == FLAG]


@check(
    "the cluster label is the pod's namespace and the release's full name",
    ("templates/_replica.tpl", "$(QUORUMGATE_NAMESPACE)/%s", "default/%s"),
    ("templates/_replica.tpl", '/%s" (include "pushgateway.fullname" .)', '/%s" .Chart.Name'),
    ("templates/_replica.tpl", 'ne (toString $label.enabled) "false"', "$label.enabled"),
    ("templates/statefulset.yaml", "fieldPath: metadata.namespace", "fieldPath: metadata.name"),
)
def default(chart: Chart) -> None:
    cases: list[tuple[Values, str, str, str]] = [
        ({}, "gate", "default", "default/gate-pushgateway"),
        ({}, "gate", "staging", "staging/gate-pushgateway"),
        ({}, "pushgateway", "default", "default/pushgateway"),
        ({"fullnameOverride": "other"}, "gate", "default", "default/other"),
        # As after `--reuse-values` from a chart without this value.
        ({"clusterLabel": None, "extraArgs": None}, "gate", "default", "default/gate-pushgateway"),
    ]
    for values, name, namespace, wanted in cases:
        found = labels(chart.render(values, name), namespace)
        expect(found == [f"{FLAG}={wanted}"], f"{name} in {namespace} with {values}: {found}")


@check(
    "clusterLabel overrides the label or switches it off",
    ("templates/_replica.tpl", "if $label.value", "if false"),
    ("templates/_replica.tpl", 'ne (toString $label.enabled) "false"', "true"),
    ("templates/_replica.tpl", 'printf "--cluster.label=%s" . | quote', 'printf "--cluster.label=%s" .'),
)
def overridden(chart: Chart) -> None:
    cases: list[tuple[Values, list[str]]] = [
        ({"value": "team #1"}, [f"{FLAG}=team #1"]),
        ({"value": "eu/$(QUORUMGATE_NAMESPACE)"}, [f"{FLAG}=eu/default"]),
        ({"enabled": False}, []),
        ({"enabled": False, "value": "prod"}, []),
    ]
    for values, wanted in cases:
        found = labels(chart.render({"clusterLabel": values}))
        expect(found == wanted, f"{values}: {found}")
    chart.rejects({"clusterLabel": "prod"}, "clusterLabel")
    chart.rejects({"clusterLabel": {"name": "prod"}}, "clusterLabel")


@check(
    "a label in extraArgs is the only one, since the binary rejects a second",
    ("templates/_replica.tpl", 'not (hasKey $given "--cluster.label")', "true"),
)
def given(chart: Chart) -> None:
    for extra in ([f"{FLAG}=prod"], [FLAG, "prod"], [f"{FLAG}="], [f"{FLAG}=$(LABEL)"]):
        for value in ("", "other"):
            found = labels(chart.render({"extraArgs": extra, "clusterLabel": {"value": value}}))
            expect(found == extra[:1], f"{extra} and the value {value!r}: {found}")


@check(
    "where extraArgs may hide a label, the chart adds none by default, and warns",
    ("templates/_replica.tpl", "^(@|", "^("),
    ("templates/_replica.tpl", r"(@|\\$\\()", "(@)"),
    ("templates/_replica.tpl", "(?m)^(@|", "(@|"),
    ("templates/_warnings.tpl", "if and $labelWanted", "if and false"),
    ("templates/_warnings.tpl", "if and $labelWanted", "if and true"),
    ("templates/_warnings.tpl", "(not $labelGiven)", "true"),
)
def hidden(chart: Chart) -> None:
    file: Values = {"extraArgs": ["--log.level=debug", "@/etc/flags"]}
    cases: list[tuple[Values, int, bool]] = [
        ({}, 1, False),
        ({"extraArgs": ["--log.level=$(LEVEL)"]}, 1, False),
        (file, 0, True),
        ({"extraArgs": ["$(FLAG)"]}, 0, True),
        ({"extraArgs": [FLAG, "$(LABEL)"]}, 1, False),
        ({**file, "clusterLabel": {"value": "prod"}}, 1, False),
        ({**file, "clusterLabel": {"enabled": False}}, 0, False),
    ]
    for values, count, warns in cases:
        release = chart.render(values)
        expect(len(labels(release)) == count, f"{values}: {labels(release)}")
        expect((WARNING in release.notes) == warns, f"{values}: {release.notes}")
