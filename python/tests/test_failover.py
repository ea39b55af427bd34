"""PostgreSQL fails over to a replica that lagged, and issues row numbers again. FAILOVERS says how often."""

from __future__ import annotations

import contextlib
import glob
import itertools
import os
import shutil
import subprocess
import tempfile
import threading
import unittest
import uuid
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import psycopg

import exonode
from rig import PATIENCE, Site, free_address, recorded

FAILOVERS = int(os.environ.get("FAILOVERS", "2"))
# PostgreSQL and PgBouncer refuse root.
AS_OWNER = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"] if os.geteuid() == 0 else []


class Server:
    """A primary, and at times a replica that gets no further changes. Both use the same port."""

    def __init__(self, case: unittest.TestCase) -> None:
        self._case = case
        self._folder = Path(tempfile.mkdtemp(prefix="exonode-postgres-"))
        case.addCleanup(shutil.rmtree, self._folder)
        if AS_OWNER:
            shutil.chown(self._folder, "postgres")
        self._port = free_address().partition(":")[2]
        self.url = f"postgresql://postgres@127.0.0.1:{self._port}/postgres"
        self._run("initdb", "--no-sync", "--auth=trust", "--encoding=UTF8", "--username=postgres", "primary")
        self._start()
        case.addCleanup(self._crash)

    def _run(self, program: str, *args: str) -> None:
        installed = [program, *sorted(glob.glob(f"/usr/lib/postgresql/*/bin/{program}"))]
        subprocess.run([*AS_OWNER, installed[-1], *args], cwd=self._folder, check=True, stdout=subprocess.DEVNULL)

    def _start(self) -> None:
        self._run("pg_ctl", "start", "-D", "primary", "-l", "log", "-o", f"-F -p {self._port} -h 127.0.0.1 -k {self._folder}")

    def _crash(self) -> None:
        self._run("pg_ctl", "stop", "-D", "primary", "-m", "immediate")

    def copy(self) -> None:
        self._run("pg_basebackup", "--no-sync", "--checkpoint=fast", "-d", self.url, "-D", "replica")
        (self._folder / "replica/standby.signal").touch()
        if AS_OWNER:
            shutil.chown(self._folder / "replica/standby.signal", "postgres")

    def fail_over(self) -> None:
        self._crash()
        shutil.rmtree(self._folder / "primary")
        (self._folder / "replica").rename(self._folder / "primary")
        self._start()
        self._run("pg_ctl", "promote", "-D", "primary")

    def start_pooler(self) -> str:
        """Returns the URL of a PgBouncer in transaction mode. It keeps its clients' connections through a failover."""
        port = free_address().partition(":")[2]
        (self._folder / "pooler.ini").write_text(f"""[databases]
postgres = host=127.0.0.1 port={self._port} user=postgres
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = any
pool_mode = transaction
server_login_retry = 0.2
log_connections = 0
log_disconnections = 0
""")
        program = shutil.which("pgbouncer") or "/usr/sbin/pgbouncer"
        pooler = subprocess.Popen([*AS_OWNER, program, "pooler.ini"], cwd=self._folder, stderr=subprocess.PIPE, text=True)
        self._case.addCleanup(pooler.communicate)
        self._case.addCleanup(pooler.kill)
        assert pooler.stderr and any("process up" in line for line in pooler.stderr)
        return f"postgresql://postgres@127.0.0.1:{port}/postgres"


class PausingOutbox(exonode.PostgresOutbox):
    """Holds up its drainer between reading rows and delivering them, as a slow ledger would."""

    wanted = ""  # the start of an event's ID

    def __init__(self, database: Any) -> None:
        super().__init__(database)
        self.paused = threading.Semaphore(0)
        self.resumed = threading.Semaphore(0)

    def due(self, limit: int, resting: Sequence[str] = ()) -> list[tuple[str, str]]:
        rows = super().due(limit, resting)
        if self.wanted and any(f'"id":"{self.wanted}' in text for _, text in rows):
            self.wanted = ""
            self.paused.release()
            self.resumed.acquire(timeout=PATIENCE)
        return rows


class Failover(unittest.TestCase):
    def setUp(self) -> None:
        self.server = Server(self)
        site = Site()
        self.addCleanup(site.close)
        self.ledger = exonode.Client(site.address, timeout=PATIENCE)

    def place(self, url: str, outbox: exonode.PostgresOutbox, prefix: str, count: int) -> None:
        with psycopg.connect(url, prepare_threshold=None) as db:
            for _ in range(count):
                id = prefix + uuid.uuid4().hex
                db.execute("INSERT INTO orders VALUES (%s)", [id])
                outbox.add(db, self.ledger.prepare("doc.edit", id=id))

    def check_failovers(self, url: str) -> None:
        outbox = PausingOutbox(lambda: psycopg.connect(url))
        outbox.create()
        with psycopg.connect(url) as db:
            db.execute("CREATE TABLE orders (id text)")
        done = threading.Event()

        def load() -> None:
            while not done.wait(0.01):
                with contextlib.suppress(psycopg.Error):
                    self.place(url, outbox, "load-", 3)

        loader = threading.Thread(target=load)
        loader.start()
        self.addCleanup(loader.join)
        self.addCleanup(done.set)
        with self.ledger.keep_draining(outbox, interval=0.01, on_error=lambda _: None):
            for n in range(FAILOVERS):
                self.server.copy()
                outbox.wanted = f"lost{n}-"
                self.place(self.server.url, outbox, outbox.wanted, 200)
                self.assertTrue(outbox.paused.acquire(timeout=PATIENCE))
                self.server.fail_over()
                self.place(self.server.url, outbox, "new-", 200)
                outbox.resumed.release()
            done.set()
            loader.join()
        self.ledger.drain(outbox)
        with psycopg.connect(url) as db:
            committed = set(itertools.chain(*db.execute("SELECT id FROM orders")))
        entries = recorded(self.ledger)
        self.assertGreaterEqual(len(committed), 200 * FAILOVERS)
        self.assertEqual((len(committed - set(entries)), len(entries)), (0, len(set(entries))))

    def test_directly(self) -> None:
        self.check_failovers(self.server.url)

    def test_through_pgbouncer(self) -> None:
        self.check_failovers(self.server.start_pooler())
