"""Starts a ledger of one real node for an application's tests.

    with exonode.testing.start_ledger(kinds=["order.*"]) as node:
        node.client().submit("order.place", {"cents": 1})
"""

from __future__ import annotations

import contextlib
import json
import os
import queue
import re
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Sequence
from pathlib import Path
from typing import IO, Any

from ._client import Client
from ._errors import Error, SettingsError, Unavailable
from ._receipts import Receipt, verify_receipt
from ._settings import File

__all__ = ["CommandFailed", "LocalLedger", "start_ledger"]

_PATIENCE = 60  # seconds for the node to start
_SERVE = ["serve", "--cluster=cluster.json", "--data-dir=data", "--bootstrap-expect=1", "--timing=loopback",
          "--checkpoint-interval=100ms", "--eager-tallies", "--log-format=json", "--advertise=127.0.0.1",
          "--api-listen=127.0.0.1:0", "--peer-listen=127.0.0.1:0", "--gossip-listen=127.0.0.1:0"]


class CommandFailed(Error):
    """A command of LocalLedger.run has failed. The message has its output."""


def start_ledger(*, kinds: Sequence[str] | None = None, erasable_names: bool = True, binary: File | None = None) -> LocalLedger:
    """Starts an empty ledger on free ports of this machine.

    kinds: the kinds to register, such as "document.*". The ledger then acts as in production: it refuses other kinds, and
        needs a token. By default, it accepts any kind from anyone.
    erasable_names: whether actors and subjects are erased with their payloads.
    binary: the exonode program. Default: EXONODE_BINARY, or else the one in PATH.
    """
    if isinstance(kinds, str):
        raise TypeError(f"kinds is one text: want a list, as in [{kinds!r}]")
    name = os.fspath(binary or os.environ.get("EXONODE_BINARY") or "exonode")
    program = shutil.which(name)
    if not program:
        raise SettingsError(f"can't find the program {name}: add it to PATH, or set EXONODE_BINARY to its path")
    ledger = LocalLedger(os.path.abspath(program), kinds is not None)
    try:
        ledger._start(erasable_names)
        if kinds:
            ledger.run("catalog", "register", *kinds)
    except BaseException:
        ledger.stop()
        raise
    return ledger


