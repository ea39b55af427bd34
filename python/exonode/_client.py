"""The client's public methods."""

from __future__ import annotations

import builtins
import copy
import dataclasses
import json
import math
import threading
import uuid
from collections.abc import Coroutine, Iterable, Mapping, Sequence
from datetime import datetime, timezone
from typing import TYPE_CHECKING, Any, Callable, Literal, Protocol, TypeVar, overload

from . import _calls, _entries, _events, _extracts, _settings, _workspaces, _writer
from ._ack import Ack
from ._drainer import Drainer
from ._draining import Draining
from ._entries import Entry, Filter, Listing, Watch
from ._errors import BatchError, EncodingError, Error, Pending, SettingsError, Unavailable, from_json
from ._events import Encoded, Event
from ._guard import Guard, Label
from ._history import Acknowledged, Histories, HistoryChange
from ._outbox import Drained, Handlers, Outbox, Restored, harmless, warn_of_error, warn_of_restored
from ._settings import File, variable
from ._transport import Node, Transport, failure
from ._workspaces import NOT_GIVEN, NotGiven

F = TypeVar("F", bound=Callable[..., Any])
T = TypeVar("T")

if TYPE_CHECKING:
    from typing_extensions import ParamSpec  # type checkers have it built in

    P = ParamSpec("P")
    T_co = TypeVar("T_co", covariant=True)

    class _OrPending(Protocol[T_co]):
        """A decorator that adds the result of on_pending to a function's return type."""

        @overload
        def __call__(  # type: ignore[misc]
            self, function: Callable[P, Coroutine[Any, Any, T]]) -> Callable[P, Coroutine[Any, Any, T | T_co]]: ...

        @overload
        def __call__(self, function: Callable[P, T]) -> Callable[P, T | T_co]: ...


