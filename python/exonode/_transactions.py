"""Saves an event in the application's own transaction, with whichever driver that uses."""

from __future__ import annotations

import importlib
import inspect
import json
import re
from typing import Any

from ._drivers import in_percent_style, is_from
from ._errors import NoTransaction

_IDLE = 0  # libpq's status of a connection without a transaction


def insert(transaction: Any, statement: str, event: str, autocommit: bool) -> None:
    """Runs a statement whose only parameter is the event."""
    result = _connection_of(transaction)
    if not inspect.iscoroutine(result):
        result = _insert(transaction, result, statement, event, autocommit)
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError(f"{type(transaction).__name__} is asynchronous: use await outbox.add_async(...)")


async def insert_async(transaction: Any, statement: str, event: str, autocommit: bool) -> None:
    connection = _connection_of(transaction)
    if inspect.iscoroutine(connection):
        connection = await connection
    result = _insert(transaction, connection, statement, event, autocommit)
    if inspect.iscoroutine(result):
        await result


def _connection_of(transaction: Any) -> Any:
    """Returns the connection of a session or cursor. For an asynchronous session, the result must be awaited."""
    is_pool = hasattr(transaction, "acquire") or hasattr(transaction, "dispose")  # some have execute, but no transaction
    if is_pool or not (hasattr(transaction, "execute") or hasattr(transaction, "cursor")):
        raise TypeError(f"want the connection or session that has your transaction, not {type(transaction).__name__}")
    if is_from("sqlalchemy", transaction):
        return transaction if hasattr(transaction, "dialect") else transaction.connection()
    if is_from("django", transaction):
        return getattr(transaction, "db", transaction)
    return transaction.connection if hasattr(transaction, "fetchone") else transaction


def _insert(transaction: Any, connection: Any, statement: str, event: str, autocommit: bool) -> object:
    if not isinstance(event, str):
        raise TypeError(f"the event has the type {type(event).__name__}: want a text from prepare")
    if not autocommit and _commits_at_once(connection):
        raise NoTransaction("the connection has no open transaction, so the event would outlast a rollback: pass the one "
                            "that makes your change, or autocommit=True if the event belongs to no change")
    if not event.isascii() and not _holds_unicode(_driver_of(connection)):
        event = _escaped(event)
    return _execute(transaction, statement, event)


def _execute(transaction: Any, statement: str, value: str) -> object:
    if is_from("sqlalchemy", transaction):
        text = importlib.import_module("sqlalchemy").text
        return transaction.execute(text(statement.replace("$1", ":value")), {"value": value})
    if is_from("asyncpg", transaction):
        return transaction.execute(statement, value)
    if hasattr(transaction, "execute"):
        return transaction.execute(*in_percent_style(statement, [value]))
    with transaction.cursor() as cursor:
        return cursor.execute(*in_percent_style(statement, [value]))


def _pooled(connection: Any) -> Any:
    """Returns the pool's proxy behind a connection of SQLAlchemy."""
    return getattr(connection, "sync_connection", connection).connection


def _driver_of(connection: Any) -> Any:
    """Returns the driver's own connection."""
    if is_from("sqlalchemy", connection):
        return _pooled(connection).driver_connection
    if is_from("django", connection):
        connection.ensure_connection()
        return connection.connection
    return connection


def _commits_at_once(connection: Any) -> bool:
    if is_from("django", connection):
        return not in_django_transaction(connection)
    if is_from("asyncpg", connection):
        return not connection.is_in_transaction()
    configured = _pooled(connection).dbapi_connection if is_from("sqlalchemy", connection) else connection
    if getattr(configured, "autocommit", False) is not True:  # the driver begins a transaction with the next statement
        return False
    return not _has_begun(_driver_of(connection))


def in_django_transaction(connection: Any) -> bool:
    """Disregards the transactions in which TestCase runs a test, since production has none of them."""
    if not connection.settings_dict["AUTOCOMMIT"]:
        return not connection.get_autocommit()
    if connection.in_atomic_block:
        return not all(getattr(block, "_from_testcase", False) for block in getattr(connection, "atomic_blocks", [None]))
    return connection.connection is not None and not connection.get_autocommit()


def _has_begun(driver: Any) -> bool:
    """Reports whether a connection in autocommit mode is within an explicit transaction."""
    if is_from("asyncpg", driver):
        return bool(driver.is_in_transaction())
    if is_from("psycopg2", driver) and driver.info.transaction_status == _IDLE:
        with driver.cursor() as cursor:  # after `with connection`, the transaction begins only with the first statement
            cursor.execute("SELECT 1")
    return bool(getattr(getattr(driver, "info", None), "transaction_status", _IDLE) != _IDLE)


def _holds_unicode(driver: Any) -> bool:
    if is_from("asyncpg", driver):
        return bool(driver.get_settings().server_encoding == "UTF8")
    if is_from("psycopg", driver) or is_from("psycopg2", driver):
        return all(driver.info.parameter_status(name) == "UTF8" for name in ("server_encoding", "client_encoding"))
    return True


def _escaped(event: str) -> str:
    """Returns the same JSON in ASCII, which every encoding can hold."""
    return re.sub(r"[^\x00-\x7f]+", lambda found: json.dumps(found[0])[1:-1], event)
