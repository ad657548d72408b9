"""TCP and HTTP probes."""

import http.client
import socket
import ssl

from node.api import Json


def succeeds(address: tuple[str, int], action: Json, timeout: float) -> bool:
    """Whether the address accepts a TCP connection or, for httpGet, returns a 2xx or 3xx status."""
    target = action.get("httpGet")
    try:
        if target is None:
            socket.create_connection(address, timeout).close()
            return True
        connection = http.client.HTTPConnection(*address, timeout=timeout)
        if target.get("scheme") == "HTTPS":
            unverified = ssl._create_unverified_context()
            connection = http.client.HTTPSConnection(*address, timeout=timeout, context=unverified)
        headers = {header["name"]: header["value"] for header in target.get("httpHeaders") or []}
        connection.request("GET", target.get("path", "/"), headers=headers)
        return 200 <= connection.getresponse().status < 400
    except (OSError, http.client.HTTPException):
        return False
