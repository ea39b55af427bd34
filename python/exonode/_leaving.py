"""Decides when requests leave a node that keeps them waiting.

docs/API.md has the rule, under "Leaving a silent node". client/leaving.go and js/src/leaving.js follow it too.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

OVERDUE_AFTER = 0.2  # seconds for which a node may answer no request before the client sends probes
_GRACE = 0.15  # how much longer than expected a node may take to answer a probe
_COLD_TRIPS = 4  # the round trips of a probe on a new connection with TLS
_FAR_TRIP = 0.3  # stands for the round trip to a node that has never answered
_SLOW_UPLINK = 125_000  # bytes per second, for a node that hasn't shown a higher rate
_RATE_WINDOW = 0.25  # the shortest time over which that rate is measured
_ELECTION_OVER = 1.0  # after this wait, the nodes no longer disagree about a leader because of an election

NO_LEADER, UNSTATED, HAS_LEADER = -1, 0, 1


class Answer(NamedTuple):
    """A node's answer to a probe."""

    asked: float
    took: float
    leader: int


class Departure(NamedTuple):
    to: int
    reason: str


class NodeState:
    """What the client knows about the node at one address. Times are those of time.monotonic."""

    def __init__(self) -> None:
        self.quiet = 0.0
        """The time since which requests have waited without any answer."""
        self.overdue = 0.0
        """The time since they became overdue. It counts only the time in which this process has run."""
        self.silent = 0.0
        """The part of that time in which a probe has waited too."""
        self.unanswered: float | None = None
        """When the oldest probe without an answer was sent."""
        self.last: Answer | None = None
        """The result of the last probe, if that had the status 200."""
        self._trip = 0.0  # at least a round trip, or 0 before the first answer
        self._upload = 0.0  # how long the requests may still have needed to reach the node when they became overdue
        self._rate = 0.0  # the bytes per second that the node has answered in the last window
        self._window_start: float | None = None
        self._window_bytes = 0

    def note_trip(self, took: float) -> None:
        """One slow answer only doubles the estimate, as it may have waited for an election."""
        if self._trip:
            took = min(took, 2 * self._trip)
        self._trip = max(took, 0.001)

    def note_bytes(self, size: int, now: float) -> None:
        self._window_bytes += size
        if self._window_start is not None and now - self._window_start >= _RATE_WINDOW:
            self._rate = self._window_bytes / (now - self._window_start)
            self._window_start = now
            self._window_bytes = 0

    def restart(self, now: float) -> None:
        """Begins a new wait for the node's next answer."""
        self.quiet = now
        self.overdue = self.silent = 0.0
        if self._window_start is None:
            self._window_start = now

    def advance(self, step: float, size: int) -> None:
        """Counts a step of time in which requests of this size were overdue."""
        if not self.overdue:
            self._upload = 2 * size / max(self._rate, _SLOW_UPLINK) - OVERDUE_AFTER
        self.overdue += step
        if self.unanswered is not None:
            self.silent += step

    def is_silent_beside(self, other: Answer) -> bool:
        """Reports whether the node should have answered its probe by now, given another node's answer."""
        # An earlier answer proves nothing: the client's own network may have failed since.
        if self.unanswered is None or other.asked < self.unanswered:
            return False
        expected = max(3 * other.took, _COLD_TRIPS * (self._trip or _FAR_TRIP))
        return self.silent > expected + _GRACE and self.overdue > self._upload

    def answer(self, since: float) -> Answer | None:
        return self.last if self.last and self.last.asked >= since else None


def destination(nodes: Sequence[NodeState], at: int) -> Departure | None:
    """Returns where the overdue requests at nodes[at] should go, or None if they stay."""
    own = nodes[at]
    order = [(at + step) % len(nodes) for step in range(1, len(nodes))]
    answers = {i: answer for i in order if (answer := nodes[i].answer(own.quiet))}
    with_leader = [i for i in answers if answers[i].leader == HAS_LEADER]
    said = own.answer(own.quiet)
    # During an election, the last node to name a leader may be the lost leader itself.
    believable = sum(answer.leader for answer in answers.values()) > 0 or own.overdue >= _ELECTION_OVER
    if said and said.leader == NO_LEADER and with_leader and believable:
        return Departure(with_leader[0], "it has no leader, but another node has")
    quicker = [i for i in answers if own.is_silent_beside(answers[i])]
    if quicker:  # in the order of the addresses, since one that names a leader could be another cluster's
        return Departure(quicker[0], "it stopped answering")
    return None


def probe_every(overdue: float) -> float:
    """Returns the time between two rounds of probes."""
    return min(max(overdue / 10, 0.1), 1.0)
