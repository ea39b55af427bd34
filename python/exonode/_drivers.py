"""Opens connections through the application's PostgreSQL driver, and imports none that the application doesn't use.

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
from collections.abc import Mapping, Sequence
from typing import Any, Callable, TypeVar, Union

from ._errors import SettingsError

T = TypeVar("T")
Value = Union[str, int]
Row = Sequence[Any]

_PARAMETER = re.compile(r"\$(\d)")
_WANTED = "want the database's URL, SQLAlchemy's engine, Django's connection, or a function that opens a new connection"


def is_from(package: str, thing: object) -> bool:
    of: type = type(thing)
    return package in _packages_of(of)


@functools.lru_cache(maxsize=128)
def _packages_of(of: type) -> frozenset[str]:
    return frozenset(base.__module__.partition(".")[0] for base in of.__mro__)


def in_percent_style(statement: str, values: Sequence[Value]) -> tuple[str, list[Value]]:
    ordered = [values[int(number) - 1] for number in _PARAMETER.findall(statement)]
    return _PARAMETER.sub("%s", statement), ordered


def quoted(table: str) -> str:
    """Returns NAME or SCHEMA.NAME for a statement. The names must have only letters, digits and _."""
    return ".".join(f'"{name}"' for name in table.split("."))


def error_text(error: Exception) -> str:
    """Returns an error as a text that PostgreSQL can hold in any encoding."""
    return f"{type(error).__name__}: {error}".replace("\0", "").encode("ascii", "backslashreplace").decode()


def sql_state(error: BaseException) -> str:
    """Returns the SQLSTATE of a driver's error, which Django wraps, or ""."""
    states = (getattr(layer, name, None) for layer in (error, error.__cause__) for name in ("sqlstate", "pgcode"))
    return next((str(state) for state in states if state), "")


class _Connection:
    """A connection of Python's database API that belongs to the outbox."""

    def __init__(self, raw: Any, driver: Any, numbered: bool = False) -> None:
        """driver: the driver's own connection, if raw wraps it, and otherwise raw."""
        self._raw = raw
        self._driver = driver
        self._numbered = numbered
        try:
            self._use_unicode()
        except BaseException:
            raw.close()
            raise

    def _use_unicode(self) -> None:
        """In another client encoding, a single event that the driver can't read would block all others."""
        has_libpq = is_from("psycopg", self._driver) or is_from("psycopg2", self._driver)
        if not has_libpq or self._driver.info.parameter_status("client_encoding") == "UTF8":
            return
        if is_from("psycopg2", self._driver):
            self._raw.commit()  # the next call would roll back what the user's function has set
            self._driver.set_client_encoding("UTF8")
        else:
            self.query("SET client_encoding TO 'UTF8'", ())

    def descriptor(self) -> int | None:
        """Returns the number of the connection's socket, if the driver tells it."""
        holder = self._driver
        if is_from("asyncpg", holder) and hasattr(holder, "_transport"):
            holder = holder._transport.get_extra_info("socket")
        return int(holder.fileno()) if hasattr(holder, "fileno") else None

    def query(self, statement: str, values: Sequence[Value]) -> list[Row]:
        with contextlib.closing(self._raw.cursor()) as cursor:
            if self._numbered:
                cursor.execute(statement, tuple(values))
            elif is_from("psycopg", cursor):  # a pooler such as PgBouncer may not keep prepared statements
                cursor.execute(*in_percent_style(statement, values), prepare=False)
            else:
                cursor.execute(*in_percent_style(statement, values))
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

    def descriptor(self) -> int | None:
        return self._connection.descriptor()

    def query(self, statement: str, values: Sequence[Value]) -> list[Row]:
        return self._run(lambda: self._connection.query(statement, values))

    def close(self) -> None:
        try:
            self._run(self._connection.close)
        finally:
            self._end_loop()


Connection = Union[_Connection, _AsyncEngineConnection]


def _connect_like(engine: Any) -> _Connection:
    """Connects with an engine's settings, but not from its pool, whose connections a forked child would inherit."""
    pooled = engine.pool.recreate().connect()
    raw = pooled.dbapi_connection
    driver = pooled.driver_connection
    pooled.detach()
    raw.commit()  # an event handler may have begun a transaction
    raw.autocommit = True
    if is_from("psycopg", driver):
        driver.prepare_threshold = None
    return _Connection(raw, driver, numbered=engine.dialect.paramstyle == "numeric_dollar")


def _connect_with(function: Callable[[], Any]) -> _Connection:
    raw = function()
    if inspect.iscoroutine(raw):
        raw.close()
        raise TypeError("the outbox's function is asynchronous: give it one that connects at once, or the database's URL")
    if not hasattr(raw, "cursor"):
        raise TypeError(f"the outbox's function returns {type(raw).__name__}: {_WANTED}")
    return _Connection(raw, raw)


def _connect_like_django(connection: Any) -> _Connection:
    """Connects with Django's settings, but not from its pool, whose connections a forked child would inherit."""
    own = connection.copy()
    own.settings_dict["OPTIONS"].pop("pool", None)
    own.settings_dict["AUTOCOMMIT"] = True
    own.ensure_connection()
    return _Connection(own, own.connection)


def _connect_psycopg2(driver: Any, url: str) -> Any:
    connection = driver.connect(url)
    connection.autocommit = True
    return connection


def _connector_for_url(url: str) -> Callable[[], Any]:
    if not url.strip():
        raise SettingsError("the database's URL is empty")
    url = re.sub(r"\Apostgresql\+\w+:", "postgresql:", url)  # psycopg refuses SQLAlchemy's form, and quotes its password
    with contextlib.suppress(ImportError):
        return functools.partial(importlib.import_module("psycopg").connect, url, autocommit=True)
    with contextlib.suppress(ImportError):
        return functools.partial(_connect_psycopg2, importlib.import_module("psycopg2"), url)
    raise SettingsError("to connect to a URL, the outbox needs the package psycopg or psycopg2")


def opener(database: Any) -> Callable[[], Connection]:
    """Returns a function that connects. If it can, it chooses autocommit, so that a lost connection leaves no rows locked."""
    if isinstance(database, str):
        return functools.partial(_connect_with, _connector_for_url(database))
    if is_from("sqlalchemy", database) and hasattr(database, "dispose"):
        if hasattr(database, "sync_engine"):
            return functools.partial(_AsyncEngineConnection, database)
        return functools.partial(_connect_like, database)
    if is_from("django", database):
        return functools.partial(_connect_like_django, database)  # late, since Django's tests change the database's name
    if getattr(database, "__name__", "") == "getconn":
        raise TypeError(f"a pool would never get its connections back: {_WANTED}")
    if callable(database) and not is_from("sqlalchemy", database):
        return functools.partial(_connect_with, database)
    raise TypeError(f"{_WANTED}, not {type(database).__name__}")
