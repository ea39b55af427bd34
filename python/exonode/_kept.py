"""The table in which PostgresOutbox keeps delivered events. js/src/kept.js uses the same one.

Any number of processes may use it at once, and repeat each step.
"""

from __future__ import annotations

import math
import time
from collections.abc import Mapping, Sequence
from datetime import timedelta

from ._database import Database
from ._drivers import error_text, quoted, sql_state
from ._errors import Error
from ._keys import IS_LISTED, KEY, LISTED, LISTED_WITH_EVENTS, Place, listed_events, listed_places, number_of
from ._settings import log

# When a drainer sends an event that has been returned to the outbox.
LATER = "now() + interval '1 minute'"
NEVER = "'infinity'"

_LONGEST_NAME = 56  # PostgreSQL cuts names off after 63 bytes, and the index's must differ from the table's
# How long events stay if the ledger that answers can't confirm them. The right one may return.
_UNCONFIRMED = timedelta(days=7)
# Seconds between two trims, and between two looks for the table.
_UPKEEP = 60
# The classes of SQLSTATE for a broken access rule or constraint.
_PERMANENT = ("42", "23")


def _create_if_safe(table: str, outbox: str, schema: str) -> str:
    """Returns statements that create a missing table. They roll back if it could halt logical replication or expose payloads."""
    return f"""IF to_regclass('{table}') IS NOT NULL THEN RETURN; END IF;
    {schema};
    IF (SELECT relrowsecurity FROM pg_class WHERE oid = '{outbox}'::regclass) THEN
        RAISE 'the outbox has row-level security, which the new table would lack';
    END IF;
    IF EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
        JOIN pg_publication_tables p ON p.schemaname = n.nspname AND p.tablename = c.relname WHERE c.oid = '{table}'::regclass) THEN
        RAISE 'the new table would be in a publication, so subscribers need it first';
    END IF;
    IF EXISTS (SELECT FROM pg_class c, aclexplode(c.relacl) a WHERE c.oid = '{table}'::regclass AND a.grantee <> c.relowner
        AND NOT has_table_privilege(a.grantee, '{outbox}'::regclass,
            a.privilege_type || CASE WHEN a.is_grantable THEN ' WITH GRANT OPTION' ELSE '' END)) THEN
        RAISE 'default privileges would grant more on the new table than on the outbox';
    END IF"""


def warn_not_kept(advice: str) -> None:
    log.warning("delivered events are not kept, so a takeover or restore can lose them: %s", advice)


