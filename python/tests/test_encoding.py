"""Encodes generated values. IDs and retries depend on the exact bytes, so each value is made together with its JSON.

To try other values, set the variables SEED and CHECKS.
"""

from __future__ import annotations

import collections
import dataclasses
import enum
import ipaddress
import json
import os
import random
import types
import unittest
from collections.abc import Iterator
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from pathlib import PurePosixPath
from typing import Any, Callable
from uuid import UUID

import exonode
from exonode import _json

Sample = tuple[Any, str]  # a value and its JSON

CHARACTERS = 'abAB09 !"\\/.:,%{}[]\0\b\n\x1f\x7f\x80é\u2028\uffff😀'


@dataclasses.dataclass
class Line:
    sku: Any
    count: Any


Pair = collections.namedtuple("Pair", ["right", "left"])


class Loud(int):
    def __repr__(self) -> str:
        return "loud"


class Rounded(float):
    def __repr__(self) -> str:
        return "about"


class Folded(str):
    """Equals the same text in another case, as the names of HTTP headers do."""

    def __eq__(self, other: object) -> bool:
        return self.lower() == str(other).lower()

    def __hash__(self) -> int:
        return hash(self.lower())


class Proxy:
    """Has one type, whatever it wraps, like Django's SimpleLazyObject."""

    def __init__(self, wrapped: object) -> None:
        self.wrapped = wrapped

    def __getattribute__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "wrapped"), name)

    def __str__(self) -> str:
        return str(object.__getattribute__(self, "wrapped"))


def quoted(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)


def as_object(members: dict[str, str]) -> str:
    return "{%s}" % ",".join(f"{quoted(key)}:{members[key]}" for key in sorted(members))


def member_of_enum(value: object) -> object:
    choice: Any = enum.Enum("choice", {"ONLY": value})
    return choice.ONLY


def text(r: random.Random) -> str:
    return "".join(r.choices(CHARACTERS, k=r.randrange(4)))


def scalar(r: random.Random) -> Sample:
    word = text(r)
    whole = r.randrange(-10**r.randrange(30), 10**9)
    real = r.choice([0.0, -0.0, 1e22, 5e-324, r.random() * 10.0**r.randrange(-30, 30)])
    exact = Decimal(whole).scaleb(r.randrange(-40, 5))
    moment = datetime(2026, 5, 1, microsecond=r.choice([0, 17]), tzinfo=r.choice([None, timezone.utc, timezone(timedelta(hours=2))]))
    uuid = UUID(int=r.getrandbits(128))
    samples: list[Sample] = [
        (word, quoted(word)), (Folded(word), quoted(word)), (None, "null"), (True, "true"), (False, "false"),
        (whole, str(whole)), (Loud(whole), str(whole)),
        (real, repr(real)), (Rounded(real), repr(real)), (exact, str(exact)), (timedelta(milliseconds=1500), "1.5"),
        (moment, quoted(moment.isoformat())), (Proxy(moment), quoted(moment.isoformat())),
        (date(2026, 5, 1), '"2026-05-01"'), (time(12, 30), '"12:30:00"'), (uuid, f'"{uuid}"'), (Proxy(uuid), f'"{uuid}"'),
        (PurePosixPath("/a b"), '"/a b"'), (ipaddress.ip_network("10.0.0.0/8"), '"10.0.0.0/8"'), (_json.Raw("[1, 2]"), "[1, 2]")]
    return r.choice(samples)


def mapping(r: random.Random, depth: int) -> Sample:
    """Most keys recur, and some equal others that have a different text."""
    value: dict[Any, Any] = {}
    members: dict[str, str] = {}
    for _ in range(200 if depth == 1 and r.random() < 0.01 else r.randrange(4)):
        word = text(r)
        keys: list[Sample] = [("a", "a"), (Folded("A"), "A"), (1, "1"), (True, "true"), (date(2026, 5, 1), "2026-05-01")]
        key, name = r.choice(keys) if r.random() < 0.3 else (word, word)
        if key not in value and name not in members:
            value[key], members[name] = sample(r, depth - 1)
    kinds: list[Callable[[Any], object]] = [dict, dict, collections.OrderedDict, types.MappingProxyType]
    return r.choice(kinds)(value), as_object(members)


