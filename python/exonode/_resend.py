"""Sends kept events again once the ledger has begun a new epoch. It follows the same rules as js/src/resend.js."""

from __future__ import annotations

import dataclasses
import math
import threading
import time
from collections.abc import Iterator, Mapping, Sequence

from ._ack import Ack
from ._deferred import DEFERRED_UNTIL
from ._drivers import error_text
from ._epochs import HEAD, UNREACHABLE, ask_history, ask_shared, chain_of, epoch_of
from ._errors import EncodingError, Error, Queued, from_json
from ._kept import LATER, NEVER, warn_not_kept
from ._keys import Place
from ._marks import erased_at, is_recorded, marked, must_wait, stripped, with_members
from ._outbox import Handlers, Restored
from ._postgres import PostgresOutbox
from ._rows import ROWS_PER_READ, Row, members_of, read_rows
from ._settings import log
from ._transport import Node, Transport
from ._writer import Delivery

_CHECK_EVERY = 5  # seconds
_UNCHECKED = ("the ledger doesn't say which delivered events it has, so lost ones can't be sent again: "
              f"grant the sender its role again, or let {HEAD} pass")
_DAMAGED = "a kept event is damaged, and can't be sent again: repair its row in the outbox and drain with retry_refused, or delete it"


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
        self._waiting = 0
        self._doubted_in = ""  # the last history against which the marked rows' causes were checked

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
        for history, places in _places(rows, delivery).items():
            if self._history:
                self._kept.add(history, places)
            elif history and self._first_time(HEAD):  # a relay names no history, and keeps events itself
                warn_not_kept(f"let {HEAD} pass")

    def _first_time(self, subject: str) -> bool:
        known = subject in self._kept.warned
        self._kept.warned.add(subject)
        return not known

    def _catch_up(self) -> None:
        histories = self._kept.histories()
        if not histories and not self._outbox._deferred.count():
            return
        current, others = self._transport.retry(lambda node, limit: _survey(node, limit, histories), self._stop, size=0)
        self._history = current
        if not current and self._first_time(_UNCHECKED):
            log.warning(_UNCHECKED)
        if current and current != self._doubted_in:
            self._doubt_marked(current)
            self._doubted_in = current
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
            self._outbox._erasures.rewind()
        if self._set_aside or any(shared is not None for shared in others.values()):
            self._handlers.on_restored(Restored(current, self._restored, self._set_aside, self._waiting))
            self._restored = self._set_aside = self._waiting = 0
        self._kept.trim(confirmed)
        if current:
            self._outbox._erasures.follow(current, self._transport, self._stop)

    def _warn_of_foreign(self, earlier: str, current: str) -> None:
        if self._first_time(f"{earlier} {current}"):
            log.warning("events that %s has acknowledged are not sent again, since %s doesn't follow it", earlier, current)

    def _with_causes(self, only_refused: bool) -> Iterator[list[Row]]:
        after = "0"
        while waiting := self._kept.waiting_with_causes(after, ROWS_PER_READ, only_refused):
            after = waiting[-1][0]
            yield read_rows(waiting, self._bound)

    def _doubt_waiting(self, shared: int) -> None:
        """Sets the outbox's new events aside if their causes are lost."""
        for rows in self._with_causes(only_refused=False):
            self._hold_if_lost([row for row in rows if row.epoch is None], shared)

    def _doubt_marked(self, current: str) -> None:
        """Does the same for marked events. Their causes belong to the mark's epoch, which may have no kept event left."""
        for rows in self._with_causes(only_refused=True):
            for epoch in sorted({row.epoch for row in rows if row.epoch is not None and row.epoch < epoch_of(current)}):
                earlier = f"{chain_of(current)}/{epoch}"
                shared = self._transport.retry(lambda node, limit: ask_shared(node, limit, earlier, current), self._stop)
                if shared is not None:
                    self._hold_if_lost([row for row in rows if row.epoch == epoch], shared)

    def _hold_if_lost(self, rows: Sequence[Row], shared: int) -> None:
        probes = [_probe(row) for row in rows if _has_lost_cause(row, shared)]
        delivery = Delivery(self._transport, self._stop, self.guard)
        delivery.finish(probes)
        self.keep(probes, delivery)
        for probe in probes:
            if is_recorded(delivery.results[probe]):
                self._outbox.remove([probe.key])
                continue
            error = _lost_cause(probe, shared)
            self._kept.hold(probe.key, error)
            self._report_set_aside(error)

    def _resend(self, earlier: str, shared: int) -> None:
        """After a crash in here, the events are sent once more, and the cluster recognises their IDs."""
        while lost := self._kept.since(earlier, shared, ROWS_PER_READ):
            texts = {key: marked(event, epoch_of(earlier), millis) if members_of(event) else event for key, event, millis in lost}
            rows = [_probe(row) if _has_lost_cause(row, shared) else row for row in read_rows(texts.items(), self._bound)]
            delivery = Delivery(self._transport, self._stop, self.guard)
            delivery.results.update({row: row.fault for row in rows if row.fault})
            try:
                delivery.finish(rows)
            finally:
                self._settle(rows, delivery, shared, texts)

    def _settle(self, rows: Sequence[Row], delivery: Delivery, shared: int, texts: Mapping[str, str]) -> None:
        """texts: the marked events, by their keys. They keep the mark in the outbox, so that the ledger screens each later attempt."""
        results = [(row, delivery.results[row]) for row in rows if row in delivery.results]
        self._restored += sum(isinstance(result, Ack) and not result.duplicate for _, result in results)
        for history, places in _places(rows, delivery).items():
            self._kept.move(history, places)
        for row, result in results:
            if isinstance(result, Ack) or erased_at(result) is not None:
                continue
            if row.fault:
                self._set_row_aside(row.key, texts[row.key], EncodingError(_DAMAGED), NEVER)
            elif is_recorded(result) or isinstance(result, Queued):
                self._kept.forget(row.key)
            elif _has_lost_cause(row, shared):
                self._set_row_aside(row.key, texts[row.key], _lost_cause(row, shared), NEVER)
            elif must_wait(result):
                self._kept.set_aside(row.key, texts[row.key], self._outbox._deferred.note(result), DEFERRED_UNTIL)
                self._waiting += 1
            else:
                self._set_row_aside(row.key, texts[row.key], result, LATER)

    def _set_row_aside(self, key: str, event: str, error: Error, retry_at: str) -> None:
        self._kept.set_aside(key, event, error_text(error), retry_at)
        self._report_set_aside(error)

    def _report_set_aside(self, error: Error) -> None:
        self._set_aside += 1
        self._handlers.on_postponed(error)


