"""Reads entries: page by page, or as a stream of server-sent events."""

from __future__ import annotations

import base64
import contextlib
import dataclasses
import http.client
import socket
import threading
from collections.abc import Generator, Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any, Callable, Union
from urllib.parse import urlencode
from uuid import UUID

from . import _json
from ._errors import Unauthorized, Unavailable, from_json, refuses_credential
from ._settings import log
from ._transport import FAILURES, Node, Transport, failure, read
from ._workspaces import AllWorkspaces

Filter = Union[str, int, UUID, datetime, Sequence[str], AllWorkspaces, None]

_NAMING_FILTERS = ("subject", "actor", "person", "principal", "source", "id_prefix")
_PAGE = 1000
_LONGEST_FILTER = 4096  # bytes. A node refuses more, but it can't say so if the URL is huge.
_POLL = "*/*, application/vnd.exonode.poll"
SILENCE = 15.0  # seconds. A node sends a heartbeat every ten.


@dataclasses.dataclass(frozen=True)
class Entry:
    """An event in the chain, as a node reports it. A receipt proves it."""

    sequence: int
    hash: str
    time: datetime
    workspace: str
    source: str
    id: str
    kind: str
    subject: str | None
    principal: str
    data: Any
    """The payload: a JSON value, a text or bytes. It is None if it is empty, redacted or lost."""
    redacted: bool
    causes: tuple[int, ...]
    raw: Mapping[str, Any] = dataclasses.field(repr=False, compare=False)
    """The whole entry in the API's JSON form, with its verdict and extensions."""

    @property
    def actor(self) -> str | None:
        """Who the sender says did it. The cluster has checked only the sender, which is `principal`."""
        return self.raw.get("actor")

    @property
    def occurred(self) -> datetime:
        """When the sender says that it happened. Without such a time, it is `time`, when the cluster recorded it."""
        extra = self.raw.get("extra", {})
        unread = "time" in extra.get("extensions", {}) and extra["extensions"]["time"] == extra.get("client_time")
        return self.time if unread or "client_time" not in extra else _json.parse_time(extra["client_time"])

    @property
    def expired(self) -> bool:
        """Whether the payload is gone because its retention period is over. Then `redacted` is true too."""
        return bool(self.raw["payload"].get("expired", False))

    @property
    def lost(self) -> int | None:
        """The entry that records the payload's loss, if it is lost for good. Then `redacted` is false."""
        entry: int | None = self.raw["payload"].get("lost")
        return entry


def entry(said: Mapping[str, Any]) -> Entry:
    payload = said["payload"]
    return Entry(
        time=_json.parse_time(said["time"]), subject=said.get("subject"), causes=tuple(said.get("causes", ())),
        data=base64.b64decode(payload["data_base64"]) if "data_base64" in payload else payload.get("data"),
        redacted=payload.get("redacted", False), raw=said,
        **{name: said[name] for name in ("sequence", "hash", "workspace", "source", "id", "kind", "principal")})


def check_named(filters: Mapping[str, Filter]) -> None:
    """Refuses None for a filter that picks out a person. A page that has lost its patient's ID must not show all patients."""
    for name in _NAMING_FILTERS:
        if name in filters and filters[name] is None:
            raise ValueError(f"{name} is empty: give it a value, or omit it")


def _person(given: Filter) -> Filter:
    """Returns a list of a person's IDs and names as one parameter."""
    if isinstance(given, (list, tuple)):
        return "\n".join(_json.label(value, "person") for value in given)
    return given


def _texts(parameters: Mapping[str, Filter]) -> dict[str, str]:
    parameters = {**parameters, "person": _person(parameters.get("person"))}
    for name, value in parameters.items():
        if value == "":  # older nodes would ignore the filter
            raise ValueError(f"{name} is empty: give it a value, or omit it")
        if not isinstance(value, (str, int, UUID, datetime, type(None))):
            raise TypeError(f"{name} has the type {type(value).__name__}: want one text, integer, UUID or datetime")
        size = len(str(value).encode(errors="replace"))
        if size > _LONGEST_FILTER:
            raise from_json({"code": "bad_field", "field": name, "message": f"the filter is too large: {name} has {size} bytes",
                             "hint": "shorten it, or split it into several searches"})
    return {name: _json.label(value, name) for name, value in parameters.items() if value is not None}


