"""Connections that a firewall has dropped without telling either end, while new ones work."""

from __future__ import annotations

import json
import ssl
import subprocess
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, Callable
from unittest import mock

import exonode
from fake import Case
from test_transport import entry

IDLE = 4  # connections per address

# What a stream sends before it falls silent, by the start of its path.
STREAMS = {"/v1/watch": ("text/event-stream", b":\nid: 3-2\n\n"), "/v1/extract": ("application/x-ndjson", b"{}\n")}


class Firewall:
    """Servers behind one firewall. They answer a read of an entry, and refuse all else but streams."""

    def __init__(self, case: Case, count: int, tls: ssl.SSLContext | None = None) -> None:
        self.lost: list[str] = []  # the paths that were sent on dropped connections
        self.answered: list[str] = []
        self._open: list[object] = []
        self._dropped: list[object] = []
        self._together: threading.Barrier | None = None
        self._over = threading.Event()
        self.addresses = [self._serve(case, tls) for _ in range(count)]
        case.addCleanup(self._over.set)

    def _serve(self, case: Case, tls: ssl.SSLContext | None) -> str:
        wall = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def handle(self) -> None:
                wall._open.append(self)
                with suppress(OSError):  # the client has closed the connection
                    super().handle()

            def do_GET(self) -> None:
                self.rfile.read(int(self.headers.get("Content-Length", 0)))
                wall._answer(self)

            do_POST = do_GET

            def log_message(self, format: str, *args: Any) -> None:
                pass

        server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        case.addCleanup(server.server_close)
        case.addCleanup(server.shutdown)
        return f"127.0.0.1:{server.server_port}"

    def _answer(self, request: BaseHTTPRequestHandler) -> None:
        if request in self._dropped:
            self.lost.append(request.path)
            self._over.wait()
            return
        if self._together:
            self._together.wait(60)
        self.answered.append(request.path)
        stream = STREAMS.get(request.path.partition("?")[0])
        if stream:
            request.send_response(200)
            request.send_header("Content-Type", stream[0])
            request.end_headers()
            request.wfile.write(stream[1])
            self._over.wait()
            return
        found = request.path == "/v1/entries/1"
        body = json.dumps(entry(1) if found else {"code": "not_found", "message": "none"}).encode()
        request.send_response(200 if found else 404)
        request.send_header("Content-Length", str(len(body)))
        request.end_headers()
        request.wfile.write(body)

    def client(self, **options: Any) -> exonode.Client:
        """Returns a client with several idle connections to each address, all of which are dropped."""
        ledger = exonode.Client(",".join(self.addresses), **options)
        self._together = threading.Barrier(IDLE)
        with ThreadPoolExecutor(IDLE) as pool:
            for node in ledger._transport.nodes:
                for request in [pool.submit(node.request, "/v1/entries/1", 60) for _ in range(IDLE)]:
                    request.result()
        self._together = None
        self._dropped = list(self._open)
        self.answered.clear()
        return ledger


def pay() -> None:
    raise AssertionError("the call ran without a permit")


# The public methods that have an answer, and no stream.
CALLS: dict[str, Callable[[exonode.Client], object]] = {
    "submit": lambda ledger: ledger.submit("a.b"),
    "submit_many": lambda ledger: ledger.submit_many([exonode.Event("a.b"), exonode.Event("a.b")]),
    "drain": lambda ledger: ledger.drain(mock.Mock(due=lambda *_: [(1, ledger.prepare("a.b"))])),
    "guard": lambda ledger: ledger.guard("a.b")(pay)(),
    "report": lambda ledger: ledger.report(1, "succeeded"),
    "get": lambda ledger: ledger.get(2),
    "list": lambda ledger: ledger.list(),
    "receipt": lambda ledger: ledger.receipt(2),
    "preview_erasure": lambda ledger: ledger.preview_erasure(subject="customer/7"),
    "erase": lambda ledger: ledger.erase("ticket 12", subject="customer/7"),
    "erasure": lambda ledger: ledger.erasure(2),
}

# These have time for only one attempt.
FRESH = {"preview_erasure", "erase", "erasure"}


class Silence(Case):
    def setUp(self) -> None:
        super().setUp()
        for name in ("_transport._FIRST_LIMIT", "_entries.SILENCE", "_extracts.SILENCE"):
            patch = mock.patch("exonode." + name, 0.1)
            patch.start()
            self.addCleanup(patch.stop)
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)

    def test_the_calls_are_all_methods(self) -> None:
        public = {name for name in vars(exonode.Client) if not name.startswith("_")}
        others = {"watch", "extract", "keep_draining", "close", "histories", "for_workspace", "prepare"}
        self.assertEqual(public, CALLS.keys() | others)

    def test_only_the_first_attempt_is_lost(self) -> None:
        for name, call in CALLS.items():
            for count in (1, 3):
                with self.subTest(name, addresses=count):
                    wall = Firewall(self, count)
                    with self.assertRaises(exonode.Error):  # the server's refusal
                        call(wall.client())
                    self.assertEqual(len(wall.lost), 0 if name in FRESH else 1)
                    self.assertTrue(wall.answered)

    def test_over_tls(self) -> None:
        key, cert = self.folder / "key", self.folder / "cert"
        request = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1".split()
        subprocess.run([*request, "-keyout", key, "-out", cert], check=True, capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(cert, key)
        wall = Firewall(self, 2, tls)
        self.assertEqual(wall.client(tls_ca=cert).get(1).sequence, 1)
        self.assertEqual(len(wall.lost), 1)

    def test_a_silent_watch_ends_the_idle_connections(self) -> None:
        wall = Firewall(self, 1)
        ledger = wall.client()
        watch: exonode.Watch = ledger.watch(on_outage=lambda _: watch.close())
        with self.assertLogs("exonode", "WARNING"):
            self.assertEqual(list(watch), [])
        ledger.get(1)
        self.assertEqual(wall.lost, [])

    def test_a_silent_extract_ends_the_idle_connections(self) -> None:
        wall = Firewall(self, 1)
        ledger = wall.client()
        self.assertRaises(exonode.Unavailable, ledger.extract, self.folder / "extract", subject="customer/7")
        ledger.get(1)
        self.assertEqual(wall.lost, [])
