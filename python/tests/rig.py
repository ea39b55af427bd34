"""Real nodes and a real PostgreSQL, for the tests that test/python/outbox.sh runs."""

from __future__ import annotations

import contextlib
import itertools
import os
import shutil
import socket
import subprocess
import tempfile
import threading
import unittest
import uuid
from pathlib import Path
from typing import Any

import psycopg

import exonode

PATIENCE = 120  # seconds. It only guards against a hang.


def free_address() -> str:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{probe.getsockname()[1]}"


class Site:
    """A development cluster of one voter, in a directory of its own. Its commands see none of the user's settings."""

    def __init__(self, *flags: str, policy: str = "") -> None:
        """With a policy, the folder credentials has the principals' tokens and keys, and commands run as the operator."""
        self.directory = Path(tempfile.mkdtemp(prefix="exonode-site-"))
        self._processes: list[subprocess.Popen[bytes]] = []
        self._binary = os.environ["EXONODE_BINARY"]
        self.address = free_address()
        self._env = {"HOME": str(self.directory), "EXONODE_ADDR": self.address, "EXONODE_TIMEOUT": f"{PATIENCE}s",
                     "EXONODE_EAGER_TALLIES": "true"}
        try:
            self._init(policy)
            self.serve("--bootstrap-expect", "1", *flags)
        except BaseException:
            self.close()
            raise

    def _init(self, policy: str) -> None:
        if not policy:
            self.run("init", "--environment", "development")
            return
        (self.directory / "policy.yaml").write_text(policy)
        self.run("init", "--policy", "policy.yaml", "--principals")
        self._env["EXONODE_TOKEN_FILE"] = "credentials/operator.token"

    def run(self, *args: str) -> None:
        done = subprocess.run([self._binary, *args], cwd=self.directory, env=self._env, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True)
        assert done.returncode == 0, f"exonode {' '.join(args)}: {done.stdout}{done.stderr}"

    def start(self, *args: str) -> None:
        with (self.directory / "log").open("ab") as log:
            process = subprocess.Popen([self._binary, *args], cwd=self.directory, env=self._env, stdin=subprocess.DEVNULL,
                                       stdout=log, stderr=log)
        self._processes.append(process)

    def serve(self, *flags: str) -> None:
        self.start("serve", "--name", "voter", "--data-dir", "voter", "--cluster", "cluster.json", "--timing", "loopback",
                   "--advertise", "127.0.0.1", "--api-listen", self.address, "--peer-listen", "127.0.0.1:0",
                   "--gossip-listen", "127.0.0.1:0", *flags)
        self.run("ready", "--wait")

    def destroy(self) -> None:
        """Kills every process, and deletes the voter's data."""
        for process in self._processes:
            process.kill()
        for process in self._processes:
            process.wait()
        shutil.rmtree(self.directory / "voter", ignore_errors=True)

    def back_up(self) -> None:
        (self.directory / "backup").unlink(missing_ok=True)
        self.run("backup", "--out", "backup")

    def restore(self) -> None:
        """Destroys the site, and starts a new epoch from its backup, at the same address."""
        self.destroy()
        self.run("restore", "backup", "--data-dir", "voter", "--cluster", "cluster.json")
        self.serve()

    def close(self) -> None:
        self.destroy()
        shutil.rmtree(self.directory)


class Case(unittest.TestCase):
    """Gives each test an empty database."""

    def setUp(self) -> None:
        server = os.environ["TEST_DATABASE_URL"]
        self.database = "test_" + uuid.uuid4().hex
        with psycopg.connect(server, autocommit=True) as db:
            db.execute(f"CREATE DATABASE {self.database}")
        self.url = server.replace("/postgres?", f"/{self.database}?")
        self.db = psycopg.connect(self.url, autocommit=True)
        self.addCleanup(self.db.close)
        self.outbox = exonode.PostgresOutbox(self.url)
        self.outbox.create()

    def start_site(self, *flags: str) -> tuple[Site, exonode.Client]:
        site = Site(*flags)
        self.addCleanup(site.close)
        return site, exonode.Client(site.address, timeout=PATIENCE, on_history_change=lambda _: None)

    def column(self, query: str) -> list[Any]:
        return [row[0] for row in self.db.execute(query)]

    def add(self, ledger: exonode.Client, *ids: object, **fields: Any) -> None:
        with self.db.transaction():
            for id in ids:
                self.outbox.add(self.db, ledger.prepare("doc.edit", {"id": id}, id=str(id), **fields))


def recorded(ledger: exonode.Client) -> list[str]:
    return [entry.id for entry in ledger.list(kind="doc.edit")]


def await_entries(ledger: exonode.Client, count: int, kind: str = "doc.edit") -> None:
    """Waits until a ledger has this many of the tests' events."""
    with contextlib.ExitStack() as stack:
        watch = stack.enter_context(ledger.watch(kind=kind, start=0))
        timer = threading.Timer(PATIENCE, watch.close)
        timer.start()
        stack.callback(timer.cancel)
        seen = len([*itertools.islice(watch, count)])
    assert seen == count, f"the ledger has only {seen} of {count} events"
