"""Sends requests to one node after another. Every request of this package can be repeated safely.

http.client follows no redirect and uses no proxy, so the token goes only to the given addresses.
"""

from __future__ import annotations

import contextlib
import email.utils
import http.client
import os
import random
import selectors
import socket
import ssl
import threading
import time
import weakref
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Callable, TypeVar

from . import _delayed, _json
from ._doubt import Undelivered, doubted, leaves_doubt
from ._errors import Error, Refused, Unavailable, from_json, is_above_rate, refuses_credential
from ._history import Histories
from ._hosts import Host, connection_to
from ._leaving import HAS_LEADER, NO_LEADER, UNSTATED, Answer
from ._prober import Prober
from ._settings import Address, log
from ._waits import Wait, using

T = TypeVar("T")
Idle = list[tuple[object, http.client.HTTPConnection]]

MAX_BODY = 8 << 20  # as on a node
_AGENT = "exonode-python/0.6.0 rules/7"  # the release, and the newest rules that its verifier knows
_MAX_ANSWER = 64 << 20
_FIRST_LIMIT = 5.0  # seconds for a node's answer. The limit doubles when all nodes have failed.
_PROBE_LIMIT = 3.0
_MAX_IDLE = 8
_MAX_RETRY_AFTER = 60.0  # a maintenance page may ask for hours, although the nodes return sooner
_JSON = {"Content-Type": "application/json"}

# The node or the network failed.
FAILURES = (OSError, http.client.HTTPException, Unavailable)


class Misdirected(http.client.HTTPException):
    """Something other than a node's API answers at the address. Waiting doesn't help."""


class _TurnedAway(Undelivered, Misdirected):
    """Another program has refused the request, or redirected it."""


class _Throttled(Undelivered, Unavailable):
    """A proxy has refused the request with the status 429."""


class _NotConnected(Undelivered, http.client.HTTPException):
    """There was no connection for a POST. The cause says why."""


class _ConnectionLost(ConnectionError):
    """A reused connection broke during a POST. Usually, the node closed it just before, but the request may have arrived."""


class _Left(OSError):
    """The prober has ended an attempt."""

    def __init__(self, reason: str, to: int) -> None:
        super().__init__(reason)
        self.to = to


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


def _has_ended(connection: http.client.HTTPConnection) -> bool:
    """Reports whether the other side has closed an idle connection, which would otherwise have nothing to read."""
    if not connection.sock:
        return True
    with selectors.DefaultSelector() as selector:
        selector.register(connection.sock, selectors.EVENT_READ)
        return bool(selector.select(0))


class Node:
    """The connections to one address. Threads share them without a lock, since append and pop are atomic."""

    def __init__(self, address: Address, token: Callable[[bool], str],
                 tls: Callable[[], ssl.SSLContext] | None) -> None:
        self.address, self._token, self._tls = address, token, tls if address.scheme == "https" else None
        self.host = Host(address.host, address.port)
        self._idle: Idle = []
        self._all_idle = [self._idle]  # those of all the client's nodes
        weakref.finalize(self, _close, self._idle)

    def close(self) -> None:
        _close(self._idle)

    def for_probes(self) -> Node:
        """Returns a node with its own connections, which sends no token."""
        node = Node(self.address, lambda _: "", self._tls)
        node.host = self.host
        return node

    def leave_address(self) -> None:
        """Sends the next request to another of the host's addresses than this thread's last one."""
        self.host.avoid_used()
        if self.host.machines > 1:
            self.close()

    def is_one_machine(self) -> bool:
        return self.address.scheme == "unix" or self.host.machines == 1

    def share_network(self, nodes: Sequence[Node]) -> None:
        self._all_idle = [node._idle for node in nodes]

    def with_token(self, attempt: Callable[[Node, float], T], limit: float) -> T:
        """Calls attempt. If the node refuses the token and there is a new one, it calls attempt again."""
        token = self._token(False)
        try:
            return self._reconnecting(attempt, limit)
        except Error as error:
            if not refuses_credential(error) or self._token(True) == token:
                raise
        return self._reconnecting(attempt, limit)

    def _reconnecting(self, attempt: Callable[[Node, float], T], limit: float) -> T:
        """Repeats the whole attempt, and not just its request, so that the attempt learns of each one that it has lost."""
        try:
            return attempt(self, limit)
        except _ConnectionLost:
            self.close()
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
        if self.address.scheme == "unix":
            return _UnixConnection(self.address.host)
        return connection_to(self.host, self._tls() if self._tls else None)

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
                headers: Mapping[str, str] = _JSON, fresh: bool = False) -> tuple[http.client.HTTPResponse, bytes]:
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
            if was and (was != owner or _has_ended(connection)):
                connection.close()
                continue
            try:
                using(connection.sock)
                if body is not None and not was:
                    self._connect(connection, limit)
                with self._noticing_silence():
                    response = self.send(connection, path, limit, body, None if body is None else headers)
                    answer = read(response)
            except BaseException as error:
                connection.close()
                if not was or not isinstance(error, (ConnectionError, ssl.SSLEOFError)):
                    raise
                if body is not None:
                    raise _ConnectionLost("the connection broke") from error
                continue
            finally:
                using(None)
            if len(self._idle) < _MAX_IDLE:
                self._idle.append((owner, connection))
            else:
                connection.close()
            return response, answer

    def _connect(self, connection: http.client.HTTPConnection, limit: float) -> None:
        connection.timeout = limit
        try:
            with self._noticing_silence():
                connection.connect()
        except OSError as error:
            raise _NotConnected() from error

    def json(self, path: str, limit: float, member: str, body: bytes | None = None,
             parse_float: Callable[[str], Any] = float, fresh: bool = False) -> dict[str, Any]:
        """Returns the answer, which must be a JSON object with the member. Raises the node's error otherwise."""
        response, answer = self.request(path, limit, body, fresh=fresh)
        return expect(response, answer, member, parse_float)

    def write(self, path: str, limit: float, member: str, body: bytes,
              headers: Mapping[str, str] = _JSON) -> tuple[dict[str, Any], str]:
        """Is like json, but also returns the history that the node names, or "". Pass that to Histories.add."""
        response, answer = self.request(path, limit, body, headers)
        return expect(response, answer, member), response.getheader("Exonode-History", "")