def _survey(node: Node, limit: float, histories: Sequence[str]) -> tuple[str, dict[str, int | None]]:
    """Asks one node for its history, and for what that shares with each other one, oldest first."""
    current = ask_history(node, limit)
    others = [history for history in sorted(histories, key=epoch_of) if current and history != current]
    return current, {history: ask_shared(node, limit, history, current) for history in others}


def _places(rows: Sequence[Row], delivery: Delivery) -> dict[str, list[Place]]:
    """Returns where the rows are recorded, by history. A resent event that is erased there keeps only a stripped copy."""
    places: dict[str, list[Place]] = {}
    for row in rows:
        result = delivery.results.get(row)
        erased = None if row.epoch is None else erased_at(result)
        if isinstance(result, Ack):
            places.setdefault(delivery.histories[row], []).append(Place(row.key, result.sequence))
        elif erased is not None:
            places.setdefault(delivery.histories[row], []).append(Place(row.key, erased, stripped(row.text)))
    return places


def _causes(row: Row) -> Iterator[int]:
    for cause in str(members_of(row.text).get("causes", "")).strip("[]").split(","):
        if cause.strip().isdecimal():
            yield int(cause)


def _has_lost_cause(row: Row, shared: int) -> bool:
    return any(cause >= shared for cause in _causes(row))


def _probe(row: Row) -> Row:
    """Returns an event whose refusal shows if the row's ID is taken. The ledger records it only if it strips it."""
    return dataclasses.replace(row, text=with_members(row.text, {"causes": str(UNREACHABLE)}))


def _lost_cause(row: Row, shared: int) -> Error:
    message = f"a restore or recovery has replaced the entries from {shared} on, so a cause may now be another entry"
    error = from_json({"code": "precondition", "field": "causes", "message": message,
                       "hint": "to deliver it without its causes, drain with retry_refused"})
    error.id = row.id
    return error
