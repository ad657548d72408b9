"""Migrations from the community's chart, as docs/migration.md describes them."""

import json
import re
import socket
import tempfile
import urllib.request
from pathlib import Path

from replicas import ROOT

from stories.gate import Failed, Gate, claim_of, run, until
from stories.load import Loads

OLD = "old"
SERVICE = "old-prometheus-pushgateway"
NAME = "pushgateway"
CLAIM = f"storage-volume-{NAME}-0"
VALUES = {
    "fullnameOverride": NAME,
    "runAsStatefulSet": True,
    "persistentVolume": {"enabled": True},
    "extraArgs": ["--persistence.file=/data/metrics"],
}


def migration(gate: Gate, _loads: Loads) -> str:
    """A Pushgateway without a volume is replaced by the guide's commands, and its URL keeps working."""
    install, switch, finish = _commands("## Helm chart")
    function = install[install.index("import_groups()") : install.rindex("import_groups")]
    url = f"http://{SERVICE}.{gate.namespace}.svc.cluster.local.:9091"
    with tempfile.TemporaryDirectory() as directory:
        _install_old(gate, directory, {}, f"--set=fullnameOverride={SERVICE}")
        until(lambda: _not_served(url, "/-/ready"))
        old = f"http://{gate.get('pod', f'{SERVICE}-0')['status']['podIP']}:9091"
        for job in ("monthly", "late", "switched"):
            _request(f"{url}/metrics/job/{job}", "ok 1\nlast_success 1\n")
        _shell(gate, directory, install)
        _request(f"{url}/metrics/job/late", "ok 1\nlast_success 2\n")
        _shell(gate, directory, switch)
        until(lambda: _not_served(url, "/api/v1/cluster"))
        _request(f"{url}/metrics/job/switched", "ok 0\n")
        expected = _samples(old, "monthly|late") | _samples(url, "switched")
        _shell(gate, directory, function + finish)
    until(lambda: _not_served(url, "/api/v1/cluster"))
    gate.kubectl("wait", "--for=delete", f"pod/{SERVICE}-0")
    found = _samples(url, r"\w+")
    gate.kubectl("delete", "service", SERVICE)
    if found != expected or len(found) != 12:
        raise Failed(f"expected {sorted(expected)}, found {sorted(found)}")
    gate.settled(3)
    return "all samples and push times migrated"


def migration_file(gate: Gate, loads: Loads) -> str:
    """A Pushgateway in a StatefulSet is replaced under the same name, from its persistence file."""
    with tempfile.TemporaryDirectory() as directory:
        _install_old(gate, directory, VALUES)
        host = f"{NAME}.{gate.namespace}.svc.cluster.local."  # The Service is recreated with another address.
        until(lambda: unresolved(host))
        old_file = gate.disk(CLAIM) / "metrics"
        with loads.on(host, 9091) as load:
            groups = len(load.acknowledged)
            with load.outage():
                _shell(gate, directory, "".join(_commands("### Keep the old name")))
            gate.settled(3)
            # The old volume is now replica 0's, and must work without the restore container.
            gate.kubectl("delete", "pod", f"{NAME}-0")
            gate.settled(3)
            gate.helm("test", NAME)
    if claim_of(gate.pods()[f"{NAME}-0"]["spec"]) != CLAIM or not old_file.exists():
        raise Failed("the Pushgateway's file, which a rollback needs, is not on replica 0's volume")
    if len(claims := gate.uids("persistentvolumeclaims")) != 3:
        raise Failed(f"the restore procedure would find only the claims {', '.join(claims)}")
    return f"all {groups} groups migrated"


def unresolved(host: str) -> str:
    try:
        socket.gethostbyname(host)
    except OSError as error:
        return f"{host}: {error}"
    return ""


def _commands(heading: str) -> list[str]:
    section = (ROOT / "docs/migration.md").read_text(encoding="utf-8").split(f"\n{heading}\n")[1].split("\n##")[0]
    return re.findall(r"(?s)```sh\n(.*?)```", section)


def _request(url: str, body: str = "") -> str:
    with urllib.request.urlopen(url, body.encode() or None, timeout=10) as response:
        return str(response.read().decode())


def _not_served(url: str, path: str) -> str:
    try:
        _request(url + path)
    except OSError as error:
        return f"{url}{path}: {error}"
    return ""


def _samples(url: str, jobs: str) -> set[str]:
    return set(re.findall(f'.*job="(?:{jobs})".*', _request(f"{url}/metrics")))


def _install_old(gate: Gate, directory: str, values: object, *options: str) -> None:
    """Installs the Pushgateway, and makes `directory` look like the repository with a values.yaml."""
    file = Path(directory, "values.yaml")
    file.write_text(json.dumps(values), encoding="utf-8")
    Path(directory, "helm").mkdir()
    Path(directory, "helm/pushgateway").symlink_to(gate.chart)
    gate.helm("install", OLD, str(Path(__file__).with_name("community")), "--wait", f"--values={file}", *options)


def _shell(gate: Gate, directory: str, script: str) -> None:
    # A copy of the configuration, so that later stories keep their current namespace.
    config = Path(directory, "kubeconfig")
    config.write_text(run("kubectl", "config", "view", "--raw"), encoding="utf-8")
    variables = [f"KUBECONFIG={config}", f"OLD={OLD}", f"SERVICE={SERVICE}", f"CLAIM={CLAIM}", "FILE=metrics"]
    variables.append(f"PODS=app.kubernetes.io/instance={OLD}")
    for step in (f"kubectl config set-context --current --namespace {gate.namespace}", script):
        run("env", f"--chdir={directory}", *variables, "bash", "-euc", step)