def expect(response: http.client.HTTPResponse, answer: bytes, member: str,
           parse_float: Callable[[str], Any] = float) -> dict[str, Any]:
    said = _object(answer, parse_float)
    # A batch has its results under any status. An error can have a sequence too.
    if member in said and "code" not in said and (response.status in (200, 201) or member == "results"):
        return said
    raise failure(response, answer)


def read(response: http.client.HTTPResponse) -> bytes:
    answer = bytearray()
    with response:
        while part := response.read(64 << 10):  # Python 3.9 clears a buffer of this size for each call
            answer += part
            if len(answer) > _MAX_ANSWER:
                raise Misdirected("its answer has more than 64 MiB")
    if response.length:
        raise http.client.IncompleteRead(b"", response.length)
    length = response.getheader("Content-Length", "")  # http.client hasn't seen that of a delayed response
    if length.isdecimal() and len(answer) < int(length):
        raise http.client.IncompleteRead(b"", int(length) - len(answer))
    return bytes(answer)


def _object(answer: bytes, parse_float: Callable[[str], Any] = float) -> dict[str, Any]:
    try:
        said = _json.decode(answer, parse_float)
    except ValueError:
        return {}
    return said if isinstance(said, dict) else {}


def failure(response: http.client.HTTPResponse, answer: bytes) -> Exception:
    """Returns the exception for an answer that isn't the expected one."""
    error = _classify(response, answer)
    if isinstance(error, Error):
        error.retry_after = error.retry_after or _retry_after(response.getheader("Retry-After", ""))
    return error


def _retry_after(header: str) -> float:
    """Returns the seconds in a header Retry-After, which has either a number or a date."""
    try:
        seconds = float(header) if header.strip().isdecimal() else _seconds_until(header)
    except (OverflowError, ValueError):
        return 0
    return max(0, min(seconds, _MAX_RETRY_AFTER))


def _seconds_until(date: str) -> float:
    parts = email.utils.parsedate_tz(date)
    return email.utils.mktime_tz(parts) - time.time() if parts else 0


def _problem(said: dict[str, Any]) -> dict[str, Any]:
    """Returns the node's error, which an RPC's error has in its details."""
    try:
        detail = dict(said["details"][0]["debug"])
        if "sequence" in detail:  # protobuf's JSON has large numbers as texts
            detail["sequence"] = int(detail["sequence"])
    except (KeyError, IndexError, TypeError, ValueError):
        return said
    return detail


