"""A scripted server, for answers and moments that a real node doesn't give on demand."""

from __future__ import annotations

import json
import os
import ssl
import threading
import unittest
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, Callable, NamedTuple
from unittest import mock


class Request(NamedTuple):
    path: str
    headers: dict[str, str]
    body: Any


# An answer is a status and a JSON value or bytes, optionally with headers. None drops the connection.
Script = Callable[[Request], Any]

ACK = {"sequence": 7, "hash": "ab", "time": "2026-01-02T03:04:05.000000006Z"}


def error(status: int, code: str, **more: Any) -> tuple[int, object]:
    return status, {"code": code, "message": "the node says " + code, **more}


def accept(request: Request) -> tuple[int, object]:
    if request.path == "/v1/events":
        return 200, {"results": [ACK for _ in request.body]}
    return 200, {"permit": 5} if request.path == "/v1/permits" else {"sequence": 6}


def in_turn(*answers: Any) -> Script:
    """Gives these answers, and then accepts everything."""
    left = list(answers)
    return lambda request: left.pop(0) if left else accept(request)


class Case(unittest.TestCase):
    def setUp(self) -> None:
        clean = {name: value for name, value in os.environ.items() if not name.startswith("EXONODE_")}
        patch = mock.patch.dict(os.environ, clean, clear=True)
        patch.start()
        self.addCleanup(patch.stop)

    def serve(self, script: Script = accept, tls: ssl.SSLContext | None = None, probes: bool = False) -> tuple[str, list[Request]]:
        """Returns a new server's address, and the list of the requests that it gets.

        probes: pass /livez to the script too. On a busy machine, any request may cause some.
        """
        seen: list[Request] = []

        class Handler(BaseHTTPRequestHandler):
            def handle(self) -> None:
                with suppress(ConnectionError):  # the client has left
                    super().handle()

            def do_GET(self) -> None:
                if self.path == "/livez" and not probes:
                    self.send_response(200)
                    self.end_headers()
                    return
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                seen.append(Request(self.path, dict(self.headers.items()), body and json.loads(body)))
                if answer := script(seen[-1]):
                    self.send_response(answer[0])
                    for name, value in answer[2].items() if answer[2:] else ():
                        self.send_header(name, value)
                    self.end_headers()
                    self.wfile.write(answer[1] if isinstance(answer[1], bytes) else json.dumps(answer[1]).encode())

            do_POST = do_CONNECT = do_GET

            def log_message(self, format: str, *args: Any) -> None:
                pass

        server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"127.0.0.1:{server.server_port}", seen