def sample(r: random.Random, depth: int) -> Sample:
    form = r.randrange(10) if depth else 0
    if form < 3:
        return scalar(r)
    if form < 6:
        return mapping(r, depth)
    if form == 6:
        words = {text(r) for _ in range(4)}
        return r.choice([{*words, 9, 10}, frozenset({*words, 9, 10})]), "[%s]" % ",".join(sorted([*map(quoted, words), "9", "10"]))
    (first, first_json), (second, second_json) = sample(r, depth - 1), sample(r, depth - 1)
    samples: list[Sample] = [
        ([], "[]"), ([first, second], f"[{first_json},{second_json}]"), ((first,), f"[{first_json}]"),
        (Line(first, second), as_object({"sku": first_json, "count": second_json})),
        (Pair(first, second), as_object({"right": first_json, "left": second_json})), (member_of_enum([first]), f"[{first_json}]")]
    return r.choice(samples)


def randoms() -> Iterator[random.Random]:
    seed = int(os.environ.get("SEED", 1))
    return (random.Random(f"{seed}/{check}") for check in range(int(os.environ.get("CHECKS", 300))))


FAULTS: list[tuple[object, str]] = [
    (object(), "has the type object, which has no form in JSON"), (b"", "has the type bytes, which has no form in JSON"),
    (float("nan"), "is nan, which JSON has no number for"), (Decimal("-Infinity"), "is -Infinity, which JSON has no number for"),
    ("é\udc80", "has a text with a lone surrogate, which UTF-8 can't hold"),
    ({"\ud83d": 0, "\ude00": 0}, "has a text with a lone surrogate, which UTF-8 can't hold"),
    ({1: 0, "1": 0}, "has two keys that are the same as text"), ({1.0: 0}, "has a key of the type float, but JSON's keys are texts")]


class Encoding(unittest.TestCase):
    def assert_refused(self, value: object, message: str) -> None:
        with self.assertRaises(exonode.EncodingError) as caught:
            _json.encode(value, "data")
        self.assertEqual(str(caught.exception), message)

    def test_bytes(self) -> None:
        for r in randoms():
            value, want = sample(r, 4)
            self.assertEqual(_json.encode(value), want)

    def test_errors_name_cause_and_place(self) -> None:
        for r in randoms():
            value, problem = r.choice(FAULTS)
            place = ""
            for _ in range(r.randrange(5)):
                other, _ = sample(r, 1)
                value, step = r.choice([([other, value, other], "[1]"), ({"a": other, "k": value, "z": other}, ".k"),
                                        ({7: value}, ".7"), (Line(value, other), ".sku")])
                place = step + place
            self.assert_refused(value, f"data{place} {problem}")

    def test_long_integer(self) -> None:
        self.assertEqual(_json.encode([-10**4400]), "[-1" + "0" * 4400 + "]")

    def test_depth(self) -> None:
        value: object = 0
        for _ in range(64):
            value = [value]
        self.assertEqual(_json.encode(value), "[" * 64 + "0" + "]" * 64)
        self.assert_refused([value], ("data" + "[0]" * 65)[:60] + "... contains itself, or has more than 64 levels")

    def test_event(self) -> None:
        ledger = exonode.Client("127.0.0.1:7482", source="shop", workspace="acme")  # prepare sends nothing
        noon = datetime(2026, 5, 1, 12, tzinfo=timezone.utc)
        fixed = {"specversion": "1.0", "type": "a.b", "id": "7", "time": "2026-05-01T12:00:00+00:00", "source": "shop", "workspace": "acme"}
        options: list[tuple[dict[str, Any], dict[str, str]]] = [
            ({}, {}), ({"subject": "é"}, {"subject": "é"}), ({"actor": 17}, {"authid": "17"}), ({"causes": [3, 5]}, {"causes": "3,5"}),
            ({"workspace": "other"}, {"workspace": "other"}), ({"attributes": {"workspace": "other"}}, {"workspace": "other"}),
            ({"attributes": {"source": "till", "effect": "x", "zone": None}}, {"source": "till", "effect": "x"})]
        for r in randoms():
            value, want = sample(r, 2)
            arguments, attributes = r.choice(options)
            members = {name: quoted(said) for name, said in {**fixed, **attributes}.items()}
            self.assertEqual(ledger.prepare("a.b", [value], id="7", time=noon, **arguments), as_object({**members, "data": f"[{want}]"}))


if __name__ == "__main__":
    unittest.main()