def _query(parameters: Mapping[str, Filter]) -> str:
    return urlencode(_texts(parameters))


def selection(start: int, stop: int | None, filters: Mapping[str, Filter]) -> dict[str, str]:
    """Returns the parameters for handing over or erasing entries. An unset variable must not select more of them."""
    if stop == 0:  # to=0 has no end
        raise ValueError("the range is empty: stop is 0")
    for name, value in filters.items():
        if value in (None, ""):
            raise ValueError(f"{name} is empty: give it a value, or omit it")
    return _texts({"from": start or None, "to": stop, **filters})


class Listing(Iterator[Entry]):
    """The result of Client.list. It fetches further pages as they are needed."""

    partial: bool
    """Your rights may have hidden some entries."""
    notice: str = ""
    """If a search in payloads takes long, the node's latest advice: how long the rest takes, and what to do instead."""
    undecided: int = 0
    """How many entries the pages so far have left out, because the filters couldn't decide whether they match."""
    hints: tuple[str, ...] = ()
    """For people: why entries are undecided, or why a filter may not mean what you intended."""

    def __init__(self, transport: Transport, parse_float: Callable[[str], Any], parameters: Mapping[str, Filter],
                 limit: int | None) -> None:
        self._transport, self._parse_float, self._left = transport, parse_float, limit
        self._path = "/v1/entries?" + _query({**parameters, "limit": min(limit or _PAGE, _PAGE)})
        self._fetch(self._path)

    def _fetch(self, path: str) -> None:
        page = self._transport.retry(lambda node, limit: node.json(path, limit, "entries", parse_float=self._parse_float))
        self._page = map(entry, page["entries"])
        self._token, self.partial = page.get("next_page_token"), page.get("partial", False)
        self.notice = page.get("notice", self.notice)
        self.undecided += page.get("undecided", 0)
        self.hints += tuple(hint for hint in page.get("hints", ()) if hint not in self.hints)

    def __next__(self) -> Entry:
        while self._left != 0:
            for found in self._page:
                self._left = self._left and self._left - 1
                return found
            if not self._token:
                break
            self._fetch(self._path + "&" + _query({"page_token": self._token}))  # a page can be empty
        raise StopIteration


