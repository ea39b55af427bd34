"""What a drain needs from an outbox, and what it reports."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence
from typing import Any, Protocol

from ._errors import Error


class Outbox(Protocol):
    """Events that wait in your own database. PostgresOutbox is one.

    The methods need no locks: if two processes deliver the same row, the cluster records it once. They may get a key whose
    row is gone.
    """

    def due(self, limit: int, resting: Sequence[str], /) -> Sequence[tuple[Any, str]]:
        """Returns the keys and unchanged texts of up to limit committed rows, oldest first, without postponed rows.

        To be fair, return the oldest rows of each workspace. Leave out the resting workspaces, which exceed their rate.
        """

    def remove(self, keys: Sequence[Any], /) -> object:
        """Deletes rows whose events are recorded."""

    def postpone(self, key: Any, error: Error, /) -> object:
        """Keeps a row whose event was refused, and hides it from due for a while."""


@dataclasses.dataclass(frozen=True)
class Drained:
    """The result of Client.drain."""

    delivered: int
    postponed: list[Error]
    """Why each postponed event was refused."""
