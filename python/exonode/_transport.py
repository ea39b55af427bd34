"""Sends requests to one node after another. Every request of this package can be repeated safely.

http.client follows no redirect and uses no proxy, so the token goes only to the given addresses.
"""

from __future__ import annotations

import contextlib
import http.client
import os
import random
import socket
import ssl
import time
import weakref
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Callable, TypeVar

from . import _delayed, _json
from ._errors import Error, Refused, Unavailable, from_json, refuses_credential
from ._history import Histories
from ._settings import Address, log

T = TypeVar("T")
Idle = list[tuple[object, http.client.HTTPConnection]]

MAX_BODY = 8 << 20  # as on a node
_AGENT = "exonode-python/0.5.0 rules/7"  # the release, and the newest rules that its verifier knows
_MAX_ANSWER = 64 << 20
_FIRST_LIMIT = 5.0  # seconds for a node's answer. The limit doubles when all nodes have failed.
_MAX_IDLE = 8

# The node or the network failed.
FAILURES = (OSError, http.client.HTTPException, Unavailable)


class Misdirected(http.client.HTTPException):
    """Something other than a node's API answers at the address. Waiting doesn't help."""


class _UnixConnection(http.client.HTTPConnection):
    def __init__(self, path: str) -> None:
        super().__init__("agent")
        self._path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self._path)


def _close(idle: Idle) -> None:
    with contextlib.suppress(IndexError):
        while True:
            idle.pop()[1].close()


class Node:
    """The connections to one address. Threads share them without a lock, since append and pop are atomic."""

    def __init__(self, address: Address, token: Callable[[bool], str],
                 tls: Callable[[], ssl.SSLContext] | None) -> None:
        self.address, self._token, self._tls = address, token, tls if address.scheme == "https" else None
        self._idle: Idle = []
        self._all_idle = [self._idle]  # those of all the client's nodes
        weakref.finalize(self, _close, self._idle)

    def close(self) -> None:
        _close(self._idle)

    def share_network(self, nodes: Sequence[Node]) -> None:
        self._all_idle = [node._idle for node in nodes]

    def with_token(self, attempt: Callable[[Node, float], T], limit: float) -> T:
        """Calls attempt. If the node refuses the token and there is a new one, it calls attempt again."""
        token = self._token(False)
        try:
            return attempt(self, limit)
        except Error as error:
            if not refuses_credential(error) or self._token(True) == token:
                raise
        return attempt(self, limit)

    @contextlib.contextmanager
    def _noticing_silence(self) -> Iterator[None]:
        """Closes the idle connections to all nodes after a silence, so that the next attempt uses a new connection.

        A firewall that has dropped one connection has probably dropped them all.
        """
        try:
            yield
        except (socket.timeout, TimeoutError):  # they differ before Python 3.10
            for idle in self._all_idle:
                _close(idle)
            raise

    @contextlib.contextmanager
    def stream(self, limit: float) -> Iterator[http.client.HTTPConnection]:
        """Opens a new connection for one long response."""
        with self._noticing_silence(), contextlib.closing(self._connection()) as connection:
            connection.timeout = limit
            connection.connect()
            yield connection

    def _connection(self) -> http.client.HTTPConnection:
        """Returns a new connection, which connects on first use."""
        scheme, host, port = self.address
        if self._tls:
            return http.client.HTTPSConnection(host, port, context=self._tls())
        return _UnixConnection(host) if scheme == "unix" else http.client.HTTPConnection(host, port)

    def send(self, connection: http.client.HTTPConnection, path: str, limit: float, body: bytes | None = None,
             headers: Mapping[str, str] | None = None) -> http.client.HTTPResponse:
        """Sends a request, and returns the response once it begins. Signs of life keep proxies from ending a slow one."""
        deadline = time.monotonic() + limit
        connection.timeout = limit
        if connection.sock:
            connection.sock.settimeout(limit)
        headers = {"User-Agent": _AGENT, **(headers or {})}
        headers["Accept"] = headers.get("Accept", "*/*") + ", " + _delayed.MEDIA_TYPE
        if token := self._token(False):
            headers["Authorization"] = "Bearer " + token
        connection.request("GET" if body is None else "POST", path, body, headers)
        sock = connection.sock  # the connection forgets it if the response has no length
        response = connection.getresponse()
        if response.headers.get_content_type() == _delayed.MEDIA_TYPE:
            try:
                _delayed.unwrap(response, sock, deadline)
            except BaseException:
                response.close()
                raise
        return response

    def request(self, path: str, limit: float, body: bytes | None = None,
                media: str = "application/json", fresh: bool = False) -> tuple[http.client.HTTPResponse, bytes]:
        """Sends a GET, or a POST if there is a body. Returns the response and its body.

        fresh: use a new connection, since the limit leaves no time to find out that an old one is dead.
        """
        if fresh:
            self.close()
        owner = os.getpid(), self._tls and self._tls()  # a forked child and a new certificate need new connections
        while True:
            try:
                was, connection = self._idle.pop()
            except IndexError:
                was, connection = None, self._connection()
            if was not in (None, owner):
                connection.close()
                continue
            try:
                with self._noticing_silence():
                    response = self.send(connection, path, limit, body, None if body is None else {"Content-Type": media})
                    answer = read(response)
            except BaseException as error:
                connection.close()
                if was and isinstance(error, (ConnectionError, ssl.SSLEOFError)):  # it was closed while idle
                    continue
                raise
            if len(self._idle) < _MAX_IDLE:
                self._idle.append((owner, connection))
            else:
                connection.close()
            return response, answer

    def json(self, path: str, limit: float, member: str, body: bytes | None = None, media: str = "application/json",
             parse_float: Callable[[str], Any] = float, fresh: bool = False) -> dict[str, Any]:
        """Returns the answer, which must be a JSON object with the member. Raises the node's error otherwise."""
        response, answer = self.request(path, limit, body, media, fresh)
        return _expect(response, answer, member, parse_float)

    def write(self, path: str, limit: float, member: str, body: bytes,
              media: str = "application/json") -> tuple[dict[str, Any], str]:
        """Is like json, but also returns the history that the node names, or "". Pass that to Histories.add."""
        response, answer = self.request(path, limit, body, media)
        return _expect(response, answer, member), response.getheader("Exonode-History", "")


