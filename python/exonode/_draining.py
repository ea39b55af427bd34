"""Drains an outbox in the background."""

from __future__ import annotations

import asyncio
import os
import threading
from typing import Callable

from ._drainer import Drainer
from ._errors import Error
from ._transport import pauses


class Draining:
    """The result of Client.keep_draining. Leaving it with `with` or `async with` stops it.

    It doesn't keep the process alive, since the next drain repeats any unfinished work. A forked child doesn't inherit it.
    """

    def __init__(self, drainer: Drainer, interval: float, report: Callable[[Exception], None]) -> None:
        self._drainer = drainer
        self._pid = os.getpid()
        self._thread = threading.Thread(target=self._run, args=[interval, report], name="exonode outbox", daemon=True)
        self._thread.start()

    def _run(self, interval: float, report: Callable[[Exception], None]) -> None:
        stop = self._drainer.stop
        backoff = pauses(0.1, 5)
        with self._drainer.connected():
            while not stop.is_set():
                try:
                    self._drainer.drain()
                except Exception as error:
                    if stop.is_set():
                        return
                    report(error)
                    asked = error.retry_after if isinstance(error, Error) else 0
                    stop.wait(max(next(backoff), asked))
                else:
                    backoff = pauses(0.1, 5)
                stop.wait(interval)

    def stop(self) -> None:
        """Ends the draining, and waits for the request in progress. The remaining events stay in the outbox."""
        if os.getpid() != self._pid:
            return
        self._drainer.stop.set()
        if threading.current_thread() is not self._thread:
            self._thread.join()

    def __enter__(self) -> Draining:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    async def __aenter__(self) -> Draining:
        return self

    async def __aexit__(self, *_: object) -> None:
        await asyncio.to_thread(self.stop)