class Watch(Iterator[Entry]):
    """The result of Client.watch. It delivers each entry once and in order, and reconnects until it is closed."""

    position: str | None
    """Pass this as `after` to continue with the next entry, also in another process."""
    partial: bool
    """Your rights may hide some entries."""

    def __init__(self, transport: Transport, parse_float: Callable[[str], Any], parameters: Mapping[str, Filter],
                 after: str | None, on_outage: Callable[[Unavailable | None], object] | None) -> None:
        self._on_outage, self._warned = on_outage, False
        self._any_node = parameters.get("consistency") == "stale"
        self._failed: set[Node] = set()  # since a node last served the watch
        # A proxy may hold whole responses where no first message came. There, the watch asks for responses that end.
        self._polled: set[Node] = set()
        self._transport, self._parse_float, self.position = transport, parse_float, after
        self._path = "/v1/watch?" + _query(parameters)
        self._closed = threading.Event()
        self._socket: socket.socket | None = None
        self.partial = True  # until a node says otherwise
        self._stream = transport.retry(self._open)

    def _open(self, node: Node, limit: float) -> Generator[Entry | None, None, None]:
        if node not in self._polled:
            limit = min(limit, self._transport.timeout / 2)  # leaves time for a poll
        try:
            stream = self._follow(node, limit)
            next(stream, None)  # the first heartbeat has the position, from which a reconnection continues
        except socket.timeout:
            self._polled.add(node)
            raise
        return stream

    def _follow(self, node: Node, limit: float) -> Generator[Entry | None, None, None]:
        """Yields None once the stream has started, and then its entries. Only a poll, or closing, ends it without an error."""
        with contextlib.ExitStack() as stack:
            connection = stack.enter_context(node.stream(limit))
            self._node, self._socket = node, connection.sock
            sock = connection.sock  # the connection forgets it if the response has no length
            if self._closed.is_set():
                return
            headers = {"Last-Event-ID": self.position} if self.position else {}
            if node in self._polled:
                headers["Accept"] = _POLL
            response = stack.enter_context(node.send(connection, self._path, limit, headers=headers))
            if response.status != 200 or response.headers.get_content_type() != "text/event-stream":
                raise failure(response, read(response))
            partial = response.getheader("Exonode-Partial") == "true"
            if partial and not self.partial:
                raise Unauthorized("you have lost the right to read some entries of this watch")
            self.partial = partial
            current = self._any_node or not response.getheader("Exonode-Stale")
            started = False
            for count, fields in enumerate(_messages(response)):
                said = _json.decode(fields[b"data"], self._parse_float) if b"data" in fields else None
                if b"id" in fields:
                    self.position = fields[b"id"].decode()
                if said is not None and fields.get(b"event") == b"error":
                    raise from_json(said)
                if count == 0:
                    started = True
                    sock.settimeout(SILENCE)
                    if current:
                        self._failed.clear()
                        self._tell(None)
                    yield None
                if said is not None:
                    yield entry(said)
        if not started or node not in self._polled:
            raise http.client.HTTPException("the stream has ended")

    def _tell(self, outage: Unavailable | None) -> None:
        """Reports the start of an outage, or its end."""
        if self._warned != bool(outage):
            self._warned = bool(outage)
            log.warning("the watch %s", f"keeps trying: {outage}" if outage else "is connected again")
            if self._on_outage:
                self._on_outage(outage)

    def __next__(self) -> Entry:
        refusals = 0
        while not self._closed.is_set():
            try:
                if found := next(self._stream, None):
                    return found
            except FAILURES as error:
                log.debug("watch at %s failed: %s", self._node.address, error)
                self._transport.leave(self._node)
                self._failed.add(self._node)
                stale = isinstance(error, Unavailable) and error.reason == "node_stale"
                if (stale or isinstance(error, socket.timeout)) and len(self._failed) == len(self._transport.nodes):
                    self._tell(error if isinstance(error, Unavailable) else Unavailable(f"{self._node.address} is silent"))
                refusals += isinstance(error, Unavailable) and not stale
                if refusals > len(self._transport.nodes):  # no node can read the next entry, as when the archive is down
                    log.warning("the watch keeps trying: %s", error)
                    refusals = 0
                self._closed.wait(0.1)
            except Unauthorized as error:
                if not refuses_credential(error):
                    raise
                self._closed.wait(0.1)  # the stream has outlived its token, and the next one gets the current token
            except ValueError:
                if not self._closed.is_set():  # otherwise, another thread has just begun to close the stream
                    raise
            if self._closed.is_set():
                break
            try:
                self._stream = self._transport.retry(self._open)
            except Unavailable as error:
                self._tell(error)
                self._closed.wait(max(1, error.retry_after))
        self._close_stream()
        raise StopIteration

    def close(self) -> None:
        """Ends the iteration. Another thread may call it."""
        self._closed.set()
        if self._socket:
            with contextlib.suppress(OSError):
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)  # wakes a reader, and leaves TLS to it
        self._close_stream()

    def _close_stream(self) -> None:
        with contextlib.suppress(ValueError):  # another thread is closing it, or is reading and will close it
            self._stream.close()

    def __enter__(self) -> Watch:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _messages(response: http.client.HTTPResponse) -> Iterator[dict[bytes, bytes]]:
    """Yields the fields of each complete message. A node writes data on one line."""
    fields: dict[bytes, bytes] = {}
    for line in iter(response.readline, b""):
        if line in (b"\n", b"\r\n"):
            yield fields
            fields = {}
        else:
            name, _, value = line.partition(b":")
            fields[name] = value.strip()