def _expect(response: http.client.HTTPResponse, answer: bytes, member: str,
            parse_float: Callable[[str], Any] = float) -> dict[str, Any]:
    said = _object(answer, parse_float)
    # A batch has its results under any status. An error can have a sequence too.
    if member in said and "code" not in said and (response.status in (200, 201) or member == "results"):
        return said
    raise failure(response, answer)


def read(response: http.client.HTTPResponse) -> bytes:
    with response:
        answer = response.read(_MAX_ANSWER + 1)
    if len(answer) > _MAX_ANSWER:
        raise Misdirected("its answer has more than 64 MiB")
    if response.length:
        raise http.client.IncompleteRead(b"", response.length)
    length = response.getheader("Content-Length", "")  # http.client hasn't seen that of a delayed response
    if length.isdecimal() and len(answer) < int(length):
        raise http.client.IncompleteRead(b"", int(length) - len(answer))
    return answer


def _object(answer: bytes, parse_float: Callable[[str], Any] = float) -> dict[str, Any]:
    try:
        said = _json.decode(answer, parse_float)
    except ValueError:
        return {}
    return said if isinstance(said, dict) else {}


def failure(response: http.client.HTTPResponse, answer: bytes) -> Exception:
    """Returns the exception for an answer that isn't the expected one."""
    status, said = response.status, _object(answer)
    if 300 <= status < 400:
        return Misdirected(f"it redirects to {response.getheader('Location')!r}, and the client follows no redirect")
    if isinstance(said.get("code"), str) and "message" in said:
        return from_json(said)
    if status == 414:
        return from_json({"code": "bad_field", "message": "the filter is too large for a proxy",
                          "hint": "shorten it, or raise the proxy's limit on URLs"})
    if status >= 500 or status in (408, 429):  # as from a load balancer
        return http.client.HTTPException(f"HTTP status {status}")
    if b"HTTPS" in answer[:100]:
        return Misdirected("it speaks TLS: set tls_ca or EXONODE_TLS_CA, or use https://")
    return Misdirected(f"its answer is not that of Exonode's API: HTTP status {status}, {answer[:80]!r}")


