"""Compares Client.prepare with json.dumps, by processor time: PYTHONPATH=python python3 python/tests/bench_encode.py

The aim is at most 4 times as long. The two take turns, and the best round of each counts.
"""

from __future__ import annotations

import dataclasses
import enum
import json
import time
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from typing import Any, Callable
from uuid import UUID

import exonode

ROUNDS = 15


class State(enum.Enum):
    PAID = "paid"


@dataclasses.dataclass
class Line:
    sku: str
    due: date
    state: State
    wait: timedelta
    tags: frozenset[str]


def plain(n: int) -> object:
    return {"order": 48211 + n, "amount": 59.9, "ip": "10.0.3.77", "ok": True, "name": "Jörg Baumann", "path": "/api/orders"}


def typed(n: int) -> object:
    return {"order": UUID(int=n), "amount": Decimal("59.90"), "at": datetime(2026, 5, 1, 12, n % 60, tzinfo=timezone.utc)}


def classes(n: int) -> object:
    return Line(f"sku-{n}", date(2026, 5, 1), State.PAID, timedelta(seconds=n), frozenset({"gift", "bulky"}))


def stand_in(value: Any) -> object:
    """Is the least that json.dumps needs for the other types."""
    return vars(value) if type(value) is Line else list(value) if type(value) is frozenset else str(value)


def seconds(work: Callable[[], object], times: int) -> float:
    began = time.process_time()
    for _ in range(times):
        work()
    return (time.process_time() - began) / times


def compare(name: str, data: object, times: int) -> None:
    ledger = exonode.Client("127.0.0.1:7482", source="shop")  # prepare sends nothing
    event: dict[str, Any] = {"kind": "order.place", "data": data, "id": "order-48211", "workspace": "acme", "subject": "order/48211",
                             "actor": "user/17"}
    rounds = [(seconds(lambda: ledger.prepare(**event), times),
               seconds(lambda: json.dumps(event, sort_keys=True, ensure_ascii=False, default=stand_in), times)) for _ in range(ROUNDS)]
    ours = min(first for first, _ in rounds)
    anchor = min(second for _, second in rounds)
    size = len(json.dumps(data, default=stand_in))
    print(f"| {name} | {size:,} | {ours * 1e6:.0f} | {anchor * 1e6:.0f} | {ours / anchor:.1f} |")


def main() -> None:
    print("| payload | bytes | prepare, µs | json.dumps, µs | ratio |\n| --- | --- | --- | --- | --- |")
    for name, make in ("JSON's own types", plain), ("UUID, Decimal, datetime", typed), ("dataclass, enum, set", classes):
        compare(name, make(1), 200)
        compare(name, {"items": [make(n) for n in range(100)]}, 5)
    compare("integers", list(range(100000, 102000)), 5)
    compare("texts by ID", {f"user/{n}": "editor" for n in range(600)}, 5)


if __name__ == "__main__":
    main()
