"""Sends kept events again once the ledger has begun a new epoch. It follows the same rules as js/src/resend.js."""

from __future__ import annotations

import dataclasses
import json
import math
import threading
import time
from collections.abc import Iterator, Sequence

from ._ack import Ack
from ._epochs import HEAD, UNREACHABLE, ask_history, ask_shared, chain_of, epoch_of
from ._errors import Error, Queued, from_json
from ._kept import warn_not_kept
from ._outbox import Handlers, Restored
from ._postgres import PostgresOutbox
from ._rows import ROWS_PER_READ, Row, members_of, read_rows
from ._settings import log
from ._transport import Node, Transport
from ._writer import Delivery, Result

_CHECK_EVERY = 5  # seconds


class OtherHistory(Error):
    """Ends a delivery before its events are sent, since the node has another history than the drainer expects."""


class Resender:
    """Belongs to one drainer."""

    def __init__(self, transport: Transport, outbox: PostgresOutbox, bound: str | None, stop: threading.Event,
                 handlers: Handlers) -> None:
        self._transport = transport
        self._outbox = outbox
        self._kept = outbox._kept
        self._bound = bound
        self._stop = stop
        self._handlers = handlers
        self._history: str | None = None  # the last one seen. It is "" if the address doesn't say.
        self._next_check = -math.inf
        self._restored = 0  # since the last report. A failure doesn't reset the counts.
        self._set_aside = 0

    def prepare(self) -> bool:
        """Catches up if a check is due. Reports whether events are kept, in which case deliveries must use the guard."""
        if not self._kept.ready():
            return False
        if time.monotonic() >= self._next_check:
            self._catch_up()
            self._next_check = time.monotonic() + _CHECK_EVERY
        return True

    def guard(self, node: Node, limit: float) -> str:
        """Runs before each attempt to send events, at the same node. A retry could otherwise overtake the lost events."""
        history = ask_history(node, limit)
        if history != self._history:
            self._history = history
            self._next_check = -math.inf
            raise OtherHistory(f"the ledger's history has changed to {history}")
        return history

    def keep(self, rows: Sequence[Row], delivery: Delivery) -> None:
        """Keeps the acknowledged events, which the outbox is about to remove."""
        for history, sequences in _places(rows, delivery).items():
            if self._history:
                self._kept.add(history, sequences)
            elif history and self._first_time(HEAD):  # a relay names no history, and keeps events itself
                warn_not_kept(f"let {HEAD} pass")

    def _first_time(self, subject: str) -> bool:
        known = subject in self._kept.warned
        self._kept.warned.add(subject)
        return not known

    def _catch_up(self) -> None:
        histories = self._kept.histories()
        if not histories:
            return
        current, others = self._transport.retry(lambda node, limit: _survey(node, limit, histories), self._stop)
        self._history = current
        confirmed = current
        for earlier, shared in others.items():
            if shared is None:
                self._warn_of_foreign(earlier, current)
                if chain_of(earlier) == chain_of(current):  # this may be the old site
                    confirmed = ""
                continue
            self._doubt_waiting(shared)
            self._resend(earlier, shared)
            self._kept.adopt(earlier, shared, current)
        if any(shared is not None for shared in others.values()):
            self._handlers.on_restored(Restored(current, self._restored, self._set_aside))
            self._restored = self._set_aside = 0
        self._kept.trim(confirmed)

    def _warn_of_foreign(self, earlier: str, current: str) -> None:
        if self._first_time(f"{earlier} {current}"):
            log.warning("events that %s has acknowledged are not sent again, since %s doesn't follow it", earlier, current)

    def _doubt_waiting(self, shared: int) -> None:
        """Sets waiting events aside if their causes are lost."""
        after = "0"
        while waiting := self._kept.waiting_with_causes(after, ROWS_PER_READ):
            after = waiting[-1][0]
            probes = [_probe(row) for row in read_rows(waiting, self._bound) if _has_lost_cause(row, shared)]
            delivery = Delivery(self._transport, self._stop, self.guard)
            delivery.finish(probes)
            for probe in probes:
                if _is_recorded(delivery.results[probe]):
                    self._outbox.remove([probe.key])
                    continue
                error = _lost_cause(probe, shared)
                self._kept.hold(probe.key, error)
                self._report_set_aside(error)

    def _resend(self, earlier: str, shared: int) -> None:
        """After a crash in here, the events are sent once more, and the cluster recognises their IDs."""
        while lost := self._kept.since(earlier, shared, ROWS_PER_READ):
            rows = [_probe(row) if _has_lost_cause(row, shared) else row for row in read_rows(lost, self._bound)]
            delivery = Delivery(self._transport, self._stop, self.guard)
            try:
                delivery.finish(rows)
            finally:
                self._settle(rows, delivery, shared)

    def _settle(self, rows: Sequence[Row], delivery: Delivery, shared: int) -> None:
        results = [(row, delivery.results[row]) for row in rows if row in delivery.results]
        self._restored += sum(isinstance(result, Ack) and not result.duplicate for _, result in results)
        for history, sequences in _places(rows, delivery).items():
            self._kept.move(history, sequences)
        for row, result in results:
            if isinstance(result, Ack):
                continue
            if _is_recorded(result) or isinstance(result, Queued):
                self._kept.forget(row.key)
                continue
            probed = _has_lost_cause(row, shared)
            error = _lost_cause(row, shared) if probed else result
            self._kept.set_aside(row.key, error, final=probed)
            self._report_set_aside(error)

    def _report_set_aside(self, error: Error) -> None:
        self._set_aside += 1
        self._handlers.on_postponed(error)


def _survey(node: Node, limit: float, histories: Sequence[str]) -> tuple[str, dict[str, int | None]]:
    """Asks one node for its history, and for what that shares with each other one, oldest first."""
    current = ask_history(node, limit)
    others = [history for history in sorted(histories, key=epoch_of) if current and history != current]
    return current, {history: ask_shared(node, limit, history, current) for history in others}


def _places(rows: Sequence[Row], delivery: Delivery) -> dict[str, dict[str, int]]:
    """Returns the sequences of the acknowledged rows, by history and key."""
    places: dict[str, dict[str, int]] = {}
    for row in rows:
        result = delivery.results.get(row)
        if isinstance(result, Ack):
            places.setdefault(delivery.histories[row], {})[row.key] = result.sequence
    return places


def _causes(row: Row) -> Iterator[int]:
    for cause in str(members_of(row.text).get("causes", "")).strip("[]").split(","):
        if cause.strip().isdecimal():
            yield int(cause)


def _has_lost_cause(row: Row, shared: int) -> bool:
    return any(cause >= shared for cause in _causes(row))


def _probe(row: Row) -> Row:
    """Returns an event that is never recorded, but whose refusal shows if the row's ID is taken."""
    members = {**members_of(row.text), "causes": str(UNREACHABLE)}
    return dataclasses.replace(row, text=json.dumps(members, default=str, ensure_ascii=False, separators=(",", ":")))


def _is_recorded(result: Result) -> bool:
    """Reports whether a refusal shows that the ledger has an event with the ID, though in another form, or erased."""
    return isinstance(result, Error) and result.reason in ("event_sealed", "event_erased")


def _lost_cause(row: Row, shared: int) -> Error:
    message = f"a restore or recovery has replaced the entries from {shared} on, so a cause may now be another entry"
    error = from_json({"code": "precondition", "field": "causes", "message": message,
                       "hint": "look the causes up, and add the event again"})
    error.id = row.id
    return error
