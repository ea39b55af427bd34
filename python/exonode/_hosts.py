"""Connects to one of a host name's IP addresses, and avoids those that have failed. Each may be another node."""

from __future__ import annotations

import collections
import http.client
import ipaddress
import itertools
import socket
import ssl
import threading
from typing import Any

from ._waits import using

_failures = itertools.count(1)


class _Used(threading.local):
    address = ""


class Host:
    """A host name or IP address, with a port. Safe for concurrent use: a lost update only repeats a failure."""

    def __init__(self, name: str, port: int) -> None:
        self.name = name
        self.port = port
        self.machines = 1 if _is_literal(name) else 0
        """How many machines the name stands for, or 0 before the first lookup. One may have an address of each family."""
        self.used = _Used()
        """The address of this thread's last request."""
        self._failed: dict[str, int] = {}  # a higher number is a later failure

    def avoid_used(self) -> None:
        """Makes new connections try the address of this thread's last request after all others."""
        self._failed = {**self._failed, self.used.address: next(_failures)}

    def connect(self, limit: float | None) -> socket.socket:
        """Looks the name up, and connects to the first address that accepts. The addresses share the time limit."""
        candidates = self._look_up()
        failure = OSError(f"{self.name} has no address")
        for family, address in candidates:
            self.used.address = address[0]
            try:
                sock = _connect(family, address, limit and limit / min(len(candidates), 2))
            except OSError as error:
                self.avoid_used()
                failure = error
                continue
            sock.settimeout(limit)
            return sock
        raise failure

    def _look_up(self) -> list[tuple[int, Any]]:
        found = [(info[0], info[4]) for info in socket.getaddrinfo(self.name, self.port, type=socket.SOCK_STREAM)]
        found = list(dict.fromkeys(found))
        self.machines = max(collections.Counter(family for family, _ in found).values(), default=0)
        failed = {address[0]: self._failed.get(address[0], 0) for _, address in found}
        self._failed = failed
        return sorted(found, key=lambda candidate: failed[candidate[1][0]])


def _is_literal(name: str) -> bool:
    try:
        ipaddress.ip_address(name)
    except ValueError:
        return False
    return True


def _connect(family: int, address: Any, limit: float | None) -> socket.socket:
    sock = socket.socket(family, socket.SOCK_STREAM)
    try:
        sock.settimeout(limit)
        using(sock)
        sock.connect(address)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    except BaseException:
        sock.close()
        raise
    return sock


class HostConnection(http.client.HTTPConnection):
    """Lets a Host choose the address."""

    target: Host
    _address = ""

    def connect(self) -> None:
        self.sock = self.target.connect(self.timeout)
        self._address = self.target.used.address

    def putrequest(self, *args: Any, **options: Any) -> None:
        self.target.used.address = self._address
        super().putrequest(*args, **options)


class _TLSConnection(http.client.HTTPSConnection, HostConnection):
    """Checks the certificate against the host's name, whichever address it has connected to."""


def connection_to(host: Host, tls: ssl.SSLContext | None) -> HostConnection:
    """Returns a new connection, which connects on first use."""
    connection = _TLSConnection(host.name, host.port, context=tls) if tls else HostConnection(host.name, host.port)
    connection.target = host
    return connection
