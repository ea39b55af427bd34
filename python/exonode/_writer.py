"""Sends encoded events in batches. Each event gets its own result."""

from __future__ import annotations

import copy
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Callable, Union

from . import _json
from ._ack import Ack
from ._doubt import doubted, leaves_doubt
from ._errors import Error, Refused, Unavailable, from_json, is_above_rate, refuses_credential
from ._events import Encoded
from ._transport import Misdirected, Node, Transport, checked, pauses, sleep

Result = Union[Ack, Error]
Guard = Callable[[Node, float], str]  # runs before each attempt. It returns the node's history, or raises an error.

_BATCH_EVENTS = 1000
_BATCH_BYTES = 1_000_000  # stays below the default limit of nginx
_HEADERS = {"Content-Type": "application/cloudevents-batch+json", "Exonode-Partial": "true"}


class Delivery:
    """Sends events, in one or more rounds. It belongs to one thread."""

    def __init__(self, transport: Transport, stop: threading.Event | None = None, guard: Guard | None = None) -> None:
        self.results: dict[Encoded, Result] = {}
        self.above_rate: dict[str, Error] = {}
        """The workspaces that the last round has left unfinished, with the node's refusals."""
        self.histories: dict[Encoded, str] = {}
        """The history that has answered each event, or "" if that is unknown."""
        self._transport = transport
        self._guard = guard
        self._stop = stop
        self._in_doubt: set[Encoded] = set()

    def send(self, events: Sequence[Encoded]) -> None:
        """Makes one round, which doesn't wait for a workspace's rate.

        It raises a failure that concerns no single event, such as an outage. The remaining events then have no result.
        """
        self.above_rate = {}
        for batch in _batches(events):
            self._send_batch(batch)

    def finish(self, events: Sequence[Encoded]) -> None:
        """Makes rounds until each event has a result. So it waits for a workspace's rate only after the others' events."""
        deadline = time.monotonic() + self._transport.timeout
        pause = pauses(0.05, 0.5)  # nodes allow a second's events at once, so a longer pause would waste the rate
        while True:
            self.send(events)
            waiting = self.remaining(events)
            if not waiting:
                return
            if len(waiting) < len(events):  # the timeout counts from the last progress
                deadline = time.monotonic() + self._transport.timeout
            events = waiting
            soonest = min(self.above_rate.values(), key=lambda refusal: refusal.retry_after)
            wait = max(soonest.retry_after, next(pause))
            if time.monotonic() + wait >= deadline:
                raise soonest
            sleep(wait, self._stop)

    def remaining(self, events: Sequence[Encoded]) -> list[Encoded]:
        return [event for event in events if event not in self.results]

    def fail(self, event: Encoded, error: Error) -> None:
        """Gives an event its own copy of an error."""
        own = self.about([event], error)
        own.id = event.id
        self.results[event] = own

    def about(self, events: Sequence[Encoded], error: Error) -> Error:
        """Returns a copy of an error, which says if any of the events may have been recorded."""
        return doubted(error) if self._in_doubt.intersection(events) else copy.copy(error)

    def _sendable(self, batch: Sequence[Encoded]) -> list[Encoded]:
        return [event for event in self.remaining(batch) if event.workspace not in self.above_rate]

    def _send_batch(self, batch: Sequence[Encoded]) -> None:
        """If a batch is refused for its content or size, this halves it until it has found the events at fault."""
        size = sum(len(event.text) for event in self._sendable(batch))
        if not size:
            return
        try:
            self._transport.retry(lambda node, limit: self._attempt(node, limit, batch), self._stop, size)
        except Refused as error:
            if error.code not in ("too_large", "malformed"):
                raise
            events = self._sendable(batch)
            if len(events) == 1:
                self.fail(events[0], error)
                return
            half = len(events) // 2
            self._send_batch(events[:half])
            self._send_batch(events[half:])

    def _attempt(self, node: Node, limit: float, batch: Sequence[Encoded]) -> None:
        events = self._sendable(batch)
        if not events:
            return
        checked_history = self._guard(node, limit) if self._guard else ""
        try:
            answers, history = self._post(node, limit, events)
        except Exception as failure:
            if leaves_doubt(failure):
                self._in_doubt.update(events)
            raise
        transient = lapsed = None
        for event, said in zip(events, answers):
            result = _result(event, said)
            self.histories[event] = history or checked_history
            if isinstance(result, Ack):
                self.results[event] = result
            elif is_above_rate(result):
                self.above_rate[event.workspace] = result
            elif isinstance(result, Unavailable):
                transient = result
                if leaves_doubt(result):
                    self._in_doubt.add(event)
            elif refuses_credential(result):  # the token ran out on the way to the leader
                lapsed = result
            else:
                self.fail(event, result)
        if transient:
            raise transient
        if lapsed:
            raise lapsed

    def _post(self, node: Node, limit: float, events: Sequence[Encoded]) -> tuple[list[Mapping[str, Any]], str]:
        body = checked("[%s]" % ",".join(event.text for event in events))
        response, history = node.write("/v1/events", limit, "results", body, _HEADERS)
        answers: list[Mapping[str, Any]] = response["results"]
        if len(answers) != len(events):
            raise Misdirected(f"it answered {len(events)} events with {len(answers)} results")
        sequences = [said["sequence"] for said in answers if "error" not in said]
        self._transport.histories.add(history, str(node.address), sequences)
        return answers, history


def submit(transport: Transport, events: Sequence[Encoded]) -> dict[Encoded, Result]:
    """Returns a result for each event."""
    delivery = Delivery(transport)
    try:
        delivery.finish(events)
    except Error as error:  # each further batch would fail alike
        for event in delivery.remaining(events):
            delivery.fail(event, delivery.above_rate.get(event.workspace, error))
    return delivery.results


def _batches(events: Sequence[Encoded]) -> Iterator[Sequence[Encoded]]:
    start = size = 0
    for i, event in enumerate(events):
        length = len(event.text.encode())
        full = i - start == _BATCH_EVENTS or size + length > _BATCH_BYTES
        if full and i > start:
            yield events[start:i]
            start = i
            size = 0
        size += length
    if events:
        yield events[start:]


def _result(event: Encoded, said: Mapping[str, Any]) -> Result:
    if "error" in said:
        return from_json(said["error"])
    return Ack(event.id, said["sequence"], said["hash"], _json.parse_time(said["time"]),
               said.get("duplicate", False), said.get("verdict", {}).get("decision"))
