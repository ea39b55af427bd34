"""Drains an outbox. A row is removed only after its event is recorded."""

from __future__ import annotations

import contextlib
import math
import threading
import time
from collections.abc import Mapping, Sequence
from typing import Any, ContextManager

from ._errors import Error
from ._marks import must_wait
from ._outbox import Handlers, Outbox
from ._postgres import PostgresOutbox
from ._resend import OtherHistory, Resender
from ._retry import Retry
from ._rows import ROWS_PER_READ, Row, is_delivered, read_rows
from ._transport import Transport, pauses
from ._writer import Delivery

# The least seconds that a workspace waits for its rate. Nodes allow a second's events at once, so this costs it nothing.
_MIN_REST = 0.5
# How often to look for other rows while only resting workspaces have any.
_RESTING_POLL = 0.25
# Seconds between two checks that the database hides no events.
_HIDDEN_EVERY = 60


class Drainer:
    """Belongs to one thread. Another may set stop, which ends the work at the next pause."""

    def __init__(self, transport: Transport, outbox: Outbox, bound: str | None, handlers: Handlers) -> None:
        if not all(callable(getattr(outbox, name, None)) for name in ("due", "remove", "postpone")):
            raise TypeError("an outbox needs the methods due, remove and postpone")
        self.stop = threading.Event()
        self._transport = transport
        self._outbox = outbox
        self._bound = bound
        self._handlers = handlers
        self._resender = Resender(transport, outbox, bound, self.stop, handlers) if isinstance(outbox, PostgresOutbox) else None
        self._retry: Retry | None = None  # while the refused rows are offered again
        self._delivered = 0
        self._next_hidden_check = -math.inf
        self._resting: dict[str, float] = {}  # the workspaces above their rate, and until when they rest
        self._settled: set[tuple[str, str]] = set()  # the rows that the last delivery has removed or postponed

    def connected(self) -> ContextManager[None]:
        """Lets the drains within it share a connection to the database."""
        return self._outbox._held() if isinstance(self._outbox, PostgresOutbox) else contextlib.nullcontext()

    def retry_refused(self) -> None:
        """Lets the next drain begin with all refused rows."""
        if not isinstance(self._outbox, PostgresOutbox):
            raise TypeError("retry_refused needs a PostgresOutbox")
        self._retry = Retry(self._outbox._database, self._outbox._table)

    def drain(self) -> int:
        """Delivers rows until none is due, and returns their number."""
        self._delivered = 0
        self._settled.clear()
        pause = pauses(0.005, 2)  # an address that reaches two histories must not cause a busy loop
        while not self.stop.is_set():
            self._report_hidden()
            try:
                if not self._take_turn():
                    break
            except OtherHistory:  # the next turn catches up first
                self.stop.wait(next(pause))
        return self._delivered

    def _report_hidden(self) -> None:
        if not isinstance(self._outbox, PostgresOutbox) or time.monotonic() < self._next_hidden_check:
            return
        hidden = self._outbox._why_hidden()
        self._next_hidden_check = time.monotonic() + _HIDDEN_EVERY
        if hidden:
            self._handlers.on_hidden(hidden)

    def _take_turn(self) -> bool:
        """Delivers one read of rows, and reports whether more may be due."""
        resender = self._resender if self._resender and self._resender.prepare() else None
        if isinstance(self._outbox, PostgresOutbox):
            self._outbox._deferred.wake()
        now = time.monotonic()
        self._resting = {workspace: until for workspace, until in self._resting.items() if until > now}
        due = self._due()
        if not due and not self._resting:
            return False
        self._check_progress(due)
        rows = [row for row in read_rows(due, self._bound) if row.workspace not in self._resting]  # an outbox may ignore them
        if rows:
            self._deliver(rows, resender)
        else:
            self.stop.wait(_RESTING_POLL)
        return True

    def _due(self) -> Sequence[tuple[Any, str]]:
        if self._retry and (refused := self._retry.due()):
            return refused
        self._retry = None
        return self._outbox.due(ROWS_PER_READ, [*self._resting])

    def _check_progress(self, due: Sequence[tuple[Any, str]]) -> None:
        if due and all((str(key), str(text)) in self._settled for key, text in due):
            raise TypeError("the outbox's due returns rows that were just removed or postponed")
        self._settled.clear()

    def _deliver(self, rows: Sequence[Row], resender: Resender | None) -> None:
        delivery = Delivery(self._transport, self.stop, resender.guard if resender else None)
        delivery.results.update({row: row.fault for row in rows if row.fault})
        try:
            delivery.send(rows)
        except Error as error:
            raise delivery.about(delivery.remaining(rows), error) from None
        finally:
            if resender:
                resender.keep(rows, delivery)
            self._settle(rows, delivery)

    def _settle(self, rows: Sequence[Row], delivery: Delivery) -> None:
        """After a crash in here, the events are sent again, and the cluster recognises their IDs."""
        for workspace, refusal in delivery.above_rate.items():
            self._resting[workspace] = time.monotonic() + max(refusal.retry_after, _MIN_REST)
        results = {row: delivery.results[row] for row in rows if row in delivery.results}
        keys = [row.key for row, result in results.items() if is_delivered(row, result)]
        if keys:
            self._outbox.remove(keys)
            self._delivered += len(keys)
        refusals = {row: result for row, result in results.items() if isinstance(result, Error) and not is_delivered(row, result)}
        deferred = self._defer(refusals)
        renamed = self._retry.rename(refusals) if self._retry else set()
        # A deferred row isn't settled, since any drainer may make it due again at once.
        self._settled.update((str(row.key), row.text) for row in results if row not in deferred)
        for row, refusal in refusals.items():
            if row not in deferred and row not in renamed:
                self._outbox.postpone(row.key, refusal)
                self._handlers.on_postponed(refusal)

    def _defer(self, refusals: Mapping[Row, Error]) -> set[Row]:
        """Lets those rows wait that a restore has lost and the ledger can't take back yet. Returns them."""
        if not isinstance(self._outbox, PostgresOutbox):
            return set()
        rows = {row for row, refusal in refusals.items() if row.epoch is not None and must_wait(refusal)}
        self._outbox._deferred.defer({row.key: refusals[row] for row in rows})
        return rows