class Client:
    """A client of one cluster. Threads can share it. It connects when it is first used.

    An argument that is None is read from the variable that the exonode command reads, such as EXONODE_ADDR.

    addr: the nodes' API addresses, as a list or with commas. Default: 127.0.0.1:7482.
    token, token_file: the caller's token. The client follows replacements of the file.
    tls_ca, client_cert, client_key: PEM files. They enable TLS.
    workspace, source: of events and calls. Default: "default" and "exonode-python". An ID is unique within them.
        If you set a workspace, it also narrows lists, watches, extracts and erasures, unless their filter workspace names
        another one or is ALL_WORKSPACES. workspace=None is an error unless EXONODE_WORKSPACE has a value.
    timeout: seconds for a request, including its retries. Default: 30.
    parse_float: reads the fractions in entries' data. Pass Decimal to keep them exact.
    on_history_change: is called if acknowledgements begin to come from another chain or epoch, but at most once per
        minute for each history. Default: log a warning.
    """

    def __init__(self, addr: str | Sequence[str] | None = None, *, token: str | None = None,
                 token_file: File | None = None, tls_ca: File | None = None, client_cert: File | None = None,
                 client_key: File | None = None, workspace: str | None | NotGiven = NOT_GIVEN,
                 source: str | None = None, timeout: float | None = None, parse_float: Callable[[str], Any] = float,
                 on_history_change: Callable[[HistoryChange], object] | None = None) -> None:
        files = [variable(name) if given is None else given
                 for name, given in (("TLS_CA", tls_ca), ("CLIENT_CERT", client_cert), ("CLIENT_KEY", client_key))]
        addresses = _settings.addresses(addr, any(files))
        tls = _settings.tls(*files) if any(files) or any(a.scheme == "https" for a in addresses) else None
        bearer = _settings.token(token, token_file)
        self._transport = Transport([Node(a, bearer, tls) for a in addresses], _settings.timeout(timeout),
                                    Histories(on_history_change))
        self._doubts, self._parse_float = _calls.Doubts(), parse_float
        self._configured = _workspaces.configured(workspace)
        self.workspace: str = self._configured or "default"
        # With the host's name in the source, a restarted container wouldn't find its IDs and requests.
        self.source: str = source or variable("SOURCE") or "exonode-python"
        self._bound: str | None = None

    def for_workspace(self, workspace: str) -> Client:
        """Returns a client that can't read or write any other workspace. It is cheap, and shares this client's connections.

        It refuses report and erasure, whose sequences may belong to any workspace.
        """
        self._check_workspace(_workspaces.checked(workspace))
        client = copy.copy(self)
        client.workspace = client._bound = workspace
        return client

    def _check_workspace(self, workspace: object) -> None:
        if self._bound and workspace != self._bound:
            raise _workspaces.outside(self._bound)

    def _check_unbound(self, method: str) -> None:
        if self._bound:
            raise _workspaces.outside(self._bound, f"call {method} on the client that it came from")

    def _within(self, filters: Mapping[str, Filter]) -> dict[str, Filter]:
        """Returns the filters with the client's workspace. Every selection of entries passes through here."""
        _entries.check_named(filters)
        if not self._bound:
            return _workspaces.narrowed(filters, self._own_workspace())
        if filters.get("workspace") is not None:
            self._check_workspace(filters["workspace"])
        return {**filters, "workspace": self._bound}

    def _own_workspace(self) -> str | None:
        """Is like _workspaces.configured, but also follows assignments to the attribute workspace."""
        if self._configured or self.workspace != "default":
            return self.workspace
        return self._configured

    def _check_configured(self) -> None:
        """Refuses to write a customer's event or call to the default workspace because a variable is empty."""
        if not self._bound and self._configured == "" and self.workspace == "default":
            raise SettingsError("EXONODE_WORKSPACE is empty: give it a value, or name a workspace")

    def close(self) -> None:
        """Closes idle connections. Calling it is optional."""
        self._transport.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def histories(self) -> builtins.list[Acknowledged]:
        """Returns what each history has acknowledged to this client, in the order in which they first did."""
        return self._transport.histories.totals()

    def submit(self, kind: str, data: Any = None, *, id: str | None = None, subject: str | None = None,
               causes: Sequence[int] = (), time: datetime | None = None,
               attributes: Mapping[str, Any] | None = None, actor: str | int | uuid.UUID | None = None,
               workspace: str | None | NotGiven = NOT_GIVEN) -> Ack:
        """Records an event, and returns once a quorum has it on disk. Event describes the arguments.

        Retries never add a second entry. With an id of your own, neither does a restart of your program.
        """
        event = Event(kind, data, _events.new_id() if id is None else id, subject, causes, time, attributes, actor,
                      workspace)
        encoded = self._encode(event)
        result = _writer.submit(self._transport, [encoded])[encoded]
        if isinstance(result, Error):
            raise result
        return result

    def submit_many(self, events: Iterable[Event]) -> builtins.list[Ack]:
        """Records any number of events in batches. Each fails alone. If some do, it raises BatchError with all the results."""
        encoded = [self._encode_or_refuse(event) for event in events]
        sent = _writer.submit(self._transport, [event for event in encoded if isinstance(event, Encoded)])
        results = [sent[event] if isinstance(event, Encoded) else event for event in encoded]
        if failed := [result for result in results if isinstance(result, Error)]:
            summary = f"{len(failed)} of {len(results)} events are not acknowledged; the first is {failed[0].id}: {failed[0]}"
            error = BatchError(summary.encode(errors="backslashreplace").decode())  # the ID may be what is wrong
            error.id = failed[0].id
            error.in_doubt = any(failure.in_doubt for failure in failed)
            error.results = results
            raise error from failed[0]
        return [result for result in results if isinstance(result, Ack)]

    def _encode(self, event: Event) -> Encoded:
        if self._bound and event.workspace is None:  # it can't reach another workspace
            event = dataclasses.replace(event, workspace=NOT_GIVEN)
        encoded = _events.encode(event, self.workspace, self.source)
        try:
            if not event.workspace and "workspace" not in (event.attributes or {}):
                self._check_configured()
            self._check_workspace(encoded.workspace)
            if not (event.attributes or {}).get("workspace", self.workspace):  # a node would use "default"
                raise EncodingError("the attribute workspace is empty: give it a value, or omit it")
        except Error as error:
            error.id = encoded.id
            raise
        return encoded

    def _encode_or_refuse(self, event: Event) -> Encoded | Error:
        try:
            return self._encode(event)
        except Error as error:
            return error

    def prepare(self, kind: str, data: Any = None, *, id: str | None = None, subject: str | None = None,
                causes: Sequence[int] = (), time: datetime | None = None,
                attributes: Mapping[str, Any] | None = None, actor: str | int | uuid.UUID | None = None,
                workspace: str | None | NotGiven = NOT_GIVEN) -> str:
        """Returns an event as a text for an outbox, or raises EncodingError. It takes the arguments of submit, and sends nothing.

        The text has an ID and the current time. If you may prepare one event twice, pass the same id and time.
        """
        event = Event(kind, data, _events.new_id() if id is None else id, subject, causes,
                      datetime.now(timezone.utc) if time is None else time, attributes, actor, workspace)
        encoded = self._encode(event)
        _events.check_saveable(event, encoded)
        return encoded.text

    def drain(self, outbox: Outbox, *, retry_refused: bool = False, on_restored: Callable[[Restored], object] | None = None) -> Drained:
        """Delivers an outbox's events until none is due. If it raises an error, the remaining events stay there.

        If the database may hide events from a PostgresOutbox, it delivers the visible ones, and then raises SettingsError.

        retry_refused: first offer all refused events of a PostgresOutbox again. If a denial or another event has taken
            an event's ID, it gets the suffix .again-1. If a restore has lost one of its causes, it is sent without causes.
        on_restored: is called once a PostgresOutbox has caught up with a new epoch. Default: log a warning.
        """
        postponed: builtins.list[Error] = []
        hidden: builtins.list[Error] = []
        handlers = Handlers(postponed.append, harmless(on_restored or warn_of_restored), hidden.append)
        drainer = Drainer(self._transport, outbox, self._bound, handlers)
        if retry_refused:
            drainer.retry_refused()
        with drainer.connected():
            delivered = drainer.drain()
        if hidden:
            raise hidden[0]
        return Drained(delivered, postponed)

    def keep_draining(self, outbox: Outbox, *, interval: float = 0.25,
                      on_error: Callable[[Exception], object] | None = None,
                      on_restored: Callable[[Restored], object] | None = None) -> Draining:
        """Starts a thread that drains an outbox, through any outage, until you stop it. Each of your processes may do so.

        interval: seconds between two looks at an empty outbox.
        on_error: is called in that thread with each failure and refusal. Default: log a warning.
        on_restored: as for drain.
        """
        if not 0 < interval < threading.TIMEOUT_MAX:
            raise ValueError(f"interval is {interval}: want a positive number of seconds")
        report = harmless(on_error or warn_of_error)
        handlers = Handlers(report, harmless(on_restored or warn_of_restored), report)
        return Draining(Drainer(self._transport, outbox, self._bound, handlers), interval, report)

    @overload
    def guard(self, kind: str, *, id: Label = ..., subject: Label = ..., session: Label = ...,
              omit: Iterable[str] = ..., wait: float = ..., ttl: float | None = ...,
              result: Callable[[Any], object] | None = ..., on_pending: None = ...) -> Callable[[F], F]: ...

    @overload
    def guard(self, kind: str, *, id: Label = ..., subject: Label = ..., session: Label = ...,
              omit: Iterable[str] = ..., wait: float = ..., ttl: float | None = ...,
              result: Callable[[Any], object] | None = ..., on_pending: Callable[[Pending], T]) -> _OrPending[T]: ...

    def guard(self, kind: str, *, id: Label = None, subject: Label = None, session: Label = None,
              omit: Iterable[str] = (), wait: float | None = None, ttl: float | None = None,
              result: Callable[[Any], object] | None = None, on_pending: Callable[[Pending], Any] | None = None) -> Any:
        """Returns a decorator. The function then runs only if the policy permits it, and its outcome is recorded.

        id: names an operation that may run only once, as a template ("pay-{invoice}") or a function of the arguments.
        subject, session: say what the call is about, and group calls, in the same forms. All three are permanent.
        omit: parameters that are neither recorded nor approved, such as secrets. self and cls are always left out.
        wait: seconds to wait for approvers. Default: until they decide, or 0 with on_pending.
        ttl: seconds for which the permit lasts, from its approval. Default: an hour.
        result: turns the return value into a dict, which is recorded with the outcome.
        on_pending: if the wait ends, the call returns on_pending(error) instead of raising Pending.
        """
        if not isinstance(kind, str):
            raise TypeError('guard needs a kind, as in @ledger.guard("payment.send")')
        patience = wait if wait is not None else 0 if on_pending else math.inf
        if not patience >= 0 or ttl is not None and not 0 < ttl < math.inf:
            raise ValueError(f"wait is {wait} and ttl is {ttl}: want positive numbers of seconds")
        self._check_configured()
        self._check_workspace(self.workspace)
        fixed: dict[str, object] = {"kind": kind, "workspace": self.workspace, "source": self.source}
        if ttl:
            fixed["ttl_seconds"] = math.ceil(ttl)
        return Guard(lambda fields: _calls.Call(self._transport, self._doubts, {**fixed, **fields}, patience),
                     {"id": id, "subject": subject, "session": session},
                     frozenset([omit] if isinstance(omit, str) else omit), on_pending, result)

    def report(self, permit: int, outcome: Literal["succeeded", "failed", "unknown", "not-run"],
               result: Mapping[str, Any] | None = None) -> int:
        """Records the outcome of a call that couldn't do so itself, as after a crash. Returns the entry's sequence."""
        self._check_unbound("report")
        return _calls.report(self._transport, permit, outcome, result)

    def get(self, sequence: int) -> Entry:
        """Returns an entry, or raises NotFound."""
        if self._bound:  # a search gives the same answer for another workspace's entry as for none
            for entry in self.list(start=sequence, stop=sequence + 1):
                return entry
            message = f'the workspace "{self._bound}" has no entry {sequence} that you may read'
            raise from_json({"code": "not_found", "message": message})
        return _entries.entry(self._transport.retry(
            lambda node, limit: node.json(f"/v1/entries/{sequence:d}", limit, "hash", parse_float=self._parse_float)))

    def list(self, *, start: int = 0, stop: int | None = None, reverse: bool = False, limit: int | None = None,
             **filters: Filter) -> Listing:
        """Iterates over the entries that match all filters, as of now.

        start, stop: sequences, as in range.
        filters: workspace, source, principal, actor, subject, kind, id_prefix, verdict, cause, text, where, person,
            others, time_from, time_to, event_time_from and event_time_to, as in docs/API.md. person also takes a list.
            workspace defaults to the client's own, if it has one. To select from all, pass ALL_WORKSPACES.
            None is an error for subject, actor, person, principal, source and id_prefix.
        """
        filters = self._within(filters)
        parameters: dict[str, Filter] = {"from": start, "to": stop, "reverse": "true" if reverse else None, **filters}
        return Listing(self._transport, self._parse_float, parameters, 0 if stop == 0 else limit)  # to=0 has no end

    def watch(self, *, start: int | None = None, after: str | None = None,
              on_outage: Callable[[Unavailable | None], object] | None = None, **filters: Filter) -> Watch:
        """Iterates over entries as they are added. It takes the filters of list.

        start: the first sequence. Default: the entries after this call.
        after: the position of an earlier watch. It overrides start.
        on_outage: is called with an error when no up-to-date node serves the watch, and with None when one does again.

        With consistency="stale", the watch stays on a node that is cut off from its cluster.
        """
        return Watch(self._transport, self._parse_float, {"from": start, **self._within(filters)},
                     None if after is None else str(after).strip(), on_outage)

    def receipt(self, sequence: int) -> bytes:
        """Returns an entry's receipt, for verify_receipt. It waits until a final checkpoint covers the entry."""
        if self._bound:
            self.get(sequence)

        def fetch(node: Node, limit: float) -> bytes:
            response, answer = node.request(f"/v1/entries/{sequence:d}/receipt", limit)
            if response.status != 200 or not answer.startswith(b"c2sp.org/tlog-proof"):
                raise failure(response, answer)
            return answer
        return self._transport.retry(fetch)

    def extract(self, path: File, *, start: int = 0, stop: int | None = None, previous: File | None = None,
                complete: bool | None = None, steps: bool = True, **filters: Filter) -> str | None:
        """Writes the entries that match the filters of list to a file, with their proofs. The file appears once it is whole.

        For a workspace, with no other filters than the commit times, the extract proves that no event is missing. It then
        reaches to the tallies around that period, and may lack the events of the last minute. The result is the time up to which
        it is complete, in RFC 3339, or None if it has no such proof.

        complete: True fails without that proof, and False writes exactly the matching entries.
        previous: an earlier extract. The new one then proves that the log has only grown since. Repeat its filters.
        steps: False leaves out the changes of keys, the log's breaks, and the proofs of expiry.
        """
        selection = _entries.selection(start, stop, self._within(filters))
        if complete is not None:
            selection["complete"] = "true" if complete else "false"
        selection["steps"] = "true" if steps else "false"
        return _extracts.download(self._transport, path, selection, previous)

    def preview_erasure(self, *, start: int = 0, stop: int | None = None, **filters: Filter) -> dict[str, Any]:
        """Says what erase would do with the entries that match the filters of list."""
        request = {"selection": self._to_erase(start, stop, filters)}
        return self._transport.retry(self._erasure("/v1/erasure-preview", request))

    def erase(self, reason: str, *, start: int = 0, stop: int | None = None, **filters: Filter) -> dict[str, Any]:
        """Permanently deletes the payloads that match the filters of list. If that needs approval, it raises Pending."""
        request = {"selection": self._to_erase(start, stop, filters), "reason": reason}
        return self._transport.write(self._erasure("/v1/erasures", request))

    def erasure(self, sequence: int) -> dict[str, Any]:
        """Reports on an erasure, given its sequence or that of its request."""
        self._check_unbound("erasure")
        return self._transport.retry(self._erasure(f"/v1/erasures/{sequence:d}", None))

    def _to_erase(self, start: int, stop: int | None, filters: Mapping[str, Filter]) -> dict[str, str]:
        unfiltered = all(value is None for value in filters.values())
        has_range = bool(start) or stop is not None
        if unfiltered and (self._bound or self._own_workspace() and not has_range):
            raise ValueError(f"there is no filter: to erase the whole workspace, pass workspace={self.workspace!r}")
        return _entries.selection(start, stop, self._within(filters))

    def _erasure(self, path: str, request: object) -> Callable[[Node, float], dict[str, Any]]:
        body = None if request is None else json.dumps(request).encode()
        # The node reads every entry concerned before it answers, so one attempt may take the whole timeout.
        return lambda node, _: node.json(path, self._transport.timeout, "state", body, fresh=True)
