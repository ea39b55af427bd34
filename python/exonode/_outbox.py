"""What a drain needs from an outbox, and what it reports."""

from __future__ import annotations

import dataclasses
import inspect
from collections.abc import Sequence
from typing import Any, Callable, NamedTuple, Protocol, TypeVar

from ._errors import Error
from ._settings import log

T = TypeVar("T")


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


@dataclasses.dataclass(frozen=True)
class Restored:
    """Says that a PostgresOutbox has caught up with a new epoch, after a takeover or restore."""

    history: str
    """The ledger's chain and new epoch, as CHAIN/EPOCH."""
    restored: int
    """The events that the ledger had lost, and has recorded again."""
    set_aside: int
    """The events that it can't record as they are. They are in the outbox, and its column error says why."""
    waiting: int = 0
    """The events that it can't take back yet, as when it has lost their kind. They wait in the outbox, and are retried."""

    def __str__(self) -> str:
        counts = f"{self.restored} restored, {self.set_aside} set aside"
        if self.waiting:
            counts += f", {self.waiting} waiting"
        return f"the outbox has caught up with a new epoch, {self.history}: {counts}"


class Handlers(NamedTuple):
    """Get a drain's reports. They must not raise an exception."""

    on_postponed: Callable[[Error], None]
    on_restored: Callable[[Restored], None]
    on_hidden: Callable[[Error], None]


def harmless(handler: Callable[[T], object]) -> Callable[[T], None]:
    """Returns a function that calls a user's handler, whose failure must not end the drain."""
    if inspect.iscoroutinefunction(handler):  # its alarms would never be raised
        raise TypeError(f"the handler {getattr(handler, '__name__', handler)} is async, but a thread calls it: pass a plain function")

    def call(report: T) -> None:
        try:
            handler(report)
        except Exception:
            log.exception("a handler failed: %s", report)
    return call


def warn_of_error(error: Exception) -> None:
    what = f"the event {error.id} stays" if isinstance(error, Error) and error.id else "events stay"
    log.warning("%s in the outbox: %s", what, error)


def warn_of_restored(report: Restored) -> None:
    log.warning("%s", report)
