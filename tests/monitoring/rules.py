"""Checks the alert rules with promtool."""

import json
import re
from pathlib import Path
from typing import Any

from replicas import Site, run
from shipped import ALERTS, PROMTOOL, RULE_FILES, manual, read

CASES = {name: cases for file in sorted(Path(__file__).parent.glob("*cases.yml")) for name, cases in read(file).items()}


def well_formed(_: Site) -> None:
    """the rule files pass `promtool check rules`"""
    run(PROMTOOL, "check", "rules", "--lint=all", "--lint-fatal", *RULE_FILES)


def for_promtool(name: str, case: dict[str, Any]) -> dict[str, Any]:
    """Converts a case into a promtool test, which must list all labels and annotations, even constant ones."""
    rule, expected = ALERTS[name], []
    if "fires" in case:
        annotations = rule["annotations"] | {"description": case["fires"]}
        expected = [{"exp_labels": rule["labels"] | case["labels"], "exp_annotations": annotations}]
    given = [
        {"series": re.sub(r"@(\w+)", r'job="quorumgate",instance="\1"', series), "values": values}
        for series, values in case["series"].items()
    ]
    checks = [{"alertname": name, "eval_time": case["at"], "exp_alerts": expected}]
    return {"name": f"{name}: {case['when']}", "interval": "1m", "input_series": given, "alert_rule_test": checks}


def fire_and_stay_silent(site: Site) -> None:
    """each alert fires and stays silent where it should, by `promtool test rules`"""
    for name in ALERTS:
        outcomes = {"fires" in case for case in CASES.get(name, [])}
        assert outcomes == {True, False}, f"{name} needs a firing and a silent case"
    tests = [for_promtool(name, case) for name, cases in CASES.items() for case in cases]
    file = site.write("cases.json", json.dumps({"rule_files": list(map(str, RULE_FILES)), "tests": tests}))
    run(PROMTOOL, "test", "rules", file)


def explained(_: Site) -> None:
    """each alert has a row in docs/observability.md, and links to a runbook with steps"""
    runbooks = dict(re.findall(r"(?ms)^## (\w+)$(.*?)(?=^## |\Z)", manual("runbooks.md")))
    assert runbooks.keys() == ALERTS.keys(), f"alerts and runbooks differ: {runbooks.keys() ^ ALERTS.keys()}"
    for name, rule in ALERTS.items():
        link = f"runbooks.md#{name.lower()}"
        assert rule["annotations"]["runbook_url"] == f"docs/{link}", f"{name} has the wrong runbook_url"
        assert "\n2. " in runbooks[name], f"the runbook of {name} has no steps"
        row = f"| [{name}]({link}) | {rule['labels']['severity']} | {rule.get('for', '0m')} |"
        assert row in manual("observability.md"), f"docs/observability.md lacks {row}"


CHECKS = (well_formed, fire_and_stay_silent, explained)