def _classify(response: http.client.HTTPResponse, answer: bytes) -> Exception:
    status, said = response.status, _problem(_object(answer))
    if 300 <= status < 400:
        return _TurnedAway(f"it redirects to {response.getheader('Location')!r}, and the client follows no redirect")
    transient = status in (408, 429) or status >= 500 and status != 501  # a relay answers 501 to a read
    if isinstance(said.get("code"), str) and "message" in said:
        error = from_json(said)
        if not (transient and isinstance(error, Refused)):  # a gateway's error can look like a node's, with a code of its own
            return error
    if status == 413:
        return from_json({"code": "too_large", "message": "the request is too large for a proxy"})
    if status == 414:
        return from_json({"code": "bad_field", "message": "the filter is too large for a proxy",
                          "hint": "shorten it, or raise the proxy's limit on URLs"})
    if status == 429:
        return _Throttled("HTTP status 429")
    if transient:  # as from a load balancer
        return Unavailable(f"HTTP status {status}")
    misdirected = _TurnedAway if status in (400, 401, 403, 404, 405) else Misdirected
    if b"HTTPS" in answer[:100]:
        return misdirected("it speaks TLS: set tls_ca or EXONODE_TLS_CA, or use https://")
    return misdirected(f"its answer is not that of Exonode's API: HTTP status {status}, {answer[:80]!r}")


def _cause(error: Exception) -> Exception:
    if isinstance(error, _NotConnected) and isinstance(error.__cause__, OSError):
        return error.__cause__
    return error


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


def sleep(seconds: float, stop: threading.Event | None) -> None:
    if stop:
        stop.wait(seconds)
    else:
        time.sleep(max(0, seconds))


class Transport:
    """Fails over between nodes. Safe for concurrent use."""

    def __init__(self, nodes: Sequence[Node], timeout: float, histories: Histories) -> None:
        self.nodes, self.timeout = nodes, timeout
        self.histories = histories
        self._current = 0
        self._resting: dict[Node, float] = {}  # until when a proxy has asked all calls to wait
        for node in nodes:
            node.share_network(nodes)
        self._prober = _prober_of(nodes, self._resting)

    def close(self) -> None:
        """Closes idle connections."""
        for node in self.nodes:
            node.close()
        if self._prober:
            self._prober.close()

    def leave(self, node: Node) -> None:
        """Makes the next request start at another node."""
        self._current = self.nodes.index(node) + 1
        node.leave_address()

    def machines(self) -> int:
        """Returns how many machines the addresses are known to stand for."""
        return sum(max(node.host.machines, 1) for node in self.nodes)

    def _round(self, first: int) -> Iterator[Node]:
        """Yields each node, and then those again whose host names have further addresses."""
        first %= len(self.nodes)
        nodes = [*self.nodes[first:], *self.nodes[:first]]
        turn = 0
        while nodes:
            yield from nodes
            turn += 1
            nodes = [node for node in nodes if node.host.machines > turn]

    def record(self, node: Node, path: str, limit: float, member: str, body: bytes) -> int:
        """Asks a node for a permit, or reports an outcome. Returns the entry's sequence, which is in the member."""
        said, history = node.write(path, limit, member, body)
        sequence = int(said[member])
        self.histories.add(history, str(node.address), [sequence])
        return sequence

    def _rest(self, node: Node) -> Unavailable | None:
        """Returns the error for an address whose proxy has asked for a pause, until that is over."""
        left = self._resting.get(node, 0) - time.monotonic()
        if left <= 0:
            return None
        error = Unavailable("a proxy has asked for a pause, with Retry-After")
        error.retry_after = left
        return error

    def write(self, attempt: Callable[[Node, float], T]) -> T:
        """Is like retry, for a request that adds an entry. Its error says if one of the attempts may have done so."""
        in_doubt = False

        def watched(node: Node, limit: float) -> T:
            nonlocal in_doubt
            try:
                return attempt(node, limit)
            except Exception as error:
                in_doubt = in_doubt or leaves_doubt(error)
                raise

        try:
            return self.retry(watched)
        except Error as error:
            if in_doubt:
                raise doubted(error) from None
            raise

    def _watched(self, node: Node, attempt: Callable[[Node, float], T], limit: float, size: int) -> T:
        """Makes an attempt that raises _Left if it should continue at another node."""
        assert self._prober
        wait = Wait(size)
        try:
            with self._prober.watching(self.nodes.index(node), wait):
                result = node.with_token(attempt, limit)
                if not wait.departure:  # some attempts make a result of a failure
                    return result
                raise ConnectionAbortedError()
        except FAILURES as error:
            if wait.departure:
                raise _Left(wait.departure.reason, wait.departure.to) from error
            raise

    def retry(self, attempt: Callable[[Node, float], T], stop: threading.Event | None = None, size: int | None = None) -> T:
        """Calls attempt with a node and a time limit, until it gets an answer that isn't a transient failure.

        stop: ends the retries once it is set.
        size: the bytes to send, if a node answers the request at once. It then leaves a silent node early, but each node only once.
        """
        deadline, limit, first = time.monotonic() + self.timeout, _FIRST_LIMIT, self._current
        failed: dict[Node, Exception] = {}
        pause = pauses(0.05, 2)
        departed: set[Node] = set()
        while True:
            moved = False
            may_recover = False  # failed has only the last error of a host's addresses
            for node in self._round(first):
                left = deadline - time.monotonic()
                if left <= 0:
                    raise _unavailable(f"the cluster is unavailable after {self.timeout:g} s", failed)
                if stop and stop.is_set():
                    raise _unavailable("the request was stopped", failed)
                if rest := self._rest(node):
                    failed[node] = rest
                    continue
                alone = len(self.nodes) == 1 and node.is_one_machine()
                allowed = min(limit, left if alone else max(left / 2, 0.05))
                try:
                    if size is None or not self._prober or node in departed:
                        return node.with_token(attempt, allowed)
                    return self._watched(node, attempt, allowed, size)
                except FAILURES as raised:
                    error = _cause(raised)
                    log.debug("request to %s failed: %s", node.address, error)
                    may_recover = may_recover or not _diagnosis(error)[1]
                    # The last attempt has little time, and its timeout says less than an earlier failure.
                    if not (node in failed and isinstance(error, socket.timeout)):
                        failed[node] = error
                    if isinstance(error, Error) and error.retry_after and not error.code:  # a node's own delay concerns one call
                        self._resting[node] = time.monotonic() + error.retry_after
                    if is_above_rate(error):
                        first = self.nodes.index(node)  # the node works, so wait for it
                        break
                    self.leave(node)
                    if isinstance(error, _Left):
                        departed.add(node)
                        first = self._current = error.to
                        moved = True
                        break
            if moved:
                continue
            if not may_recover and all(_diagnosis(error)[1] for error in failed.values()):
                raise _unavailable("no address leads to a node", failed)
            asked = [error.retry_after for error in failed.values() if isinstance(error, Error) and error.code]
            first_rested = min(self._resting.get(node, 0) for node in self.nodes) - time.monotonic()
            wait = max(next(pause), first_rested, *asked)
            sleep(min(wait, deadline - time.monotonic()), stop)
            limit = min(2 * limit, 60)


