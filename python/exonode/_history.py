"""Notices if acknowledgements begin to come from another chain or epoch."""

from __future__ import annotations

import dataclasses
import math
import re
import time
from collections.abc import Sequence
from typing import Callable

from ._forks import Lock
from ._settings import log

# Seconds between two reports of a change to the same history. Behind a load balancer, two can alternate all the time.
_REPORT_EVERY = 60
_HEADER = re.compile(r"([0-9a-f]+)/([0-9]+)")


@dataclasses.dataclass(frozen=True)
class Acknowledged:
    """What one history, which is one epoch of one chain, has acknowledged to a client."""

    chain: str
    epoch: int
    address: str
    """Where the last acknowledgement came from."""
    events: int
    """The number of acknowledgements, including duplicates, permits and outcomes."""
    first: int
    """The sequence of the first one."""
    last: int

    def __str__(self) -> str:
        what = f"{self.events} events, from entry {self.first} to entry {self.last}"
        if self.events == 1:
            what = f"1 event, as entry {self.first}"
        return f"epoch {self.epoch} of chain {self.chain} at {self.address} acknowledged {what}"


@dataclasses.dataclass(frozen=True)
class HistoryChange:
    """Either the cluster was restored or recovered, or the addresses reach two clusters. The client continues."""

    previous: Acknowledged
    current: Acknowledged

    def __str__(self) -> str:
        return (f"another history answers: {self.current}; before that, {self.previous}; unless the cluster was "
                "restored or recovered, the addresses reach two clusters; either history may lack the other's events")


class Histories:
    """A client's totals per history. Safe for concurrent use."""

    def __init__(self, on_change: Callable[[HistoryChange], object] | None) -> None:
        self._on_change = on_change or _warn
        self._lock = Lock()
        self._totals: dict[str, Acknowledged] = {}
        self._reported: dict[str, float] = {}
        self._current = ""

    def totals(self) -> list[Acknowledged]:
        with self._lock:
            return list(self._totals.values())

    def add(self, history: str, address: str, sequences: Sequence[int]) -> None:
        """Counts acknowledgements, and reports a change. It ignores them if the node named no history."""
        named = _HEADER.fullmatch(history)
        if not named or not sequences:
            return
        with self._lock:
            total = self._totals.get(history) or Acknowledged(named[1], int(named[2]), address, 0, sequences[0], 0)
            total = dataclasses.replace(total, address=address, events=total.events + len(sequences), last=sequences[-1])
            self._totals[history] = total
            previous = self._current
            self._current = history
            now = time.monotonic()
            if previous in ("", history) or now - self._reported.get(history, -math.inf) < _REPORT_EVERY:
                return
            self._reported[history] = now
            change = HistoryChange(self._totals[previous], total)
        try:
            self._on_change(change)
        except Exception:  # the caller must still get its acknowledgement
            log.exception("on_history_change failed: %s", change)


def _warn(change: HistoryChange) -> None:
    log.warning("%s", change)
