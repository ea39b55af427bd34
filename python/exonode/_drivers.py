"""Runs statements through the application's PostgreSQL driver, and imports none that the application doesn't use.

Statements have the parameters $1, $2 and so on. Their values are only texts and integers, which all drivers treat alike.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import importlib
import inspect
import re
import threading
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Callable, TypeVar, Union

from ._errors import SettingsError
from ._forks import delaying_forks

T = TypeVar("T")
Value = Union[str, int]
Row = Sequence[Any]

_PARAMETER = re.compile(r"\$(\d)")
_WANTED = "want the database's URL, SQLAlchemy's engine, Django's connection, or a function that opens a new connection"


def _is_from(package: str, thing: object) -> bool:
    return any(base.__module__.partition(".")[0] == package for base in type(thing).__mro__)


def _in_percent_style(statement: str, values: Sequence[Value]) -> tuple[str, list[Value]]:
    ordered = [values[int(number) - 1] for number in _PARAMETER.findall(statement)]
    return _PARAMETER.sub("%s", statement), ordered


def quoted(table: str) -> str:
    """Returns NAME or SCHEMA.NAME for a statement. The names must have only letters, digits and _."""
    return ".".join(f'"{name}"' for name in table.split("."))


def error_text(error: Exception) -> str:
    """Returns an error as a text that PostgreSQL can hold."""
    return f"{type(error).__name__}: {error}".replace("\0", "").encode(errors="backslashreplace").decode()


def sql_state(error: BaseException) -> str:
    """Returns the SQLSTATE of a driver's error, which Django wraps, or ""."""
    states = (getattr(layer, name, None) for layer in (error, error.__cause__) for name in ("sqlstate", "pgcode"))
    return next((str(state) for state in states if state), "")


def execute_in(transaction: Any, statement: str, value: str) -> object:
    """Runs a statement with one parameter in the application's transaction. An asynchronous driver returns an awaitable."""
    is_pool = hasattr(transaction, "acquire")  # asyncpg's has the method execute, but no transaction
    if is_pool or not (hasattr(transaction, "execute") or hasattr(transaction, "cursor")):
        raise TypeError(f"want the connection or session that has your transaction, not {type(transaction).__name__}")
    if _is_from("sqlalchemy", transaction):
        text = importlib.import_module("sqlalchemy").text
        return transaction.execute(text(statement.replace("$1", ":value")), {"value": value})
    if _is_from("asyncpg", transaction):
        return transaction.execute(statement, value)
    if hasattr(transaction, "execute"):
        return transaction.execute(*_in_percent_style(statement, [value]))
    with transaction.cursor() as cursor:
        return cursor.execute(*_in_percent_style(statement, [value]))


class _Connection:
    """A connection of Python's database API that belongs to the outbox."""

    def __init__(self, raw: Any, numbered: bool = False) -> None:
        self._raw = raw
        self._numbered = numbered

    def query(self, statement: str, values: Sequence[Value]) -> list[Row]:
        with contextlib.closing(self._raw.cursor()) as cursor:
            if self._numbered:
                cursor.execute(statement, tuple(values))
            else:
                cursor.execute(*_in_percent_style(statement, values))
            rows = cursor.fetchall() if cursor.description else []
        self._raw.commit()
        return [list(row.values()) if isinstance(row, Mapping) else row for row in rows]

    def close(self) -> None:
        self._raw.close()


class _AsyncEngineConnection:
    """A connection of SQLAlchemy's AsyncEngine. It has its own event loop, so that any thread can wait for it."""

    def __init__(self, engine: Any) -> None:
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="exonode", daemon=True)
        self._thread.start()
        try:
            self._connection = self._run(lambda: _connect_like(engine.sync_engine))
        except BaseException:
            self._end_loop()
            raise

    def _run(self, job: Callable[[], T]) -> T:
        spawned = importlib.import_module("sqlalchemy.util").greenlet_spawn(job)
        result: T = asyncio.run_coroutine_threadsafe(spawned, self._loop).result()
        return result

    def _end_loop(self) -> None:
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def query(self, statement: str, values: Sequence[Value]) -> list[Row]:
        return self._run(lambda: self._connection.query(statement, values))

    def close(self) -> None:
        try:
            self._run(self._connection.close)
        finally:
            self._end_loop()


