"""Implements `kubectl exec` without standard input or a terminal, as the sending half of a WebSocket."""

import base64
import hashlib
import http.server
import json
import struct
import subprocess
import time

from node.api import Json
from node.containers import Container

# Defined by RFC 6455.
KEY_SUFFIX = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
BINARY, CLOSE, PONG = 0x82, 0x88, 0x8A
STDOUT, STDERR, OUTCOME = b"\1", b"\2", b"\3"
CHUNK_BYTES = 32768


def frame(kind: int, content: bytes) -> bytes:
    length = bytes([len(content)]) if len(content) < 126 else struct.pack(">BH", 126, len(content))
    return bytes([kind]) + length + content


def outcome(code: int) -> Json:
    if code == 0:
        return {"status": "Success"}
    cause = {"reason": "ExitCode", "message": str(code if code > 0 else 128 - code)}
    return {"status": "Failure", "reason": "NonZeroExitCode", "details": {"causes": [cause]}}


def execute(request: http.server.BaseHTTPRequestHandler, container: Container, command: list[str]) -> None:
    proof = hashlib.sha1((request.headers["Sec-WebSocket-Key"] + KEY_SUFFIX).encode()).digest()
    request.wfile.write(
        b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
        b"Sec-WebSocket-Protocol: v5.channel.k8s.io\r\nSec-WebSocket-Accept: %s\r\n\r\n" % base64.b64encode(proof)
    )
    # kubectl 1.34 discards what arrives before it has created its streams: kubernetes/kubernetes#131189.
    time.sleep(0.25)
    pipe, entered = subprocess.PIPE, container.entered(command)
    with subprocess.Popen(entered, env=container.environment, stdout=pipe, stderr=pipe) as process:
        while True:
            try:
                output, errors = process.communicate(timeout=5)
                break
            except subprocess.TimeoutExpired:
                request.wfile.write(frame(PONG, b""))  # kubectl gives up after a minute without one.
    for channel, content in (STDOUT, output), (STDERR, errors), (OUTCOME, json.dumps(outcome(process.wait())).encode()):
        for at in range(0, len(content), CHUNK_BYTES):
            request.wfile.write(frame(BINARY, channel + content[at : at + CHUNK_BYTES]))
    request.wfile.write(frame(CLOSE, struct.pack(">H", 1000)))
    # Closing with unread pings would reset the connection and lose the end of the output.
    request.rfile.read()
