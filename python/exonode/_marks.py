"""Marks events that are sent again, and strips erased ones. docs/decisions/0041-resent-events.md has the rules.

The ledger compares a payload's bytes, so these functions leave the text of all other members unchanged.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from typing import Any

from ._ack import Ack
from ._errors import Error, Unauthorized

_MARK = "exonoderesent"
# What an erasure deletes, and what describes that. An event in JSON has no salt or signature.
_ERASABLE = ("data", "data_base64", "datacontenttype", "subject", "authid", "effect")

_DECODER = json.JSONDecoder(parse_int=str, parse_float=str)  # it only finds the ends of values
_PUNCTUATION = re.compile(r"[\s{,]*")
_COLON = re.compile(r"\s*:\s*")


def marked(event: str, epoch: int, millis: int) -> str:
    """Returns an event with a new mark: the epoch that acknowledged it, and when it did."""
    return with_members(event, {_MARK: f"{epoch} {millis}"})


def marked_epoch(members: Mapping[str, Any]) -> int | None:
    """Returns the epoch in an event's mark, or None if it has none."""
    mark = _MARK in members and re.fullmatch(r"([0-9]+) [0-9]+", str(members[_MARK]))
    return int(mark[1]) if mark else None


def stripped(event: str) -> str:
    """Returns what may stay of an erased event."""
    return with_members(event, {**dict.fromkeys([*_ERASABLE, _MARK]), "exonodeerased": True})


def with_members(event: str, changes: Mapping[str, object]) -> str:
    """Replaces an event's members, and removes those that are None. A text that isn't an event stays as it is."""
    try:
        others = [text for name, text in _members(event) if name not in changes]
    except (IndexError, ValueError):
        return event
    added = [f'"{name}":{json.dumps(value)}' for name, value in changes.items() if value is not None]
    return "{%s}" % ",".join(added + others)


def _members(event: str) -> Iterator[tuple[str, str]]:
    """Yields the name and the whole text of each member of a JSON object."""
    start = _skip(_PUNCTUATION, event, 0)
    while event[start] != "}":
        name, end = _DECODER.raw_decode(event, start)
        _, end = _DECODER.raw_decode(event, _skip(_COLON, event, end))
        yield name, event[start:end]
        start = _skip(_PUNCTUATION, event, end)


def _skip(pattern: re.Pattern[str], text: str, start: int) -> int:
    found = pattern.match(text, start)
    return found.end() if found else start


def is_recorded(result: Ack | Error) -> bool:
    """Reports whether a refusal shows that the ledger has an event with the ID, though in another form, or erased."""
    return isinstance(result, Error) and result.reason in ("event_sealed", "event_erased")


def erased_at(result: Ack | Error | None) -> int | None:
    """Returns the sequence of the entry that has an event without its payload, or None for any other result."""
    if isinstance(result, Error) and (result.code, result.reason) == ("not_comparable", "event_erased"):
        return result.sequence
    return None


def must_wait(refusal: Error) -> bool:
    """Reports whether a marked event must wait: for a decision about an erasure, or for a kind or role that a restore has lost."""
    lacks_role = isinstance(refusal, Unauthorized) and not refusal.reason
    return lacks_role or refusal.reason == "resend_later" or refusal.code == "unknown_kind"