class KeptTable:
    def __init__(self, database: Database, outbox: str, keep: timedelta, keep_bytes: int) -> None:
        self._database = database
        self._outbox = quoted(outbox)
        self._table = quoted(outbox + "_kept")
        self._name = outbox.rpartition(".")[2]
        self._keep = keep
        self._keep_bytes = keep_bytes
        self.warned: set[str] = set()
        """The subjects of the drains' warnings. Each call of drain has a new Resender, and must not repeat them."""
        self._obstacle = ""
        self._next_look = -math.inf
        self._next_trim = -math.inf
        self.schema = f"""CREATE TABLE IF NOT EXISTS {self._table} (
	id bigint PRIMARY KEY,
	event text NOT NULL,
	history text NOT NULL,
	sequence bigint NOT NULL,
	delivered_at timestamptz NOT NULL DEFAULT now()
);
CREATE INDEX IF NOT EXISTS "{self._name}_kept_history" ON {self._table} (history, delivered_at)"""

    def ready(self) -> bool:
        """Reports whether events are kept."""
        if time.monotonic() >= self._next_look:
            self.prepare()
        return bool(self._keep) and not self._obstacle

    def prepare(self) -> None:
        """Creates a missing table, or empties the table if keeping is turned off. It warns if it can't be used."""
        obstacle = ""
        if self._keep:
            obstacle = self._provide()
        elif self._granted():
            self._database.query(f"DELETE FROM {self._table}")
        if obstacle and not self._obstacle:
            warn_not_kept(obstacle)
        self._obstacle = obstacle
        self._next_look = time.monotonic() + _UPKEEP

    def _granted(self) -> bool | None:
        """Reports whether the table can be read and changed. Returns None if it is missing."""
        if len(self._name) > _LONGEST_NAME:
            return False
        rights = (f"has_table_privilege(to_regclass($1::text), '{right}')" for right in ("SELECT", "INSERT", "UPDATE", "DELETE"))
        [(granted,)] = self._database.query(f"SELECT {' AND '.join(rights)}", self._table)
        return None if granted is None else bool(granted)

    def _provide(self) -> str:
        """Returns what the user must do before the table can be used, or ""."""
        if len(self._name) > _LONGEST_NAME:
            return f"give the outbox's table a name of at most {_LONGEST_NAME} characters"
        granted = self._granted()
        if granted is not None:
            return "" if granted else f"grant SELECT, INSERT, UPDATE and DELETE on {self._table}"
        try:
            self._database.create(_create_if_safe(self._table, self._outbox, self.schema))
        except Exception as error:
            return f"create {self._table} with kept_schema, and protect it like the outbox ({error})"
        return ""

    def add(self, history: str, places: Sequence[Place]) -> None:
        """Copies rows of the outbox, before they are removed there. If the database refuses that for good, keeping pauses."""
        try:
            self._insert(history, places)
        except Exception as error:
            if not sql_state(error).startswith(_PERMANENT):
                raise
            self._obstacle = f"allow inserts into {self._table} (SQLSTATE {sql_state(error)})"  # the error's text may quote the event
            self._next_look = time.monotonic() + _UPKEEP
            warn_not_kept(self._obstacle)

    def _insert(self, history: str, places: Sequence[Place]) -> None:
        self._database.query(f"""INSERT INTO {self._table} (id, event, history, sequence)
            SELECT id, coalesce(listed_event, event), $2::text, listed_sequence
            FROM {self._outbox} JOIN {LISTED_WITH_EVENTS} ON {IS_LISTED} ORDER BY id
            ON CONFLICT (id) DO UPDATE
            SET event = excluded.event, history = excluded.history, sequence = excluded.sequence, delivered_at = now()""",
                             listed_places(places), history)

    def histories(self) -> list[str]:
        """Returns the histories of the kept events. It steps through the index, and so doesn't read every row."""
        rows = self._database.query(f"""WITH RECURSIVE step AS (SELECT min(history) AS name FROM {self._table}
            UNION ALL SELECT (SELECT min(history) FROM {self._table} WHERE history > name) FROM step WHERE name IS NOT NULL)
            SELECT name FROM step WHERE name IS NOT NULL""")
        return [name for (name,) in rows]

    def since(self, history: str, sequence: int, limit: int) -> list[tuple[str, str, int]]:
        """Returns the oldest events that a history has recorded from a sequence on, with their times in Unix milliseconds."""
        rows = self._database.query(f"""SELECT {KEY}, event, floor(extract(epoch FROM delivered_at) * 1000)::bigint AS millis
            FROM {self._table} WHERE history = $1::text AND sequence >= $2::bigint ORDER BY id LIMIT $3::bigint""", history, sequence, limit)
        return [(key, event, millis) for key, event, millis in rows]

    def at(self, history: str, sequences: Sequence[int]) -> list[tuple[str, str]]:
        """Returns the events that a history has recorded at some sequences."""
        rows = self._database.query(f"""SELECT {KEY}, event FROM {self._table} WHERE history = $1::text
            AND sequence IN (SELECT unnest(string_to_array($2::text, ',')::bigint[]))""", history, ",".join(map(str, sequences)))
        return [(key, event) for key, event in rows]

    def lowest(self, history: str) -> int | None:
        [(sequence,)] = self._database.query(f"SELECT min(sequence) FROM {self._table} WHERE history = $1::text", history)
        return None if sequence is None else int(sequence)

    def rewrite(self, events: Mapping[str, str]) -> None:
        """Replaces the texts of kept events, by their keys."""
        if events:
            self._database.query(f"UPDATE {self._table} SET event = listed_event FROM {LISTED_WITH_EVENTS} WHERE {IS_LISTED}",
                                 listed_events(events))

    def move(self, history: str, places: Sequence[Place]) -> None:
        """Notes where kept events have been recorded again."""
        self._database.query(f"""UPDATE {self._table}
            SET event = coalesce(listed_event, event), history = $2::text, sequence = listed_sequence, delivered_at = now()
            FROM {LISTED_WITH_EVENTS} WHERE {IS_LISTED}""", listed_places(places), history)

    def adopt(self, earlier: str, shared: int, current: str) -> None:
        """Notes that the current history has an earlier one's first entries too."""
        self._database.query(f"UPDATE {self._table} SET history = $3::text WHERE history = $1::text AND sequence < $2::bigint",
                             earlier, shared, current)

    def forget(self, key: str) -> None:
        self._database.query(f"DELETE FROM {self._table} USING {LISTED} WHERE {IS_LISTED}", key)

    def set_aside(self, key: str, event: str, error: str, retry_at: str) -> None:
        """Returns an event to the outbox, as a refused one with a new text. retry_at is an expression, such as LATER."""
        self._database.query(f"""WITH gone AS (DELETE FROM {self._table} USING {LISTED} WHERE {IS_LISTED} RETURNING id)
            INSERT INTO {self._outbox} (event, retry_at, error) SELECT $2::text, {retry_at}, $3::text FROM gone""", key, event, error)

    def waiting_with_causes(self, after: str, limit: int, only_refused: bool) -> list[tuple[str, str]]:
        """Returns the outbox's rows after a key that may have causes, and that a drainer would send."""
        refused = "error IS NOT NULL" if only_refused else "true"
        rows = self._database.query(f"""SELECT {KEY}, event FROM {self._outbox}
            WHERE id > $1::text::bigint AND {refused} AND strpos(event, '"causes"') > 0 AND retry_at IS DISTINCT FROM {NEVER}
            ORDER BY id LIMIT $2::bigint""", number_of(after), limit)
        return [(key, event) for key, event in rows]

    def hold(self, key: str, error: Error) -> None:
        """Stops every drainer from sending a row of the outbox."""
        self._database.query(f"UPDATE {self._outbox} SET retry_at = {NEVER}, error = $2::text FROM {LISTED} WHERE {IS_LISTED}",
                             key, error_text(error))

    def trim(self, confirmed: str) -> None:
        """Deletes events beyond the bounds, at most once per minute. confirmed is the history that the ledger has just shown, or ""."""
        if time.monotonic() < self._next_trim:
            return
        try:
            self._delete_beyond_bounds(confirmed)
        except Exception as error:  # a large table may exceed the time limit of statements, which must not stop delivery
            log.warning("delivered events may stay too long in %s: %s", self._table, error)
        self._next_trim = time.monotonic() + _UPKEEP

    def _delete_beyond_bounds(self, confirmed: str) -> None:
        delete_older = f"DELETE FROM {self._table} WHERE extract(epoch FROM now() - delivered_at) > $1::text::float8"
        self._database.query(f"{delete_older} AND history = $2::text", str(self._keep.total_seconds()), confirmed)
        self._database.query(delete_older, str(max(self._keep, _UNCONFIRMED).total_seconds()))
        totals = f"SELECT id, sum(octet_length(event)) OVER (ORDER BY id DESC) AS total FROM {self._table}"
        newest_beyond = f"SELECT id FROM ({totals}) totals WHERE total > $1::bigint ORDER BY id DESC LIMIT 1"
        self._database.query(f"DELETE FROM {self._table} WHERE id <= ({newest_beyond})", self._keep_bytes)
