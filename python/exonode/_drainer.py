"""Drains an outbox. A row is removed only after its event is recorded."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Sequence
from typing import Any, Callable, ContextManager

from ._errors import Error
from ._outbox import Outbox
from ._postgres import PostgresOutbox
from ._rows import Row, is_delivered, read_rows
from ._transport import Transport
from ._writer import Delivery

_ROWS_PER_READ = 500
# The least seconds that a workspace waits for its rate. Nodes allow a second's events at once, so this costs it nothing.
_MIN_REST = 0.5
# How often to look for other rows while only resting workspaces have any.
_RESTING_POLL = 0.25


class Drainer:
    """Belongs to one thread. Another may set stop, which ends the work at the next pause."""

    def __init__(self, transport: Transport, outbox: Outbox, bound: str | None, on_postponed: Callable[[Error], object]) -> None:
        if not all(callable(getattr(outbox, name, None)) for name in ("due", "remove", "postpone")):
            raise TypeError("an outbox needs the methods due, remove and postpone")
        self.stop = threading.Event()
        self._transport = transport
        self._outbox = outbox
        self._bound = bound
        self._on_postponed = on_postponed
        self._resting: dict[str, float] = {}  # the workspaces above their rate, and until when they rest
        self._settled: set[tuple[str, str]] = set()  # the rows that the last delivery has removed or postponed

    def connected(self) -> ContextManager[None]:
        """Lets the drains within it share a connection to the database."""
        return self._outbox._held() if isinstance(self._outbox, PostgresOutbox) else contextlib.nullcontext()

    def drain(self) -> int:
        """Delivers rows until none is due, and returns their number."""
        delivered = 0
        self._settled.clear()
        while not self.stop.is_set():
            now = time.monotonic()
            self._resting = {workspace: until for workspace, until in self._resting.items() if until > now}
            due = self._outbox.due(_ROWS_PER_READ, [*self._resting])
            if not due and not self._resting:
                break
            self._check_progress(due)
            rows = [row for row in read_rows(due, self._bound) if row.workspace not in self._resting]  # an outbox may ignore them
            if rows:
                delivered += self._deliver(rows)
            else:
                self.stop.wait(_RESTING_POLL)
        return delivered

    def _check_progress(self, due: Sequence[tuple[Any, str]]) -> None:
        if due and all((str(key), str(text)) in self._settled for key, text in due):
            raise TypeError("the outbox's due returns rows that were just removed or postponed")
        self._settled.clear()

    def _deliver(self, rows: Sequence[Row]) -> int:
        delivery = Delivery(self._transport, self.stop)
        delivery.results.update({row: row.fault for row in rows if row.fault})
        try:
            delivery.send(rows)
        except Error as error:
            self._settle(rows, delivery)
            raise delivery.about(delivery.remaining(rows), error) from None
        return self._settle(rows, delivery)

    def _settle(self, rows: Sequence[Row], delivery: Delivery) -> int:
        """After a crash in here, the events are sent again, and the cluster recognises their IDs."""
        for workspace, refusal in delivery.above_rate.items():
            self._resting[workspace] = time.monotonic() + max(refusal.retry_after, _MIN_REST)
        results = {row: delivery.results[row] for row in rows if row in delivery.results}
        keys = [row.key for row, result in results.items() if is_delivered(result)]
        if keys:
            self._outbox.remove(keys)
        for row, result in results.items():
            self._settled.add((str(row.key), row.text))
            if isinstance(result, Error) and not is_delivered(result):
                self._outbox.postpone(row.key, result)
                self._on_postponed(result)
        return len(keys)
