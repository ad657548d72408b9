"""The drill's CronJob and its alerts. The `drill` stories of tests/kube run it."""

from __future__ import annotations

from monitoring import ALERTS
from registry import check
from rendering import Chart, Values, expect, merged, nested
from tools import REPLICAS, endpoints, tools

JOB = "templates/drill.yaml"
ENABLED: Values = nested("drill.enabled", True)


@check(
    "drills are off by default, run only as scheduled, are not retried, and have no access to Kubernetes",
    (JOB, "empty $drill.schedule", "false"),
    (JOB, "backoffLimit: 0", "backoffLimit: 3"),
    (JOB, ' | default (list "kill" "stop")', ""),
)
def scheduled(chart: Chart) -> None:
    expect("enable-faults" not in chart.render().text, "the default values allow faults")
    weekly: Values = {"schedule": "0 10 * * 2"}
    # None: the values of a release that was installed before these values existed.
    reused: Values = dict.fromkeys(("schedule", "faults", "args", "maxAgeHours"))
    for values, interval in ((reused, "never"), (weekly, "169h"), (weekly | {"maxAgeHours": 200}, "200h")):
        release = chart.render(merged(ENABLED, {"drill": values}))
        spec, pod = release.one("CronJob")["spec"], tools(release)["CronJob"]["spec"]
        command = " ".join(pod["containers"][0]["args"])
        expect(f"--expect-every {interval} " in command and command.endswith(" --fault=kill,stop"), command)
        expect(spec["suspend"] == (interval == "never"), f"{values}: suspend is {spec['suspend']}")
        expect(spec["jobTemplate"]["spec"]["backoffLimit"] == 0, "a failed drill is retried")
        expect(not (pod["automountServiceAccountToken"] or "serviceAccount" in str(pod)), "the drill has a token or an account")
        expect("--cluster.enable-faults" in str(release.one("StatefulSet")), "the replicas reject faults")


@check(
    "a drill uses the Service unless that leads to a sidecar, and is rejected where it cannot work",
    (JOB, 'if include "pushgateway.servesDirectly" .', "if true"),
    (JOB, '(not (include "pushgateway.filesVolume" .Values.restore))', "true"),
    ("templates/_validate-security.tpl", " (.Values.drill).enabled", ""),
)
def reachable(chart: Chart) -> None:
    prefixed: Values = {"extraArgs": ["--web.route-prefix=/gate"], "service": {"port": 80}}
    proxied: Values = {"service": {"targetPort": 4180}, "extraContainers": [{"name": "login", "image": "login"}]}
    for values, wanted in ((prefixed, ["http://gate-pushgateway:80/gate"]), (proxied, REPLICAS)):
        found = endpoints(tools(chart.render(ENABLED | values))["CronJob"])
        expect(found == wanted, f"{values}: {found}")
    chart.rejects(ENABLED | {"replicaCount": 1}, "at least 3 replicas")
    expect(chart.renders(ENABLED | {"replicaCount": 1, "restore": {"existingClaim": "backups"}}), "a restore is rejected")
    chart.rejects(ENABLED | nested("auth.existingSecret", "mine"), "need credentials")
    chart.rejects(merged(ENABLED, nested("drill.args", ["--fault", "kill"])), "in drill.faults")


@check(
    "a drill's result is scraped and alerts, also with a filtered scrape and without the alerts for batch jobs",
    ("templates/prometheusrule.yaml", "$group.rules 0 1", "$group.rules 1 2"),
    ("templates/_scrape.tpl", "if ($.Values.drill).enabled", "if false"),
)
def alerts(chart: Chart) -> None:
    for batch, selector in ((False, 'job="quorumgate_drill"'), (True, 'job!=""')):
        values = nested("prometheusRule.batchJobs.enabled", batch) | nested("serviceMonitor.match", ['{job="a"}'])
        release = chart.render(merged(ALERTS | ENABLED, values))
        rules = [rule for group in release.one("PrometheusRule")["spec"]["groups"] for rule in group["rules"]]
        found = [rule["expr"] for rule in rules if rule["alert"] == "BatchJobFailure"]
        expect(len(found) == 1 and f"batch_job_success{{{selector}}}" in found[0], f"the alerts are {found}")
        expect("quorumgate_drill" in str(release.one("ServiceMonitor")), "the result is not scraped")