def _prober_of(nodes: Sequence[Node], resting: Mapping[Node, float]) -> Prober | None:
    """Returns None unless there are several addresses. A relay's socket rules it out too: events would overtake its queue."""
    if len(nodes) < 2 or any(node.address.scheme == "unix" for node in nodes):
        return None
    probed = [node.for_probes() for node in nodes]

    def ask(at: int) -> Answer | None:
        asked = time.monotonic()
        if resting.get(nodes[at], 0) > asked:
            raise Unavailable("a proxy has asked for a pause")
        response, _ = probed[at].request("/livez", _PROBE_LIMIT)
        if response.status != 200:
            return None
        leader = {"true": HAS_LEADER, "false": NO_LEADER}.get(response.getheader("Exonode-Has-Leader", ""), UNSTATED)
        return Answer(asked, time.monotonic() - asked, leader)

    def hang_up() -> None:
        for node in probed:
            node.close()

    return Prober(len(nodes), ask, hang_up)


def checked(body: str) -> bytes:
    """Refuses a large body here, since a node may close the connection before the client can read its refusal."""
    data = body.encode()
    if len(data) > MAX_BODY:
        error = Refused(f"the request has {len(data)} bytes; the limit is {MAX_BODY}")
        error.code = "too_large"
        raise error
    return data


@contextlib.contextmanager
def asking(path: str) -> Iterator[None]:
    """Lets the error of retry name the path of a question that precedes a write. A failure keeps its type."""
    try:
        yield
    except FAILURES as failure:
        vars(failure)["_question"] = path
        raise


def _place(node: Node, error: Exception) -> str:
    question = getattr(error, "_question", "")
    return f"{node.address}: {question}" if question else str(node.address)


def _summary(error: Exception) -> str:
    if isinstance(error, Error) and error.code:
        return error.reason or error.code
    return _diagnosis(error)[0]


def _unavailable(what: str, failed: Mapping[Node, Exception]) -> Unavailable:
    error = Unavailable(what + ": " + "; ".join(f"{_place(node, e)}: {_diagnosis(e)[0]}" for node, e in failed.items()))
    error._summary = what + ": " + "; ".join(f"{_place(node, e)}: {_summary(e)}" for node, e in failed.items())
    said = [e for e in failed.values() if isinstance(e, Error)]
    error.code = next((e.code for e in said if e.code), "")
    error.retry_after = max((e.retry_after for e in said), default=0)
    return error
