"""An outbox in PostgreSQL. js/src/postgres.js uses the same table, and the two may drain it at once."""

from __future__ import annotations

import dataclasses
import re
import threading
import time
from collections.abc import Sequence
from datetime import timedelta
from typing import Any, ContextManager

from . import _transactions
from ._database import Database
from ._deferred import IS_DEFERRED, DeferredRows
from ._drivers import error_text, quoted
from ._erasures import ErasureFollower
from ._errors import Error, SettingsError
from ._hidden import why_hidden
from ._kept import KeptTable
from ._keys import IS_LISTED, KEY, LISTED, number_of
from ._settings import log

# A row's workspace. Its member is the last of that name in a text from prepare; the payload may have others.
_WORKSPACE = """split_part(reverse(split_part(reverse(event), reverse('"workspace":"'), 1)), '"', 1) COLLATE "C\""""

# Taking turns reads every row. Beyond _CHEAP seconds, it is followed by a pause that is _REST_FACTOR times as long.
_CHEAP = 0.025
_REST_FACTOR = 4


@dataclasses.dataclass(frozen=True)
class Backlog:
    """The events in an outbox."""

    waiting: int
    refused: int
    """Those of them that the cluster has refused. The table's column error says why.

    A lost event that the cluster can't take back yet isn't counted here. Its error begins with "waiting: ".
    """
    oldest: timedelta
    """The age of the oldest one, or 0."""


