"""Runs an outbox's statements on connections of its own, within a time limit.

The drivers have no limit that covers a silent server. So each connection has a thread, for which the caller can stop waiting.
"""

from __future__ import annotations

import concurrent.futures
import contextlib
import contextvars
import functools
import queue
import socket
import threading
from collections.abc import Iterator
from typing import Any, Callable, TypeVar

from ._drivers import Connection, Row, Value, opener
from ._forks import delaying_forks

T = TypeVar("T")

_MOST_PATIENCE = 32  # times the limit


class _Session:
    """One connection, and the thread that uses it. After a failure, it can only be closed."""

    def __init__(self, connect: Callable[[], Connection]) -> None:
        self._connect = connect
        self._connection: Connection | None = None
        self._socket: socket.socket | None = None  # a duplicate, since the driver may close its own at any time
        self._busy = False
        self._jobs: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        self._thread = threading.Thread(target=contextvars.copy_context().run, args=[self._work], name="exonode database", daemon=True)
        self._thread.start()

    def _work(self) -> None:
        while job := self._jobs.get():
            job()
        if self._connection:
            with contextlib.suppress(Exception):  # it may be broken, and has nothing to commit
                self._connection.close()
        if self._socket:
            self._socket.close()

    def _run(self, job: Callable[[], T], limit: float) -> T:
        future: concurrent.futures.Future[T] = concurrent.futures.Future()

        def settle() -> None:
            try:
                future.set_result(job())
            except BaseException as error:
                future.set_exception(error)

        self._busy = True
        self._jobs.put(settle)
        try:
            future.exception(limit)
        except concurrent.futures.TimeoutError:
            raise TimeoutError(f"the database didn't answer within {limit:g} s") from None
        self._busy = False
        return future.result()

    def open(self, limit: float) -> None:
        self._run(self._open, limit)

    def _open(self) -> None:
        self._connection = self._connect()
        descriptor = self._connection.descriptor()
        if descriptor is not None:
            self._socket = socket.socket(fileno=socket.dup(descriptor))

    def query(self, statement: str, values: tuple[Value, ...], limit: float) -> list[Row]:
        assert self._connection
        return self._run(functools.partial(self._connection.query, statement, values), limit)

    def close(self, limit: float) -> None:
        if self._busy and self._socket:
            with contextlib.suppress(OSError):
                self._socket.shutdown(socket.SHUT_RDWR)  # wakes the driver
        self._jobs.put(None)
        if not self._busy:
            self._thread.join(limit)


# A fork drops the other threads' variables. Without this reference, a driver's destructor could end the parent's session.
_open: set[_Session] = set()


class _Held(threading.local):
    holders = 0
    session: _Session | None = None


class Database:
    """Opens connections of its own, so it never commits the application's work. Threads and forked children share none."""

    def __init__(self, database: Any, timeout: float) -> None:
        self._connect = opener(database)
        self._timeout = timeout
        self._limits: dict[str, float] = {}  # of the statements whose last attempt took too long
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
        """Runs a statement in its own transaction. After a failure, the next one gets a new connection.

        After a TimeoutError, the statement may still take effect.
        """
        with delaying_forks(), self.held():
            try:
                return self._query(self._session(), statement, values)
            except BaseException:
                self._close()
                raise

    def _session(self) -> _Session:
        if not self._held.session:
            self._held.session = _Session(self._connect)
            _open.add(self._held.session)
            self._held.session.open(self._timeout)
        return self._held.session

    def _query(self, session: _Session, statement: str, values: tuple[Value, ...]) -> list[Row]:
        """Doubles a statement's limit after each timeout, so that one which is merely slow passes in the end."""
        limit = self._limits.pop(statement, self._timeout)
        try:
            return session.query(statement, values, limit)
        except TimeoutError:
            self._limits[statement] = min(2 * limit, _MOST_PATIENCE * self._timeout)
            raise

    def create(self, statements: str) -> None:
        """Without the lock, IF NOT EXISTS fails if another process is creating the same table."""
        self.query(f"DO $$ BEGIN PERFORM pg_advisory_xact_lock(hashtext('exonode outbox')); {statements}; END $$")

    def _close(self) -> None:
        session = self._held.session
        self._held.session = None
        if session:
            session.close(self._timeout)
            _open.discard(session)
