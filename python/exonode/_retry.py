"""Offers all refused rows of an outbox again. js/src/retry.js follows the same rules."""

from __future__ import annotations

import re
from collections.abc import Mapping

from ._database import Database
from ._deferred import IS_DEFERRED
from ._errors import Error
from ._kept import LATER, NEVER
from ._keys import IS_LISTED, KEY, LISTED_WITH_EVENTS, listed_events, number_of
from ._marks import with_members
from ._rows import ROWS_PER_READ, Row, members_of


def next_id(id: str) -> str:
    """Follows resend.NextID in Go: 7 becomes 7.again-1, and that becomes 7.again-2."""
    again = re.fullmatch(r"(.*)\.again-([0-9]{1,9})", id)
    return f"{again[1]}.again-{int(again[2]) + 1}" if again else f"{id}.again-1"


def _is_taken(refusal: Error) -> bool:
    """Reports whether a refusal is only about the event's ID, which a denial, a closed request or another event has taken."""
    return refusal.code == "conflict" or refusal.reason == "event_refused"


class Retry:
    """One pass through the refused rows. It doesn't make them due, since another drainer would then postpone them unchanged."""

    def __init__(self, database: Database, table: str) -> None:
        self._database = database
        self._table = table
        self._after = "0"  # the last row of the previous page
        self._done: set[str] = set()  # this page's rows that were refused again, by number
        self._replaced: set[str] = set()  # the keys of the texts that were rewritten

    def due(self) -> list[tuple[str, str]]:
        """Returns the next rows to send, or none if the pass is over."""
        while True:
            page = self._database.query(f"""SELECT {KEY}, event, retry_at = {NEVER} AS held FROM {self._table}
                WHERE id > $1::text::bigint AND NOT {IS_DEFERRED} ORDER BY id LIMIT $2::bigint""", self._after, ROWS_PER_READ)
            if not page:
                return []
            remaining = [(key, event, held) for key, event, held in page if number_of(key) not in self._done and key not in self._replaced]
            # A restore has lost a cause of these, so its sequence now means another entry.
            orphans = {key: event for key, event, held in remaining if held and "causes" in members_of(event)}
            if orphans:
                self._rewrite({key: with_members(event, {"causes": None}) for key, event in orphans.items()})
            elif remaining:
                return [(key, event) for key, event, _ in remaining]
            else:
                self._after = number_of(page[-1][0])
                self._done.clear()

    def rename(self, refusals: Mapping[Row, Error]) -> set[Row]:
        """Gives new IDs to the rows whose own are taken, and returns those. due returns them again, and skips the others."""
        taken = {row for row, refusal in refusals.items() if _is_taken(refusal)}
        self._done.update(number_of(row.key) for row in refusals if row not in taken)
        self._rewrite({row.key: with_members(row.text, {"id": next_id(row.id)}) for row in taken})
        return taken

    def _rewrite(self, events: Mapping[str, str]) -> None:
        """Saves new texts before they are sent. After a crash, any drain sends them a minute later."""
        if not events:
            return
        self._database.query(f"""UPDATE {self._table} SET event = listed_event, retry_at = {LATER}
            FROM {LISTED_WITH_EVENTS} WHERE {IS_LISTED}""", listed_events(events))
        self._replaced.update(events)
