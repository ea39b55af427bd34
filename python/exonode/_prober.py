"""Sends probes while requests are overdue, and ends those that should leave their node."""

from __future__ import annotations

import contextlib
import os
import threading
import time
from collections.abc import Iterator
from typing import Callable

from ._forks import Lock
from ._leaving import OVERDUE_AFTER, Answer, NodeState, destination, probe_every
from ._waits import Wait

# Seconds between two checks while requests are overdue. Each check counts as this much time, however late it is. So a
# client that was frozen doesn't blame a node.
_CHECK_EVERY = 0.02
_LINGER = 10.0  # how long the thread and the probes' connections outlast their last use


class Prober:
    """Has one thread for all requests, which sleeps while answers are quick. Safe for concurrent use.

    ask: sends a probe to a node. It returns None for a status other than 200, and raises an error if there is no response.
    hang_up: closes the probes' idle connections.
    """

    def __init__(self, count: int, ask: Callable[[int], Answer | None], hang_up: Callable[[], None]) -> None:
        self._count = count
        self._ask = ask
        self._hang_up = hang_up
        self._lock = Lock()
        self._nodes = [NodeState() for _ in range(count)]
        self._reset()

    def _reset(self) -> None:
        """Forgets what belongs to threads, since a forked child has none of them."""
        self._pid = os.getpid()
        self._waits: list[set[Wait]] = [set() for _ in range(self._count)]
        self._probing: set[int] = set()
        self._running = False
        self._used = 0.0  # when the last wait began
        self._round = 0.0  # when the last round of probes began

    def close(self) -> None:
        """Lets the thread end soon, unless requests wait."""
        self._used = float("-inf")
        self._hang_up()

    @contextlib.contextmanager
    def watching(self, at: int, wait: Wait) -> Iterator[None]:
        """Surrounds an attempt at a node. The attempt counts as answered unless it raises an error."""
        node = self._nodes[at]
        with self._lock:
            if self._pid != os.getpid():
                self._reset()
            if not self._waits[at]:
                node.restart(wait.began)
            self._waits[at].add(wait)
            self._used = wait.began
            if not self._running:
                self._running = _start(self._run)
        try:
            with wait:
                yield
        finally:
            with self._lock:
                self._waits[at].discard(wait)
        with self._lock:
            now = time.monotonic()
            node.restart(now)
            node.note_trip(now - wait.began)
            node.note_bytes(wait.size, now)

    def _run(self) -> None:
        while True:
            with self._lock:
                now = time.monotonic()
                if not any(self._waits) and now - self._used > _LINGER:
                    self._running = False
                    break
                pause = self._check(now)
                unused = now - self._round > _LINGER
            if unused:  # a firewall may forget them
                self._hang_up()
            time.sleep(pause)
        self._hang_up()

    def _check(self, now: float) -> float:
        """Applies the rule to each node, and sends probes if they are due. Returns the time until the next check."""
        pause = OVERDUE_AFTER
        longest = 0.0
        for at, (node, waits) in enumerate(zip(self._nodes, self._waits)):
            if not waits:
                continue
            left = node.quiet + OVERDUE_AFTER - now
            pause = min(pause, left)
            if left > 0:
                continue
            node.advance(_CHECK_EVERY, sum(wait.size for wait in waits))
            longest = max(longest, node.overdue)
            if departure := destination(self._nodes, at):
                for wait in waits:
                    wait.depart(departure)
        if longest and now - self._round >= probe_every(longest):
            self._start_round(now)
        return max(pause, _CHECK_EVERY)

    def _start_round(self, now: float) -> None:
        """Probes each node whose previous probe has ended."""
        self._round = now
        for at, node in enumerate(self._nodes):
            if at in self._probing or not _start(self._probe, at):
                continue
            self._probing.add(at)
            if node.unanswered is None:
                node.unanswered = now

    def _probe(self, at: int) -> None:
        try:
            answer, responded = self._ask(at), True
        except Exception:  # the request itself reports what is wrong with an address
            answer, responded = None, False
        node = self._nodes[at]
        with self._lock:
            self._probing.discard(at)
            node.last = answer
            if responded:
                node.unanswered = None
                node.silent = 0.0
            if answer:
                node.note_trip(answer.took)


def _start(target: Callable[..., None], *args: object) -> bool:
    """Reports whether a thread has started. None can while the interpreter exits, and requests must work even then."""
    try:
        threading.Thread(target=target, args=args, name="exonode-prober", daemon=True).start()
    except RuntimeError:
        return False
    return True
