"""Reads an outbox's rows, and says when one has been delivered."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable
from typing import Any

from . import _json
from ._ack import Ack
from ._errors import EncodingError, Error, Queued
from ._events import Encoded
from ._marks import is_recorded, marked_epoch
from ._workspaces import outside

ROWS_PER_READ = 500


@dataclasses.dataclass(frozen=True, eq=False)
class Row(Encoded):
    key: Any
    fault: Error | None = None
    """Why it can't be sent."""
    epoch: int | None = None
    """The epoch that has acknowledged it before, if it has a mark."""


def read_rows(rows: Iterable[tuple[Any, str]], bound: str | None) -> list[Row]:
    """Raises an error if a row is outside the client's workspace. Postponing it would hide it from the client that may deliver it."""
    read = [_read(key, text) for key, text in rows]
    if bound and any(row.workspace != bound and not row.fault for row in read):
        raise outside(bound, "drain with the client that it came from")
    return read


def _read(key: Any, text: str) -> Row:
    members = members_of(text)
    if not isinstance(members.get("id"), str):
        fault = EncodingError(f"the row {key} has no text from prepare: keep events in a column for text, not JSON")
        return Row("", "", str(text), key, fault)
    return Row(members["id"], str(members.get("workspace") or "default"), text, key, epoch=marked_epoch(members))


def members_of(text: object) -> dict[str, Any]:
    """Returns the members of an event, or none if the text isn't one."""
    try:
        members = _json.decode(text.encode()) if isinstance(text, str) else None
    except (ValueError, EncodingError):
        return {}
    return members if isinstance(members, dict) else {}


def is_delivered(row: Row, result: Ack | Error) -> bool:
    """An event also counts as delivered if it was recorded and has been erased since, or if a relay has it on disk.

    A marked event was acknowledged before, so any entry with its ID counts.
    """
    if row.epoch is not None and is_recorded(result):
        return True
    return isinstance(result, (Ack, Queued)) or result.reason == "event_erased"