def _diagnosis(error: Exception) -> tuple[str, bool]:
    """Describes a failure, and reports whether it is permanent."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"its certificate is not trusted: {error.verify_message}; check tls_ca or EXONODE_TLS_CA", True
    if isinstance(error, ssl.SSLError) and error.reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
        return "it doesn't speak TLS", True
    return getattr(error, "strerror", None) or str(error) or type(error).__name__, isinstance(error, Misdirected)


def pauses(first: float, longest: float) -> Iterator[float]:
    """Yields pauses that double. They are random, so that clients don't retry in step."""
    while True:
        yield first * (1 + random.SystemRandom().random()) / 2  # leaves the program's seeded generator alone
        first = min(2 * first, longest)


class Transport:
    """Fails over between nodes. Safe for concurrent use."""

    def __init__(self, nodes: Sequence[Node], timeout: float, histories: Histories) -> None:
        self.nodes, self.timeout = nodes, timeout
        self.histories = histories
        self._current = 0
        for node in nodes:
            node.share_network(nodes)

    def leave(self, node: Node) -> None:
        """Makes the next request start at another node."""
        self._current = self.nodes.index(node) + 1

    def record(self, node: Node, path: str, limit: float, member: str, body: bytes) -> int:
        """Asks a node for a permit, or reports an outcome. Returns the entry's sequence, which is in the member."""
        said, history = node.write(path, limit, member, body)
        sequence = int(said[member])
        self.histories.add(history, str(node.address), [sequence])
        return sequence

    def retry(self, attempt: Callable[[Node, float], T]) -> T:
        """Calls attempt with a node and a time limit, until it gets an answer that isn't a transient failure."""
        deadline, limit, first = time.monotonic() + self.timeout, _FIRST_LIMIT, self._current
        failed: dict[Node, Exception] = {}
        pause, count = pauses(0.05, 2), len(self.nodes)
        while True:
            for i in range(count):
                node, left = self.nodes[(first + i) % count], deadline - time.monotonic()
                if left <= 0:
                    raise _unavailable(f"the cluster is unavailable after {self.timeout:g} s", failed)
                try:
                    return node.with_token(attempt, min(limit, left if count == 1 else max(left / 2, 0.05)))
                except FAILURES as error:
                    log.debug("request to %s failed: %s", node.address, error)
                    # The last attempt has little time, and its timeout says less than an earlier failure.
                    if not (node in failed and isinstance(error, socket.timeout)):
                        failed[node] = error
                    if isinstance(error, Error) and error.reason == "workspace_rate":
                        first += i  # the node works, so wait for it
                        break
                    self.leave(node)
            if all(_diagnosis(error)[1] for error in failed.values()):
                raise _unavailable("no address leads to a node", failed)
            asked = [error.retry_after for error in failed.values() if isinstance(error, Error)]
            time.sleep(max(0, min(max([next(pause), *asked]), deadline - time.monotonic())))
            limit = min(2 * limit, 60)


def checked(body: str) -> bytes:
    """Refuses a large body here, since a node may close the connection before the client can read its refusal."""
    data = body.encode()
    if len(data) > MAX_BODY:
        error = Refused(f"the request has {len(data)} bytes; the limit is {MAX_BODY}")
        error.code = "too_large"
        raise error
    return data


def _unavailable(what: str, failed: Mapping[Node, Exception]) -> Unavailable:
    error = Unavailable(what + ": " + "; ".join(f"{node.address}: {_diagnosis(e)[0]}" for node, e in failed.items()))
    error.code = next((e.code for e in failed.values() if isinstance(e, Error)), "")
    return error