_Opened = Union[_Connection, _AsyncEngineConnection]

# A fork drops the other threads' variables. Without this reference, a driver's destructor could end the parent's session.
_open: set[_Opened] = set()


def _connect_like(engine: Any) -> _Connection:
    """Connects with an engine's settings, but not from its pool, whose connections a forked child would inherit."""
    pooled = engine.pool.recreate().connect()
    raw = pooled.dbapi_connection
    pooled.detach()
    return _Connection(raw, numbered=engine.dialect.paramstyle == "numeric_dollar")


def _connect_with(function: Callable[[], Any]) -> _Connection:
    raw = function()
    if inspect.iscoroutine(raw):
        raw.close()
        raise TypeError("the outbox's function is asynchronous: give it one that connects at once, or the database's URL")
    if not hasattr(raw, "cursor"):
        raise TypeError(f"the outbox's function returns {type(raw).__name__}: {_WANTED}")
    return _Connection(raw)


def _connect_like_django(connection: Any) -> _Connection:
    """Connects with Django's settings, but not from its pool, whose connections a forked child would inherit."""
    own = connection.copy()
    own.settings_dict["OPTIONS"].pop("pool", None)
    return _Connection(own)


def _connector_for_url(url: str) -> Callable[[], Any]:
    if not url.strip():
        raise SettingsError("the database's URL is empty")
    url = re.sub(r"\Apostgresql\+\w+:", "postgresql:", url)  # psycopg refuses SQLAlchemy's form, and quotes its password
    with contextlib.suppress(ImportError):
        # A pooler such as PgBouncer may not keep prepared statements.
        return functools.partial(importlib.import_module("psycopg").connect, url, autocommit=True, prepare_threshold=None)
    with contextlib.suppress(ImportError):
        return functools.partial(importlib.import_module("psycopg2").connect, url)
    raise SettingsError("to connect to a URL, the outbox needs the package psycopg or psycopg2")


def _opener(database: Any) -> Callable[[], _Opened]:
    if isinstance(database, str):
        return functools.partial(_connect_with, _connector_for_url(database))
    if _is_from("sqlalchemy", database) and hasattr(database, "dispose"):
        if hasattr(database, "sync_engine"):
            return functools.partial(_AsyncEngineConnection, database)
        return functools.partial(_connect_like, database)
    if _is_from("django", database):
        return functools.partial(_connect_like_django, database)  # late, since Django's tests change the database's name
    if getattr(database, "__name__", "") == "getconn":
        raise TypeError(f"a pool would never get its connections back: {_WANTED}")
    if callable(database) and not _is_from("sqlalchemy", database):
        return functools.partial(_connect_with, database)
    raise TypeError(f"{_WANTED}, not {type(database).__name__}")


class _Held(threading.local):
    holders = 0
    connection: _Opened | None = None


class Database:
    """Opens connections of its own, so it never commits the application's work. Threads and forked children share none."""

    def __init__(self, database: Any) -> None:
        self._open = _opener(database)
        self._held = _Held()

    @contextlib.contextmanager
    def held(self) -> Iterator[None]:
        """Lets this thread's queries share a connection, and closes it at the end."""
        self._held.holders += 1
        try:
            yield
        finally:
            self._held.holders -= 1
            if not self._held.holders:
                self._close()

    def query(self, statement: str, *values: Value) -> list[Row]:
        """Runs a statement in its own transaction. After a failure, the next one gets a new connection."""
        with delaying_forks(), self.held():
            if not self._held.connection:
                self._held.connection = self._open()
                _open.add(self._held.connection)
            try:
                return self._held.connection.query(statement, values)
            except BaseException:
                self._close()
                raise

    def create(self, statements: str) -> None:
        """Without the lock, IF NOT EXISTS fails if another process is creating the same table."""
        self.query(f"DO $$ BEGIN PERFORM pg_advisory_xact_lock(hashtext('exonode outbox')); {statements}; END $$")

    def _close(self) -> None:
        connection = self._held.connection
        self._held.connection = None
        if connection:
            _open.discard(connection)
            with contextlib.suppress(Exception):  # it may be broken, and has nothing to commit
                connection.close()
