"""PostgresOutbox with the real psycopg, SQLAlchemy, Django and asyncpg, in forked workers, and from asyncio."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import gc
import multiprocessing
import os
import signal
import threading
from collections.abc import Iterator
from typing import Any, Callable, ContextManager
from unittest import mock

import asyncpg
import django
import django.conf
import django.db
import django.db.transaction
import psycopg
import psycopg.rows
import psycopg2
import psycopg_pool
import sqlalchemy
import sqlalchemy.ext.asyncio
import sqlalchemy.orm

import exonode
from rig import PATIENCE, Case, Site, await_entries, recorded

Begin = Callable[[], ContextManager[Any]]  # gives a transaction, which an exception rolls back

AWKWARD = "100% of :value, $1 and %s; 'é' \\ \0 😀"


class Rollback(Exception):
    pass


class Drivers(Case):
    site: Site

    @classmethod
    def setUpClass(cls) -> None:
        cls.site = Site()
        cls.addClassCleanup(cls.site.close)
        django.conf.settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.postgresql"}})
        django.setup()

    def setUp(self) -> None:
        super().setUp()
        self.ledger = exonode.Client(self.site.address, timeout=PATIENCE)
        django.db.connection.settings_dict.update(NAME=self.database, USER="postgres", HOST=self.db.info.host)
        self.addCleanup(django.db.connection.close)

    def engine(self, driver: str) -> Any:
        url = self.url.replace("postgresql:", f"postgresql+{driver}:").replace("localhost:5432", "")
        if driver in ("asyncpg", "psycopg_async"):
            return sqlalchemy.ext.asyncio.create_async_engine(url)
        engine = sqlalchemy.create_engine(url)
        self.addCleanup(engine.dispose)
        return engine

    def applications(self) -> dict[str, tuple[Any, Begin]]:
        """Returns what each kind of application passes to PostgresOutbox, and how it begins a transaction."""
        @contextlib.contextmanager
        def with_psycopg2() -> Iterator[Any]:
            with contextlib.closing(psycopg2.connect(self.url)) as connection, connection:
                yield connection

        @contextlib.contextmanager
        def with_cursor() -> Iterator[Any]:
            with psycopg.connect(self.url) as connection:
                yield connection.cursor()

        @contextlib.contextmanager
        def with_django() -> Iterator[Any]:
            with django.db.transaction.atomic():
                yield django.db.connection

        new = self.engine("psycopg")
        old = self.engine("psycopg2")
        return {
            "psycopg": (self.url, functools.partial(psycopg.connect, self.url)),
            "cursor": (lambda: psycopg.connect(self.url, row_factory=psycopg.rows.dict_row), with_cursor),
            "psycopg2": (lambda: psycopg2.connect(self.url), with_psycopg2),
            "session": (new, sqlalchemy.orm.sessionmaker(new).begin),
            "core": (old, old.begin),
            "django": (django.db.connection, with_django),
        }

    def log(self, name: str) -> exonode.Client:
        return self.ledger.for_workspace(f"{self.database}.{name}")

    def check_delivery(self, outbox: exonode.PostgresOutbox, log: exonode.Client) -> None:
        """Expects one committed event. It adds a row that is no event, so that every statement of a drain runs."""
        self.db.execute("INSERT INTO audit_outbox (event) VALUES ('{')")
        self.assertEqual(outbox.backlog().waiting, 2)
        drained = self.ledger.drain(outbox)
        self.assertEqual((drained.delivered, len(drained.postponed), outbox.backlog().refused), (1, 1, 1))
        self.assertEqual([(entry.id, entry.data) for entry in log.list()], [("committed", AWKWARD)])
        self.assertEqual(len(self.column(f"SELECT id FROM audit_outbox_kept WHERE strpos(event, '{log.workspace}\"') > 0")), 1)
        self.db.execute("DELETE FROM audit_outbox")

    def test_an_event_commits_and_rolls_back_with_its_transaction(self) -> None:
        for name, (database, begin) in self.applications().items():
            with self.subTest(name):
                log = self.log(name)
                outbox = exonode.PostgresOutbox(database)
                outbox.create()
                with contextlib.suppress(Rollback), begin() as transaction:
                    outbox.add(transaction, log.prepare("doc.edit", id="rolled back"))
                    self.assertEqual(self.ledger.drain(outbox).delivered, 0)  # and commits nothing
                    raise Rollback
                with begin() as transaction:
                    outbox.add(transaction, log.prepare("doc.edit", AWKWARD, id="committed"))
                self.check_delivery(outbox, log)

    def test_asyncio(self) -> None:
        @contextlib.asynccontextmanager
        async def with_psycopg() -> Any:
            async with await psycopg.AsyncConnection.connect(self.url) as connection:
                yield connection

        @contextlib.asynccontextmanager
        async def with_asyncpg() -> Any:
            async with asyncpg.create_pool(host=self.db.info.host, user="postgres", database=self.database, min_size=1) as pool:
                with self.assertRaisesRegex(TypeError, "has your transaction, not Pool"):
                    await self.outbox.add_async(pool, "{}")
                async with pool.acquire() as connection, connection.transaction():
                    yield connection

        async def run(name: str, database: Any, begin: Any) -> None:
            log = self.log(name)
            outbox = exonode.PostgresOutbox(database)
            outbox.create()
            with contextlib.suppress(Rollback):
                async with begin() as transaction:
                    await outbox.add_async(transaction, log.prepare("doc.edit", id="rolled back"))
                    raise Rollback
            async with begin() as transaction:
                self.assertRaisesRegex(TypeError, "use await outbox.add_async", outbox.add, transaction, "{}")
                await outbox.add_async(transaction, log.prepare("doc.edit", AWKWARD, id="committed"))
            await asyncio.to_thread(self.check_delivery, outbox, log)
            async with self.ledger.keep_draining(outbox):
                async with begin() as transaction:
                    await outbox.add_async(transaction, log.prepare("doc.edit"))
                await asyncio.to_thread(await_entries, log, 2)
            if hasattr(database, "dispose"):
                await database.dispose()

        applications = {"psycopg": (self.url, with_psycopg), "asyncpg": (self.url, with_asyncpg)}
        for driver in ("asyncpg", "psycopg_async"):
            engine = self.engine(driver)
            applications["session-" + driver] = (engine, sqlalchemy.ext.asyncio.async_sessionmaker(engine).begin)
        for name, (database, begin) in applications.items():
            with self.subTest(name):
                asyncio.run(run(name, database, begin))

    def test_workers_that_are_forked_while_the_parent_drains(self) -> None:
        applications = self.applications()
        applications["asyncpg"] = (self.engine("asyncpg"), functools.partial(psycopg.connect, self.url))
        for name, (database, begin) in applications.items():
            log = self.log(name)
            outbox = exonode.PostgresOutbox(database)
            outbox.create()
            errors: list[Exception] = []

            def work(worker: int) -> None:
                gc.collect()  # must not close the parent's connections
                parent.stop()
                with self.ledger.keep_draining(outbox, interval=0.01, on_error=errors.append):
                    for n in range(20):
                        with begin() as transaction:
                            outbox.add(transaction, log.prepare("doc.edit", n))
                    self.ledger.drain(outbox)
                assert not errors, errors

            with self.subTest(name), self.ledger.keep_draining(outbox, interval=0.01, on_error=errors.append) as parent:
                self.add(log, "before")
                await_entries(log, 1)
                workers = [multiprocessing.get_context("fork").Process(target=work, args=[n], daemon=True) for n in range(3)]
                for worker in workers:
                    worker.start()
                for worker in workers:
                    worker.join(PATIENCE)
                self.assertEqual([worker.exitcode for worker in workers], [0, 0, 0])
                self.add(log, "after")
                await_entries(log, 62)
                self.assertEqual((len(recorded(log)), errors), (62, []))

    def test_a_fork_waits_until_the_driver_has_let_go_of_its_locks(self) -> None:
        importing = threading.Lock()  # stands for the lock of a module that Django imports when it first connects
        connecting = threading.Event()
        forking = threading.Event()
        os.register_at_fork(before=forking.set)  # runs before the package's own function

        def connect() -> Any:
            with importing:
                connecting.set()
                forking.wait(PATIENCE)
                return psycopg.connect(self.url)

        with mock.patch("exonode._forks._LONGEST_DELAY", PATIENCE), self.ledger.keep_draining(exonode.PostgresOutbox(connect)):
            connecting.wait(PATIENCE)
            child = multiprocessing.get_context("fork").Process(target=lambda: os._exit(importing.locked()))
            child.start()
            child.join()
        self.assertEqual(child.exitcode, 0)

    def test_draining_outlasts_its_connection(self) -> None:
        databases = {name: database for name, (database, _) in self.applications().items()}
        for name, database in {**databases, "asyncpg": self.engine("asyncpg")}.items():
            log = self.log(name)
            with self.subTest(name), self.ledger.keep_draining(exonode.PostgresOutbox(database), on_error=lambda _: None):
                self.add(log, "before")
                await_entries(log, 1)
                others = "datname = current_database() AND pid <> pg_backend_pid()"
                self.assertIn(True, self.column(f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE {others}"))
                self.add(log, "after")
                await_entries(log, 2)

    def test_draining_outlasts_a_silent_connection(self) -> None:
        databases = {name: database for name, (database, _) in self.applications().items()}
        for name, database in {**databases, "asyncpg": self.engine("asyncpg")}.items():
            log = self.log(name)
            outbox = exonode.PostgresOutbox(database, timeout=3)
            with self.subTest(name), outbox._held():
                outbox.create()
                session = outbox._database._held.session
                assert session
                [(server,)] = outbox._database.query("SELECT pg_backend_pid()")
                os.kill(server, signal.SIGSTOP)
                try:
                    self.add(log, "after")
                    self.assertRaisesRegex(TimeoutError, "didn't answer", self.ledger.drain, outbox)
                    self.assertEqual(self.ledger.drain(outbox).delivered, 1)
                    session._thread.join(PATIENCE)
                    self.assertFalse(session._thread.is_alive())
                finally:
                    os.kill(server, signal.SIGCONT)

    def test_a_connection_that_would_commit_at_once_is_refused(self) -> None:
        old = psycopg2.connect(self.url)
        self.addCleanup(old.close)
        old.autocommit = True
        connections = {"psycopg": self.db, "cursor": self.db.cursor(), "psycopg2": old, "psycopg2's cursor": old.cursor(),
                       "django": django.db.connection, "django's cursor": django.db.connection.cursor()}
        with contextlib.ExitStack() as stack:
            for driver in ("psycopg", "psycopg2"):
                engine = self.engine(driver).execution_options(isolation_level="AUTOCOMMIT")
                connections["core with " + driver] = stack.enter_context(engine.begin())
                connections["session with " + driver] = stack.enter_context(sqlalchemy.orm.Session(engine))
            for name, connection in connections.items():
                with self.subTest(name):
                    self.assertRaises(exonode.NoTransaction, self.outbox.add, connection, "refused")
                    self.outbox.add(connection, name, autocommit=True)
        for begin, connection in ((self.db.transaction(), self.db), (old, old)):  # the second begins lazily
            with self.assertRaises(Rollback), begin:
                self.outbox.add(connection, "rolled back")
                raise Rollback
        self.assertEqual(self.column("SELECT event FROM audit_outbox ORDER BY id"), [*connections])

    def test_an_asynchronous_connection_that_would_commit_at_once_is_refused(self) -> None:
        async def check(connection: Any) -> None:
            with self.assertRaises(exonode.NoTransaction):
                await self.outbox.add_async(connection, "refused")
            await self.outbox.add_async(connection, "wanted", autocommit=True)
            await connection.close()

        async def run() -> None:
            await check(await psycopg.AsyncConnection.connect(self.url, autocommit=True))
            await check(await asyncpg.connect(host=self.db.info.host, user="postgres", database=self.database))
            for driver in ("asyncpg", "psycopg_async"):
                engine = self.engine(driver).execution_options(isolation_level="AUTOCOMMIT")
                await check(await engine.connect())
                await check(sqlalchemy.ext.asyncio.AsyncSession(engine))
                await engine.dispose()

        asyncio.run(run())
        self.assertEqual(self.column("SELECT event FROM audit_outbox"), ["wanted"] * 6)

    def test_databases_in_other_encodings(self) -> None:
        for encoding in ("LATIN1", "SQL_ASCII"):
            database = f"{self.database}_{encoding.lower()}"
            self.db.execute(f"CREATE DATABASE {database} ENCODING '{encoding}' TEMPLATE template0")
            django.db.connection.close()
            django.db.connection.settings_dict["NAME"] = database
            with mock.patch.object(self, "url", self.url.replace(self.database, database)):
                for name, (source, begin) in self.applications().items():
                    if (name, encoding) == ("session", "SQL_ASCII"):  # SQLAlchemy itself can't connect like that
                        continue
                    with self.subTest(name, encoding=encoding):
                        log = self.log(f"{name}.{encoding.lower()}")
                        outbox = exonode.PostgresOutbox(source)
                        outbox.create()
                        with begin() as transaction:
                            outbox.add(transaction, log.prepare("doc.edit", AWKWARD, id="😀"))
                            outbox.add(transaction, log.prepare("doc.edit", "a conflict, whose error has the ID", id="😀"))
                        drained = self.ledger.drain(outbox)
                        self.assertEqual([error.code for error in drained.postponed], ["conflict"])
                        self.assertEqual([(entry.id, entry.data) for entry in log.list()], [("😀", AWKWARD)])

    def test_a_drainer_with_another_client_encoding(self) -> None:
        for driver in (psycopg, psycopg2):
            log = self.log(driver.__name__)
            self.add(log, "😀")
            self.ledger.drain(exonode.PostgresOutbox(functools.partial(driver.connect, self.url, client_encoding="LATIN1")))
            self.assertEqual(recorded(log), ["😀"])

    def test_djangos_pool_is_left_to_the_application(self) -> None:
        """A forked worker would inherit the pool's connections, and the drainer would occupy one."""
        with mock.patch.dict(django.db.connection.settings_dict["OPTIONS"], pool={"min_size": 1, "max_size": 1, "timeout": 5}):
            try:
                with django.db.transaction.atomic():
                    self.assertEqual(exonode.PostgresOutbox(django.db.connection).backlog().waiting, 0)
            finally:
                django.db.connection.close()
                django.db.connection.close_pool()

    def test_a_url_may_name_sqlalchemys_driver(self) -> None:
        for scheme in ("postgresql+psycopg:", "postgresql+psycopg2:", "postgresql+asyncpg:", "postgres:"):
            outbox = exonode.PostgresOutbox(self.url.replace("postgresql:", scheme))
            self.assertEqual(outbox.backlog().waiting, 0)

    def test_a_migration_can_prepare_the_schemas(self) -> None:
        """Alembic does so with asyncpg, which allows only one statement at a time."""
        async def migrate() -> None:
            engine = self.engine("asyncpg")
            async with engine.begin() as connection:
                for schema in (self.outbox.schema, self.outbox.kept_schema):
                    await connection.execute(sqlalchemy.text(schema))
            await engine.dispose()

        self.db.execute("DROP TABLE audit_outbox, audit_outbox_kept")
        asyncio.run(migrate())
        self.assertEqual(self.column("SELECT count(*) FROM pg_indexes WHERE tablename = 'audit_outbox_kept'"), [2])

    def test_mistakes_are_named(self) -> None:
        engine = self.engine("psycopg")
        pool = psycopg_pool.ConnectionPool(self.url, open=False)
        for database in (self.db, pool, pool.getconn, sqlalchemy.orm.sessionmaker(engine), sqlalchemy.orm.Session(engine), None):
            self.assertRaisesRegex(TypeError, "want the database's URL", exonode.PostgresOutbox, database)
        for function in (pool.connection, engine.connect):
            self.assertRaisesRegex(TypeError, "want the database's URL", exonode.PostgresOutbox(function).backlog)
        for transaction in (engine, pool, self.url):
            self.assertRaisesRegex(TypeError, "has your transaction", self.outbox.add, transaction, "{}")
        self.assertRaisesRegex(TypeError, "a text from prepare", self.outbox.add, self.db, exonode.Event("doc.edit"))
        for name, value in (("table", 'a"; --'), ("table", "a\n"), ("keep", 900), ("keep_bytes", 0), ("timeout", 0)):
            self.assertRaisesRegex(exonode.SettingsError, name + " is", exonode.PostgresOutbox, self.url, **{name: value})
        self.assertEqual(self.outbox.backlog().waiting, 0)
