"""The acknowledgement of an event."""

from __future__ import annotations

import dataclasses
from datetime import datetime


@dataclasses.dataclass(frozen=True)
class Ack:
    """Says that a quorum of the nodes has an event on disk."""

    id: str
    sequence: int
    hash: str
    time: datetime
    duplicate: bool
    """An earlier request, possibly a retry of this client, has added the entry."""
    decision: str | None
    """The verdict, such as "permit" or "warn", if the kind has a gate."""
