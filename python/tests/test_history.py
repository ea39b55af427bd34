"""Changes of the history that acknowledges, against a scripted server."""

from __future__ import annotations

import asyncio
from typing import Callable

import exonode
from fake import Case, Request, accept, error, in_turn

PRODUCTION, RESTORED, OTHER_CHAIN = "aa/10", "aa/20", "bb/10"


def guarded(ledger: exonode.Client) -> None:
    def function() -> None:
        pass
    ledger.guard("a.b")(function)()


def guarded_async(ledger: exonode.Client) -> None:
    async def function() -> None:
        pass
    asyncio.run(ledger.guard("a.b")(function)())


# Each way to write, with the number of its acknowledgements.
WRITES: dict[str, tuple[Callable[[exonode.Client], object], int]] = {
    "submit": (lambda ledger: ledger.submit("a.b"), 1),
    "submit_many": (lambda ledger: ledger.submit_many([exonode.Event("a.b"), exonode.Event("a.b")]), 2),
    "report": (lambda ledger: ledger.report(5, "succeeded"), 1),
    "guard": (guarded, 2),
    "async guard": (guarded_async, 2),
}


class History(Case):
    def setUp(self) -> None:
        super().setUp()
        self.history = PRODUCTION
        self.address, _ = self.serve(self.answer)

    def answer(self, request: Request) -> object:
        return (*accept(request), {"Exonode-History": self.history} if self.history else {})

    def test_every_write_reports_changes(self) -> None:
        for name, (write, acks) in WRITES.items():
            with self.subTest(name):
                changes: list[exonode.HistoryChange] = []
                ledger = exonode.Client(self.address, on_history_change=changes.append)
                # A joining node names none. The last change was just reported.
                for self.history in (PRODUCTION, "", PRODUCTION, RESTORED, RESTORED, PRODUCTION, OTHER_CHAIN, RESTORED):
                    write(ledger)
                self.assertEqual([(c.previous.epoch, c.previous.events, c.current.chain, c.current.epoch) for c in changes],
                                 [(10, 2 * acks, "aa", 20), (20, 2 * acks, "aa", 10), (10, 3 * acks, "bb", 10)])
                self.assertEqual([h.events for h in ledger.histories()], [3 * acks, 3 * acks, acks])

    def test_default_is_a_warning(self) -> None:
        ledger = exonode.Client(self.address)
        ledger.submit("a.b")
        self.history = RESTORED
        with self.assertLogs("exonode", "WARNING") as logs:
            ledger.submit("a.b")
        self.assertIn(f"epoch 20 of chain aa at {self.address} acknowledged 1 event, as entry 7", logs.output[0])

    def test_failing_callback_keeps_the_acknowledgement(self) -> None:
        ledger = exonode.Client(self.address, on_history_change=lambda _: 1 / 0)
        ledger.submit("a.b")
        self.history = RESTORED
        with self.assertLogs("exonode", "ERROR"):
            self.assertEqual(ledger.submit("a.b").sequence, 7)

    def test_rehearsal_is_passed(self) -> None:
        rehearsal, _ = self.serve(in_turn((*error(503, "not_ready", reason="rehearsal"), {"Exonode-History": RESTORED})))
        ledger = exonode.Client([rehearsal, self.address])
        ledger.submit("a.b")
        self.assertEqual([(h.epoch, h.address) for h in ledger.histories()], [(10, self.address)])
