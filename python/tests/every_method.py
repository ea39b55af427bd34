"""Calls each public method of the client, against the proxy of TestEveryMethodPassesAStrictProxy in test/python."""

from __future__ import annotations

import tempfile
import threading
from pathlib import Path
from typing import Callable, Sequence

import exonode

LOCAL = {"close", "for_workspace", "histories", "prepare"}  # they send no request

ledger = exonode.Client()
first = ledger.submit("order.place", {"n": 0}, subject="customer/7").sequence


@ledger.guard("payment.send")
def pay() -> None:
    pass


def report() -> None:
    try:
        ledger.report(first, "succeeded")
    except (exonode.Refused, exonode.NotFound):
        return  # the node's answer, since the entry is no permit
    raise AssertionError("an event took an outcome")


def watch() -> None:
    with ledger.watch(kind="order.ship") as entries:
        for _ in range(2):
            sequence = ledger.submit("order.ship").sequence
            assert next(entries).sequence == sequence


def extract() -> None:
    with tempfile.TemporaryDirectory() as folder:
        ledger.extract(Path(folder, "extract"), subject="customer/7")


def erase() -> dict[str, int]:
    ledger.submit("order.place", {"n": 1}, subject="customer/8")
    return ledger.erase("ticket 12", subject="customer/8")


class OneRow:
    def __init__(self) -> None:
        self.text = ledger.prepare("order.place")
        self.removed = threading.Event()

    def due(self, limit: int, resting: Sequence[str]) -> list[tuple[int, str]]:
        return [] if self.removed.is_set() else [(1, self.text)]

    def remove(self, keys: Sequence[int]) -> None:
        self.removed.set()

    def postpone(self, key: int, error: exonode.Error) -> None:
        raise error


def keep_draining() -> None:
    outbox = OneRow()
    with ledger.keep_draining(outbox):
        assert outbox.removed.wait(60)


CALLS: dict[str, Callable[[], object]] = {
    "submit": lambda: ledger.submit("order.place"),
    "submit_many": lambda: ledger.submit_many(exonode.Event("order.place", {"n": n}) for n in range(3)),
    "drain": lambda: ledger.drain(OneRow()),
    "keep_draining": keep_draining,
    "guard": pay,
    "report": report,
    "get": lambda: ledger.get(first),
    "list": lambda: next(ledger.list(kind="order.place")),
    "watch": watch,
    "receipt": lambda: ledger.receipt(first),
    "extract": extract,
    "preview_erasure": lambda: ledger.preview_erasure(subject="customer/7"),
    "erase": erase,
    "erasure": lambda: ledger.erasure(erase()["sequence"]),
}

public = {name for name in vars(exonode.Client) if not name.startswith("_")}
assert public == CALLS.keys() | LOCAL, f"CALLS and LOCAL must list the public methods: {public ^ (CALLS.keys() | LOCAL)}"
for call in CALLS.values():
    call()
