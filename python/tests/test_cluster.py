"""The installed package against three nodes with TLS and tokens. TestClientSuite in test/python starts them."""

from __future__ import annotations

import asyncio
import contextlib
import io
import os
import subprocess
import sys
import threading
import unittest
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timezone
from decimal import Decimal
from pathlib import Path
from typing import Any, Callable

import exonode


def command(*args: str) -> bytes:
    return subprocess.run([os.environ["EXONODE_BINARY"], *args], check=True, stdout=subprocess.PIPE).stdout


def chaos(action: str) -> None:
    command("chaos", "--dir", os.environ["LAB"], *action.split())


def credential(name: str) -> str:
    return str(Path(os.environ["LAB"], "credentials", name))


class Cluster(unittest.TestCase):
    def setUp(self) -> None:
        self.ledger = exonode.Client(source=self.id(), parse_float=Decimal)
        self.addCleanup(self.ledger.close)

    def decide(self, decision: str, call: Callable[[], object]) -> None:
        with self.assertRaises(exonode.Pending) as raised:
            call()
        command("request", decision, str(raised.exception.sequence), "--reason", "as eve says", "--yes",
                "--token-file", credential("eve.token"), "--key-file", credential("eve.key"))

    def outcomes(self) -> list[str]:
        return [e.data["call_outcome"] for e in self.ledger.list(kind="payment.send", source=self.id())]

    def test_submit(self) -> None:
        when = datetime(2026, 1, 2, tzinfo=timezone.utc)
        first = self.ledger.submit("order.place", {"a": Decimal("0.10"), "b": "é\n"}, id="1", time=when)
        again = self.ledger.submit("order.place", {"b": "é\n", "a": Decimal("0.10")}, id="1", time=when)
        self.assertEqual((again.sequence, first.duplicate, again.duplicate), (first.sequence, False, True))
        [entry] = self.ledger.list(source=self.id(), event_time_from=when, time_from=first.time)
        self.assertEqual((entry.data, entry.hash), ({"a": Decimal("0.10"), "b": "é\n"}, first.hash))
        second = self.ledger.get(self.ledger.submit("order.place", {}, causes=[first.sequence], subject="s").sequence)
        self.assertEqual((second.causes, second.subject), ((first.sequence,), "s"))
        self.ledger.submit("order.place", {}, actor=7)
        self.assertEqual([e.actor for e in self.ledger.list(source=self.id())], [None, None, "7"])
        self.assertEqual([e.actor for e in self.ledger.list(source=self.id(), actor=7)], ["7"])
        self.assertEqual((entry.occurred, second.occurred), (when, second.time))
        self.assertEqual(self.ledger.get(self.ledger.submit("order.place", {}, workspace="acme").sequence).workspace, "acme")
        self.assertRaises(exonode.Conflict, self.ledger.submit, "order.place", {}, id="1")
        self.assertRaises(exonode.NotFound, self.ledger.get, 10**9)
        self.assertRaisesRegex(exonode.Refused, "subjct is unknown", self.ledger.list, subjct="s")
        self.assertRaisesRegex(exonode.Refused, "limit", self.ledger.submit, "order.place", {"a": "x" * (9 << 20)})
        self.decide("approve", lambda: self.ledger.submit("payment.send", {"amount": 1001}, id="2"))
        self.assertEqual(self.ledger.submit("payment.send", {"amount": 1001}, id="2").id, "2")

    def test_wrong_settings(self) -> None:
        https = ["https://" + address for address in os.environ["EXONODE_ADDR"].split(",")]
        self.assertRaises(exonode.Unauthorized, exonode.Client(token="exo_no_such").submit, "order.place", {})
        self.assertRaisesRegex(exonode.Unavailable, "it speaks TLS", exonode.Client(tls_ca="").list)
        self.assertRaisesRegex(exonode.Unavailable, "certificate is not trusted", exonode.Client(https, tls_ca="").list)

    def test_submit_and_watch_under_faults(self) -> None:
        self.addCleanup(chaos, "heal")
        ids: list[str] = []
        with ThreadPoolExecutor() as pool, self.ledger.watch(source=self.id()) as watch:
            watched = pool.submit(lambda: [entry.id for _, entry in zip(range(6000), watch)])
            for fault in ("isolate n1", "oneway n2 app", "kill leader", "reset app n1,n3", "pause leader"):
                chaos(fault)
                events = [exonode.Event("order.place", {"n": n}) for n in range(1200)]
                ids += [ack.id for ack in self.ledger.submit_many(events)]
                if fault == "isolate n1":  # a new watch starts there, and must leave by itself
                    with exonode.Client().watch(start=0, source=self.id()) as stranded:
                        self.assertEqual(pool.submit(lambda: next(stranded).id in ids).result(60), True)
                chaos("heal")
            listed = [entry.id for entry in self.ledger.list(source=self.id())]
            self.assertEqual(sorted(listed), sorted(ids))
            self.assertEqual(watched.result(120), listed)
            waiting = pool.submit(lambda: [*watch])
            watch.close()
            self.assertEqual(waiting.result(5), [])

    def test_watch_ends_while_it_is_being_closed(self) -> None:
        watch = self.ledger.watch(source=self.id())
        read = []

        def stream() -> Generator[None, None, None]:
            try:
                yield None
            finally:
                read.append([*watch])  # as another thread may do at this moment

        watch._stream.close()
        watch._stream = stream()
        next(watch._stream)
        watch.close()
        self.assertEqual(read, [[]])

    def test_one_of_many_callers_gets_the_approval(self) -> None:
        ran = []

        @self.ledger.guard("payment.send", wait=0, omit="key")
        def pay(amount: Decimal, key: str) -> None:
            ran.append(amount)

        self.decide("approve", lambda: pay(Decimal("1000.01"), "s3cret"))
        with ThreadPoolExecutor(8) as pool:
            errors = [f.exception() for f in [pool.submit(pay, Decimal("1000.01"), "s3cret") for _ in range(8)]]
        self.assertEqual([e for e in errors if not isinstance(e, exonode.Pending)], [None])
        self.assertEqual((len(ran), self.outcomes()), (1, ["succeeded"]))
        self.assertEqual([*self.ledger.list(text="s3cret", workspace=exonode.ALL_WORKSPACES)], [])

    def test_refusals(self) -> None:
        @self.ledger.guard("payment.send", id="refused-{n}", wait=0)
        def pay(n: int, amount: int) -> None:
            raise OSError("the bank is closed")

        self.decide("reject", lambda: pay(1, 2000))
        self.assertRaisesRegex(exonode.Denied, "as eve says", pay, 1, 2000)
        self.assertRaisesRegex(OSError, "closed", pay, 2, 5)
        with self.assertRaises(exonode.Taken) as raised:
            pay(2, 5)
        self.assertTrue(raised.exception.reported)
        self.assertRaises(exonode.Conflict, pay, 2, 6)
        self.assertEqual(self.outcomes(), ["failed"])

    def test_cancellation(self) -> None:
        ran = []

        @self.ledger.guard("payment.send", id="pay-{n}")
        async def pay(n: int, amount: int) -> None:
            ran.append(n)
            await asyncio.Event().wait()

        async def main() -> None:
            early = asyncio.create_task(pay(1, 5))
            asyncio.get_running_loop().call_soon(early.cancel)  # after its request has started
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(pay(2, 5), 3)

        asyncio.run(main())
        for thread in threading.enumerate():
            if thread.name == "exonode":
                thread.join()
        self.assertEqual((ran, self.outcomes()), ([2], ["unknown"]))
        self.assertEqual(len([*self.ledger.list(kind="governance.forgo", workspace="system")]), 1)

    def test_receipt(self) -> None:
        ack = self.ledger.submit("order.place", {"n": 1}, actor="u7")
        receipt, policy = self.ledger.receipt(ack.sequence), command("trust", "export")
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            proven = exonode.verify_receipt(receipt, policy.decode().replace("\n", "\r\n").encode("utf-16"))
        self.assertEqual((proven.id, proven.hash, proven.time, proven.payload), (ack.id, ack.hash, ack.time, b'{"n":1}'))
        self.assertEqual(proven.actor, "u7")
        self.assertEqual((printed.getvalue(), {"verify", "primitives", "signatures"} & set(sys.modules)), ("", set()))
        cases: list[tuple[Any, str]] = [
            (receipt.replace(b"index %d" % ack.sequence, b"index %d" % (ack.sequence - 1)), "the .*proof"),
            (receipt[:receipt.rindex(b"\n\n")], "not a checkpoint"),
            ("1.tlog-proof", "pathlib.Path"),
        ]
        for changed, reason in cases:
            self.assertRaisesRegex(exonode.InvalidReceipt, reason, exonode.verify_receipt, changed, policy)
