"""One host name with the addresses of several nodes."""

from __future__ import annotations

import socket
import ssl
import subprocess
import tempfile
from pathlib import Path
from typing import Any
from unittest import mock

import exonode
from fake import Case, error, in_turn
from test_transport import STREAM, message


class SeveralAddresses(Case):
    def resolve_to(self, *servers: str) -> None:
        """Gives the name ledger.test an address for each server. All servers are on 127.0.0.1, so connections are redirected."""
        ports = {f"127.0.0.{n}": int(server.partition(":")[2]) for n, server in enumerate(servers, 1)}
        found = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", (address, 7482)) for address in ports]

        def connect(sock: socket.socket, address: Any) -> None:
            super(socket.socket, sock).connect(("127.0.0.1", ports[address[0]]))

        patches: list[Any] = [mock.patch("socket.getaddrinfo", return_value=found), mock.patch("socket.socket.connect", connect),
                              mock.patch("exonode._transport._FIRST_LIMIT", 0.5)]
        for patch in patches:
            patch.start()
            self.addCleanup(patch.stop)

    def hung(self) -> str:
        """Returns the address of a process that is paused: its system accepts connections, and nothing answers."""
        listener = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(listener.close)
        return f"127.0.0.1:{listener.getsockname()[1]}"

    def closed(self) -> str:
        unused = socket.socket()
        self.addCleanup(unused.close)
        unused.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{unused.getsockname()[1]}"

    def test_each_kind_of_failure_leads_to_the_next_address_which_is_then_kept(self) -> None:
        cut_off, asked = self.serve(lambda _: error(503, "no_leader"))
        other_program, strays = self.serve(lambda _: (404, b"not found"))
        healthy, seen = self.serve()
        self.resolve_to(self.hung(), self.closed(), cut_off, other_program, healthy)
        ledger = exonode.Client("ledger.test:7482", timeout=60)
        self.assertEqual(ledger.submit("a.b").sequence, 7)
        failures = len(asked), len(strays)
        self.assertEqual(ledger.submit("a.b").sequence, 7)
        self.assertEqual(((len(asked), len(strays)), seen[-1].headers["Host"]), (failures, "ledger.test:7482"))

    def test_another_program_at_the_last_address_doesnt_end_the_retries(self) -> None:
        self.resolve_to(self.serve(in_turn(error(503, "no_leader")))[0], self.serve(lambda _: (404, b"not found"))[0])
        self.assertEqual(exonode.Client("ledger.test:7482", timeout=60).submit("a.b").sequence, 7)

    def test_a_watch(self) -> None:
        self.resolve_to(self.hung(), self.serve(lambda _: (200, b"id: 0-2\n\n" + message(1), STREAM))[0])
        with exonode.Client("ledger.test:7482", timeout=60).watch() as watch:
            self.assertEqual(next(watch).sequence, 1)

    def test_the_certificate_must_have_the_name(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        key, cert = Path(folder.name, "key"), Path(folder.name, "cert")
        request = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=DNS:ledger.test".split()
        subprocess.run([*request, "-keyout", key, "-out", cert], check=True, capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(cert, key)
        self.resolve_to(self.hung(), self.serve(tls=tls)[0])
        self.assertEqual(exonode.Client("ledger.test:7482", tls_ca=cert, timeout=60).submit("a.b").sequence, 7)
        self.resolve_to(self.serve(tls=tls)[0])
        self.assertRaisesRegex(exonode.Unavailable, "not trusted", exonode.Client("other.test:7482", tls_ca=cert).submit, "a.b")