class PostgresOutbox:
    """An outbox in a table of PostgreSQL. Threads and forked workers can share it. It postpones a refused event by a minute.

    database: tells the outbox how to open connections of its own. It is a URL for psycopg, SQLAlchemy's Engine or
        AsyncEngine, django.db.connection, or a function that returns a new connection.
    table: the table's name, which may include a schema.
    keep: how long a second table, with the suffix _kept, keeps delivered events while the cluster answers. A drain sends
        them again if a takeover or restore has lost them. timedelta(0) keeps none, and deletes those that are kept.
    keep_bytes: the most bytes of events to keep.
    timeout: seconds for the database to answer, after which the outbox raises TimeoutError and drops the connection.
        The same statement gets twice as long at its next attempt.
    allow_hidden: accept that row-level security or another schema may hide events, because they have another drainer.
        By default, backlog and drains report that as a SettingsError.
    """

    def __init__(self, database: Any, *, table: str = "audit_outbox", keep: timedelta = timedelta(minutes=15),
                 keep_bytes: int = 1 << 30, timeout: float = 30, allow_hidden: bool = False) -> None:
        if not isinstance(keep, timedelta) or keep < timedelta(0):
            raise SettingsError(f"keep is {keep!r}: want a timedelta that isn't negative")
        if not isinstance(keep_bytes, int) or not 0 < keep_bytes < 1 << 63:
            raise SettingsError(f"keep_bytes is {keep_bytes!r}: want a positive integer")
        if not isinstance(timeout, (int, float)) or not 0 < timeout < threading.TIMEOUT_MAX:
            raise SettingsError(f"timeout is {timeout!r}: want a positive number of seconds")
        if not re.fullmatch(r"\w+(\.\w+)?", table, re.ASCII):
            raise SettingsError(f"the table is {table!r}: want NAME or SCHEMA.NAME, of letters, digits and _")
        self._database = Database(database, timeout)
        self._name = table
        self._table = quoted(table)
        self._insert = f"INSERT INTO {self._table} (event) VALUES ($1)"
        self._allow_hidden = allow_hidden
        self._next_turns = 0.0  # when due may next let the workspaces take turns
        self.schema = f"""CREATE TABLE IF NOT EXISTS {self._table} (
	id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
	event text NOT NULL,
	added_at timestamptz NOT NULL DEFAULT now(),
	retry_at timestamptz,
	error text
)"""
        """The statement that creates the table, for your migrations."""
        self._kept = KeptTable(self._database, table, keep, keep_bytes)
        self._deferred = DeferredRows(self._database, self._table)
        self._erasures = ErasureFollower(self._kept)
        self.kept_schema = f"DO $$ BEGIN\n{self._kept.schema};\nEND $$"  # asyncpg prepares only a single statement
        """The statement that creates the second table. It holds payloads, so protect it like the outbox.

        create and a drain run it, unless the table would be in a publication, or be less protected than the outbox.
        """

    def create(self) -> None:
        """Creates the tables if they are missing. Several processes may call this at once."""
        with self._database.held():
            self._database.create(self.schema)
            self._kept.prepare()

    def _drop_if_empty(self) -> str:
        """Returns a statement that drops the tables. It fails if the outbox has events, or if a policy may hide some."""
        return f"""DO $$ BEGIN
IF to_regclass('{self._table}') IS NULL THEN RETURN; END IF;
LOCK {self._table};
IF row_security_active('{self._table}') OR EXISTS (SELECT FROM {self._table}) THEN
    RAISE 'the outbox may have undelivered events: drain it first';
END IF;
DROP TABLE IF EXISTS {self._table}, {quoted(self._name + "_kept")};
END $$"""

    def add(self, transaction: Any, event: str, *, autocommit: bool = False) -> None:
        """Saves a text from Client.prepare. It commits or rolls back with your change.

        transaction: psycopg's connection or cursor, SQLAlchemy's Session or Connection, or django.db.connection.
        autocommit: accept a connection that commits the event at once. By default, that raises NoTransaction.
        """
        _transactions.insert(transaction, self._insert, event, autocommit)

    async def add_async(self, transaction: Any, event: str, *, autocommit: bool = False) -> None:
        """Is like add, for the asynchronous connections and sessions of psycopg, SQLAlchemy and asyncpg."""
        await _transactions.insert_async(transaction, self._insert, event, autocommit)

    def _why_hidden(self) -> SettingsError | None:
        return None if self._allow_hidden else why_hidden(self._database, self._name)

    def backlog(self) -> Backlog:
        """Counts the events. If some may be hidden from the outbox's connections, it raises SettingsError instead."""
        age = "coalesce(extract(epoch FROM now() - min(added_at)), 0)::float8"
        query = f"SELECT count(*) AS waiting, count(*) FILTER (WHERE NOT {IS_DEFERRED}) AS refused, {age} FROM {self._table}"
        with self._database.held():
            if hidden := self._why_hidden():
                raise hidden
            [(waiting, refused, seconds)] = self._database.query(query)
        return Backlog(waiting, refused, timedelta(seconds=seconds))

    def _held(self) -> ContextManager[None]:
        return self._database.held()

    def due(self, limit: int, resting: Sequence[str] = ()) -> list[tuple[str, str]]:
        """See Outbox. It keeps no position, since a transaction with a lower ID may commit later.

        New rows come first: if retrying the refused ones takes over a minute, some of those are always due.
        """
        began = time.monotonic()
        if began < self._next_turns:
            return self._first("id", limit, resting)
        try:
            return self._first(f"row_number() OVER (PARTITION BY {_WORKSPACE} ORDER BY id), id", limit, resting)
        except TimeoutError as error:
            log.warning("the outbox connects again: %s", error)
        except Exception:  # a large table may exceed the time limit of statements. Any other error recurs below.
            pass
        finally:
            took = time.monotonic() - began
            self._next_turns = time.monotonic() + _REST_FACTOR * (took - _CHEAP)
        return self._first("id", limit, resting)

    def _first(self, order: str, limit: int, resting: Sequence[str]) -> list[tuple[str, str]]:
        """Returns the first due rows, oldest first. The order chooses among the new rows, and must keep each workspace's own."""
        wanted = f"""($2::text = '' OR {_WORKSPACE} <> ALL (string_to_array($2::text, '"')))"""
        rows = self._database.query(f"""
            WITH fresh AS (SELECT id FROM {self._table} WHERE retry_at IS NULL AND {wanted} ORDER BY {order} LIMIT $1::bigint),
            refused AS (SELECT id FROM {self._table} WHERE retry_at <= now() AND {wanted} ORDER BY retry_at, id
                LIMIT $1::bigint - (SELECT count(*) FROM fresh))
            SELECT {KEY}, event FROM {self._table}
            WHERE id = ANY (ARRAY (TABLE fresh UNION ALL TABLE refused)) ORDER BY id""", limit, '"'.join(resting))
        return [(key, event) for key, event in rows]

    def remove(self, keys: Sequence[str]) -> None:
        """See Outbox."""
        numbered = "id = ANY (string_to_array($2::text, ',')::bigint[])"  # without it, PostgreSQL may read the whole table
        self._database.query(f"DELETE FROM {self._table} USING {LISTED} WHERE {IS_LISTED} AND {numbered}",
                             ",".join(keys), ",".join(map(number_of, keys)))

    def postpone(self, key: str, error: Error) -> None:
        """See Outbox."""
        self._database.query(f"""UPDATE {self._table} SET retry_at = now() + interval '1 minute', error = $2::text
            FROM {LISTED} WHERE {IS_LISTED}""", key, error_text(error))
