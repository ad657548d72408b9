"""The fault injection server. `../fault` sends it POST /VERB/ARGUMENT..."""

import http.server
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterable

from node.names import NameServer
from node.nodes import Nodes

ADDRESS = ("127.0.0.1", 10249)


def inject(words: Iterable[str]) -> str:
    """Sends a fault to the server. Returns its error, or "" once the fault is in effect."""
    url = f"http://{ADDRESS[0]}:{ADDRESS[1]}/{'/'.join(words)}"
    try:
        urllib.request.urlopen(urllib.request.Request(url, method="POST")).close()
    except urllib.error.HTTPError as error:
        return f"fault: {error.read().decode()}"
    return ""


def serve(nodes: Nodes, names: NameServer) -> None:
    verbs: dict[str, Callable[..., None]] = {
        "lose-node": nodes.lose,
        "return-node": nodes.restart,
        "kill": lambda namespace, name: nodes.pod(namespace, name).kill(),
        "oom": lambda namespace, name: nodes.pod(namespace, name).out_of_memory.set(),
        "names": names.slow,
        "resolve": names.override,
    }

    class Faults(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            verb, *arguments = self.path.strip("/").split("/")
            print(f"{time.strftime('%T')} fault: {verb} {' '.join(arguments)}", flush=True)
            try:
                verbs[verb](*arguments)
                self._respond(200, "")
            except (LookupError, TypeError, ValueError) as error:
                self._respond(400, f"{error}")

        def _respond(self, status: int, text: str) -> None:
            self.send_response(status)
            self.end_headers()
            self.wfile.write(text.encode())

        def log_message(self, *_: object) -> None:
            pass

    server = http.server.ThreadingHTTPServer(ADDRESS, Faults)
    threading.Thread(target=server.serve_forever, daemon=True).start()
