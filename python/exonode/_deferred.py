"""The outbox's rows whose events a restore has lost, and that the ledger can't take back yet. No limit deletes them."""

from __future__ import annotations

import math
import time
from collections.abc import Mapping

from ._database import Database
from ._drivers import error_text
from ._errors import Error
from ._keys import IS_LISTED, LISTED
from ._settings import log

_PREFIX = "waiting: "  # begins the column error of such a row. The other languages' drainers look for it too.
IS_DEFERRED = f"starts_with(error, '{_PREFIX}')"

# The retry_at of such a row. wake comes first, unless only drainers of an earlier release run.
DEFERRED_UNTIL = "now() + interval '1 hour'"

_WAKE_EVERY = 5.0  # seconds
_WAKE_PER_ROW = 0.005


class DeferredRows:
    def __init__(self, database: Database, table: str) -> None:
        self._database = database
        self._table = table
        self._pause = _WAKE_EVERY
        self._next_wake = -math.inf
        self._warned = False

    def note(self, refusal: Error) -> str:
        """Returns the column error for a row that is about to wait. It warns only once, until no row waits any more."""
        if not self._warned:
            log.warning("events that a takeover or restore has lost wait in the outbox, and are retried: %s", refusal)
        self._warned = True
        self._next_wake = time.monotonic() + self._pause  # a slow drain would otherwise never run out of due rows
        return _PREFIX + error_text(refusal)

    def defer(self, refusals: Mapping[str, Error]) -> None:
        """Lets rows of the outbox wait. refusals has their keys."""
        keys: dict[str, list[str]] = {}
        for key, refusal in refusals.items():
            keys.setdefault(self.note(refusal), []).append(key)
        for text, alike in keys.items():
            self._database.query(f"UPDATE {self._table} SET retry_at = {DEFERRED_UNTIL}, error = $2::text FROM {LISTED} WHERE {IS_LISTED}",
                                 ",".join(alike), text)

    def count(self) -> int:
        [(count,)] = self._database.query(f"SELECT count(*) FROM {self._table} WHERE {IS_DEFERRED}")
        return int(count)

    def wake(self) -> None:
        """Makes the rows due, if their pause is over."""
        if time.monotonic() < self._next_wake:
            return
        count = self.count()
        self._pause = max(_WAKE_EVERY, _WAKE_PER_ROW * count)
        self._next_wake = time.monotonic() + self._pause
        if not count:
            self._warned = False
            return
        # Waiting for a row that another drainer is changing could end in a deadlock.
        asleep = f"SELECT id FROM {self._table} WHERE {IS_DEFERRED} AND retry_at > now() FOR UPDATE SKIP LOCKED"
        self._database.query(f"UPDATE {self._table} SET retry_at = now() WHERE id = ANY (ARRAY ({asleep}))")
