"""Strips the kept copies of entries that the ledger has erased, so that no restore can bring their payloads back."""

from __future__ import annotations

import functools
import threading
import time
from typing import NamedTuple

from ._epochs import ask_erased
from ._errors import Error
from ._kept import KeptTable
from ._marks import stripped
from ._rows import ROWS_PER_READ, members_of
from ._settings import log
from ._transport import Transport

# Seconds for which the lowest kept sequence is used. An old value only makes the answers longer.
_LOWEST_EVERY = 60


class _Cursor(NamedTuple):
    history: str
    since: int
    lowest: int
    lowest_until: float


class ErasureFollower:
    """All drains of an outbox share it. If one overwrites another's cursor, it only repeats some work."""

    def __init__(self, kept: KeptTable) -> None:
        self._kept = kept
        self._cursor: _Cursor | None = None
        self._warned = False

    def rewind(self) -> None:
        """Starts again at the lowest kept sequence, since the history has taken over another one's events."""
        self._cursor = None

    def follow(self, history: str, transport: Transport, stop: threading.Event) -> None:
        """Strips the events that were erased since the last call. A failure must not stop delivery, so it leaves them to the next call."""
        try:
            self._follow(history, transport, stop)
        except Error as error:
            log.debug("asking for erased entries failed: %s", error)
        except Exception as error:
            if not self._warned:
                log.warning("erased payloads may stay among the kept events until those expire: %s", error)
            self._warned = True
        else:
            self._warned = False

    def _follow(self, history: str, transport: Transport, stop: threading.Event) -> None:
        cursor = self._cursor = self._cursor_in(history)
        while cursor:
            answer = transport.retry(functools.partial(ask_erased, since=cursor.since, lowest=cursor.lowest), stop, size=0)
            if not answer or answer.history != history or answer.until <= cursor.since:
                return
            for start in range(0, len(answer.sequences), ROWS_PER_READ):
                rows = self._kept.at(history, answer.sequences[start:start + ROWS_PER_READ])
                # A damaged text has no members to strip, so nothing of it stays.
                self._kept.rewrite({key: stripped(event if members_of(event) else "{}") for key, event in rows})
            cursor = self._cursor = cursor._replace(since=answer.until)
            if answer.until >= answer.size:
                return

    def _cursor_in(self, history: str) -> _Cursor | None:
        """Returns None if no event of the history is kept."""
        previous = self._cursor
        if previous and previous.history != history:
            previous = None
        if previous and time.monotonic() < previous.lowest_until:
            return previous
        lowest = self._kept.lowest(history)
        if lowest is None:
            return None
        since = lowest  # a redaction comes after its entry
        if previous and previous.lowest <= lowest:  # otherwise, the answers so far have left out a kept event
            since = max(previous.since, lowest)
        return _Cursor(history, since, lowest, time.monotonic() + _LOWEST_EVERY)
