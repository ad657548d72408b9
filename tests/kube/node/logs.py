"""Serves `kubectl logs` and `kubectl exec`, as a kubelet does."""

import http.server
import ssl
import threading
from pathlib import Path
from urllib.parse import parse_qs, urlparse

from node.commands import execute
from node.network import HERE
from node.nodes import LOGS_PORT, Nodes


def serve(nodes: Nodes, certificate: Path) -> None:
    class Logs(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            url = urlparse(self.path)
            _, verb, namespace, name, container = url.path.split("/")
            if verb == "exec":
                (found,) = (one for one in nodes.pod(namespace, name).containers if one.name == container)
                execute(self, found, parse_qs(url.query, keep_blank_values=True)["command"])
                return
            try:
                content = (nodes.pod(namespace, name).directory / f"{container}.log").read_bytes()
            except (LookupError, FileNotFoundError) as error:
                self.send_error(404, str(error))
                return
            if lines := parse_qs(url.query).get("tailLines"):
                content = b"".join(content.splitlines(keepends=True)[-int(lines[0]) :])
            self.send_response(200)
            self.end_headers()
            self.wfile.write(content)

        def log_message(self, *_: object) -> None:
            pass

    server = http.server.ThreadingHTTPServer((HERE, LOGS_PORT), Logs)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate.with_suffix(".crt"), certificate.with_suffix(".key"))
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
