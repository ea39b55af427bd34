"""Keeps a forked child from inheriting a lock that one of the parent's threads holds."""

from __future__ import annotations

import contextlib
import os
import threading
import weakref
from collections.abc import Iterator

_LONGEST_DELAY = 5  # seconds. A query may be waiting for a transaction of the thread that forks.


class Lock:
    """Is free in a forked child. A thread of the parent may have held it, and doesn't exist there."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        _all.add(self)

    def __enter__(self) -> None:
        self._lock.acquire()

    def __exit__(self, *_: object) -> None:
        self._lock.release()


_all: weakref.WeakSet[Lock] = weakref.WeakSet()


class _Gate:
    def __init__(self) -> None:
        self.changed = threading.Condition()
        self.inside = 0


_gate = _Gate()


@contextlib.contextmanager
def delaying_forks() -> Iterator[None]:
    """Makes a fork wait for code whose locks we can't replace. A driver imports modules when it first connects, for example."""
    gate = _gate
    with gate.changed:
        gate.inside += 1
    try:
        yield
    finally:
        with gate.changed:
            gate.inside -= 1
            gate.changed.notify_all()


def _before_fork() -> None:
    _gate.changed.acquire()
    _gate.changed.wait_for(lambda: not _gate.inside, _LONGEST_DELAY)


def _in_parent() -> None:
    _gate.changed.release()


def _in_child() -> None:
    global _gate
    _gate = _Gate()
    for lock in _all:
        lock._lock = threading.Lock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_in_parent, after_in_child=_in_child)
