"""The permissions of markDeadPods. `make kube-test` runs the sidecar."""

from __future__ import annotations

from registry import check
from rendering import Chart, Values, expect, nested

ROLE = "templates/mark-dead-pods.yaml"
ENABLED: Values = nested("markDeadPods.enabled", True)


@check(
    "markDeadPods is off by default, may patch only the replicas' status, and keeps its token from the server",
    (ROLE, "[pods/status]", "[pods]"),
    (ROLE, 'eq $account "default"', "false"),
    ("templates/networkpolicy.yaml", " ($.Values.markDeadPods).enabled", " false"),
)
def permissions(chart: Chart) -> None:
    expect(not chart.render().of("Role"), "the default values grant a permission")
    release = chart.render(ENABLED | nested("networkPolicy.egress", True))
    names = [f"gate-pushgateway-{number}" for number in range(3)]
    rule = {"apiGroups": [""], "resources": ["pods/status"], "resourceNames": names, "verbs": ["get", "patch"]}
    expect(release.one("Role")["rules"] == [rule], f"the Role is {release.one('Role')}")
    pod = release.one("StatefulSet")["spec"]["template"]["spec"]
    mounts = [[mount["name"] for mount in container["volumeMounts"]] for container in pod["containers"]]
    expect(mounts == [["storage-volume"], ["mark-dead-pods"]], f"the containers mount {mounts}")
    expect(not pod["automountServiceAccountToken"], "the server has the token")
    expect("6443" in str(release.one("NetworkPolicy", "-gateway-egress")), "the API server is unreachable")
    one_address = nested("extraArgs", ["--web.internal-listen-address=$(POD_IP):9095"])
    for values in (nested("serviceAccount.create", False), one_address):
        expect(chart.renders(values) and not chart.renders(ENABLED | values), f"{values} is accepted")