class LocalLedger:
    """The result of start_ledger. Leaving it with `with` stops it, and so does the end of your process."""

    addr: str = ""
    """The node's host:port."""

    def __init__(self, program: str, has_principals: bool) -> None:
        self._program = program
        self._has_principals = has_principals
        self._directory = Path(tempfile.mkdtemp(prefix="exonode-test-"))
        self._keeper: subprocess.Popen[bytes] | None = None
        self._trust = ""

    @property
    def env(self) -> dict[str, str]:
        """The variables that lead your application to this ledger. They replace any credentials in the environment."""
        cleared = {f"EXONODE_{name}": "" for name in ("TOKEN", "TLS_CA", "CLIENT_CERT", "CLIENT_KEY")}
        return {**cleared, "EXONODE_ADDR": self.addr, "EXONODE_TOKEN_FILE": self._credential("ci.token")}

    def client(self, **options: Any) -> Client:
        """Returns a client with an application's rights: it can submit and read. It takes the other options of Client."""
        token_file = self._credential("ci.token")
        credential: dict[str, Any] = {"token_file": token_file} if token_file else {"token": ""}
        return Client(self.addr, tls_ca="", client_cert="", client_key="", **{**credential, **options})

    def prove(self, sequence: int) -> Receipt:
        """Fetches an entry's receipt, verifies it against this ledger's keys, and returns what it proves."""
        with self.client() as client:
            receipt = client.receipt(sequence)
        self._trust = self._trust or self._as("ann", "trust", "export")
        return verify_receipt(receipt, self._trust)

    def run(self, *args: str) -> str:
        """Runs an exonode command as an operator, and returns its output. Raises CommandFailed if it fails.

        If the command opens a request, a second person approves it, and the result is that output. It waits for an erasure.
        """
        output = ""
        failure = None
        try:
            output = self._as("ann", *args)
        except CommandFailed as error:  # a command that opens a request exits with 6
            failure = error
        approval = self._approve()
        # A command can open a request for one argument, and then fail at the next.
        only_waited = approval and failure and failure.code in ("", "escalated")
        if failure and not only_waited:
            raise failure
        return approval or output

    def stop(self) -> None:
        """Stops the node, and deletes its data."""
        keeper = self._keeper
        self._keeper = None
        if keeper and keeper.stdin:
            with contextlib.suppress(OSError), keeper.stdin:  # the node may have ended by itself
                keeper.stdin.write(b"\n")  # closing isn't enough if a forked child has the pipe too
            keeper.wait()
        shutil.rmtree(self._directory, ignore_errors=True)

    def __enter__(self) -> LocalLedger:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _start(self, erasable_names: bool) -> None:
        policy = ["--environment=development"]
        if self._has_principals:
            policy = ["--people=ann,bob,cho", "--protect=none", "--credentials", self._credential("")]
        self._run(["init", "--out", str(self._directory / "cluster.json"), f"--erasable-names={str(erasable_names).lower()}", *policy], {})
        self.addr = self._serve()
        self._as("ann", "ready", "--wait")

    def _serve(self) -> str:
        """Starts the node, and returns its address."""
        command = [sys.executable, "-I", "-S", str(Path(__file__).with_name("_keeper.py")), str(self._directory), self._program, *_SERVE]
        # In a session of its own, the keeper outlives a Ctrl-C, and can clean up.
        self._keeper = subprocess.Popen(command, cwd=self._directory, env=self._isolated(), stdin=subprocess.PIPE,
                                        stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, start_new_session=True)
        found: queue.SimpleQueue[str | Error] = queue.SimpleQueue()
        threading.Thread(target=_read_log, args=[self._keeper.stderr, found], name="exonode test", daemon=True).start()
        try:
            address = found.get(timeout=_PATIENCE)
        except queue.Empty:
            raise Unavailable(f"the test's node didn't start within {_PATIENCE} s") from None
        if isinstance(address, Error):
            raise address
        return address

    def _approve(self) -> str:
        """Approves the operator's open requests, and returns the output, or "" if there are none."""
        if not self._has_principals:
            return ""
        requests = json.loads(self._as("bob", "request", "list", "--output=json")) or []
        own = [str(request["sequence"]) for request in requests if request["actor"] == "ann"]
        if not own:
            return ""
        approval = self._as("bob", "request", "approve", *own, "--yes", "--key-file", self._credential("bob.key"))
        if erasure := re.search(r"--erasure (\d+)", approval):  # the approval only starts it
            self._as("ann", "redact", "--erasure", erasure[1])
        return approval

    def _as(self, person: str, *args: str) -> str:
        return self._run(args, {"EXONODE_ADDR": self.addr, "EXONODE_TOKEN_FILE": self._credential(f"{person}.token")})

    def _run(self, args: Sequence[str], settings: dict[str, str]) -> str:
        done = subprocess.run([self._program, *args], env={**self._isolated(), **settings}, stdin=subprocess.DEVNULL,
                              capture_output=True, encoding="utf-8", errors="replace")
        if done.returncode == 0:
            return done.stdout
        failure = CommandFailed(f"exonode {' '.join(args)} exited with {done.returncode}: {done.stdout}{done.stderr}".strip())
        if named := re.search(r"(?m)^exonode: .* \(([a-z_]+)\)$", done.stderr):
            failure.code = named[1]
        raise failure

    def _isolated(self) -> dict[str, str]:
        """Returns an environment without the developer's own settings, which may lead to a real cluster."""
        kept = {name: value for name, value in os.environ.items() if not name.startswith("EXONODE_")}
        return {**kept, **dict.fromkeys(["HOME", "XDG_CONFIG_HOME", "APPDATA"], str(self._directory))}

    def _credential(self, name: str) -> str:
        return str(self._directory / "credentials" / name) if self._has_principals else ""


def _read_log(log: IO[bytes], found: queue.SimpleQueue[str | Error]) -> None:
    """Passes on the address that the log names. It reads to the end, since a full pipe would halt the node."""
    line = b""
    with log:
        for line in log:
            with contextlib.suppress(KeyError, TypeError, ValueError):
                found.put(str(json.loads(line)["api"]))
    found.put(Unavailable(f"the test's node didn't start: {line.decode(errors='replace').strip()}"))
