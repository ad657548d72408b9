"""One sender for each client and request variant. Each raises unless the client reports success."""

import gzip
import json
import select
import subprocess
from collections.abc import Callable
from dataclasses import asdict
from functools import partial
from http.client import HTTPConnection, HTTPException
from pathlib import Path

from prometheus_client import (
    CollectorRegistry,
    Gauge,
    delete_from_gateway,
    push_to_gateway,
    pushadd_to_gateway,
)
from push import CITY, HELP, Push
from replicas import DEPS, TIMEOUT, Site, conda_tool, run

Sender = Callable[[Push], None]

# PowerShell on Linux writes LF and UTF-8, so these commands request the Windows defaults explicitly.
POWERSHELL_FILES = {
    "powershell_redirect": "$lines > body",
    "powershell_crlf": "$crlf | Set-Content -NoNewline body",
    "powershell_utf16": "$crlf | Out-File -NoNewline -Encoding unicode body",
    "powershell_utf16be": "$crlf | Out-File -NoNewline -Encoding bigendianunicode body",
    "powershell_utf8_bom": "$crlf | Out-File -NoNewline -Encoding utf8BOM body",
    "powershell_no_last_newline": '[IO.File]::WriteAllText("$pwd/body", $lines -join "`r`n")',
}
# One process runs all commands, since PowerShell takes a second to start.
POWERSHELL_LOOP = """$ErrorActionPreference = 'Stop'; $ProgressPreference = 'SilentlyContinue'
while ($line = [Console]::In.ReadLine()) {
    try { $null = Invoke-Expression (ConvertFrom-Json $line); 'ok' } catch { "$_" -replace '\\s+', ' ' }
}"""


def send_command(process: subprocess.Popen[str], command: object) -> None:
    """Sends a command as a JSON line to a client process, and waits for its "ok"."""
    assert process.stdin and process.stdout
    print(json.dumps(command), file=process.stdin, flush=True)
    assert select.select([process.stdout], [], [], TIMEOUT)[0], "no response"
    response = process.stdout.readline()
    assert response == "ok\n", response


def curl(push: Push, *options: str) -> None:
    output = run("curl", "-qsS", "--max-time", str(TIMEOUT), "--write-out", "%{http_code}", *options, push.url)
    assert output.endswith("202" if "DELETE" in options else "200"), output


def python(send: Callable[..., None], push: Push) -> None:
    registry = CollectorRegistry()
    Gauge(push.job, HELP, ["city"], registry=registry).labels(CITY).set(push.value)
    send(push.address, push.job, registry, {"instance": push.instance}, TIMEOUT)


class Clients:
    def __init__(self, site: Site) -> None:
        self.file = site.directory / "body"
        self.connections: dict[tuple[str, bool], HTTPConnection] = {}
        script = Path(__file__).with_name("push.js")
        self.node_process = site.start("node", "node", script, NODE_PATH=str(DEPS / "page/node_modules"))
        pwsh = conda_tool("powershell", "pwsh"), "-NoProfile", "-NonInteractive", "-Command", POWERSHELL_LOOP
        self.pwsh_process = site.start(
            "pwsh", *pwsh, POWERSHELL_TELEMETRY_OPTOUT="1", POWERSHELL_UPDATECHECK="Off", TERM="dumb"
        )
        self.pushes: dict[str, Sender] = {
            "kept": partial(self.on_old_connection, False),
            "opened_ahead": partial(self.on_old_connection, True),
            "curl": lambda push: curl(push, "--data-binary", push.text),
            "curl_d": lambda push: curl(push, "-d", push.text.rstrip()),
            "curl_chunked": partial(self.upload, bytes, ("-HTransfer-Encoding: chunked", "-HExpect: 100-continue")),
            "curl_gzip": partial(self.upload, gzip.compress, ("-HContent-Encoding: gzip",)),
            "curl_gzip_unannounced": partial(self.upload, gzip.compress, ()),
            **{name: partial(self.powershell, writes) for name, writes in POWERSHELL_FILES.items()},
            "python_put": partial(python, push_to_gateway),
            "python_post": partial(python, pushadd_to_gateway),
            "node_put": partial(self.node, "push", False),
            "node_post_gzip": partial(self.node, "pushAdd", True),
        }
        self.deletes: dict[str, Sender] = {
            "curl": lambda push: curl(push, "-X", "DELETE"),
            "python_put": lambda push: delete_from_gateway(
                push.address, push.job, {"instance": push.instance}, TIMEOUT
            ),
            "node_put": partial(self.node, "delete", False),
            "node_post_gzip": partial(self.node, "delete", True),
        }

    def upload(self, encode: Callable[[bytes], bytes], options: tuple[str, ...], push: Push) -> None:
        self.file.write_bytes(encode(push.text.encode()))
        curl(push, "--upload-file", str(self.file), *options)

    def powershell(self, writes: str, push: Push) -> None:
        lines = ", ".join(f"'{line}'" for line in push.text.splitlines())
        sends = f"Invoke-RestMethod -NoProxy -Method Post -InFile body {push.url}"
        send_command(self.pwsh_process, f'$lines = {lines}; $crlf = $lines | % {{ "$_`r`n" }}; {writes}; {sends}')

    def node(self, verb: str, compressed: bool, push: Push) -> None:
        send_command(self.node_process, asdict(push) | {"verb": verb, "gzip": compressed, "help": HELP, "city": CITY})

    def on_old_connection(self, ahead: bool, push: Push) -> None:
        """Pushes over the previous push's connection, or one opened right after it, without a liveness check."""
        connection = self.connections.pop((push.address, ahead), None) or HTTPConnection(push.address, timeout=TIMEOUT)
        try:
            connection.request("PUT", push.path, push.text.encode())
            response = connection.getresponse()
            text = response.read()
        except HTTPException as error:
            raise ConnectionError(error) from error
        assert response.status == 200 and not response.will_close, f"{response.status} {response.getheaders()} {text!r}"
        if ahead:
            connection.close()
            connection.connect()
        self.connections[push.address, ahead] = connection
