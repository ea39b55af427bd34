"""Lets the prober's thread end an attempt that blocks on a socket."""

from __future__ import annotations

import contextlib
import socket
import threading
import time

from ._leaving import Departure


class Wait:
    """An attempt that may leave its node. While it is entered, it follows the sockets of its thread."""

    def __init__(self, size: int) -> None:
        self.size = size
        self.began = time.monotonic()
        self.departure: Departure | None = None
        self._lock = threading.Lock()
        self._socket: socket.socket | None = None

    def __enter__(self) -> Wait:
        self._outer = _thread.wait
        _thread.wait = self
        return self

    def __exit__(self, *_: object) -> None:
        self.follow(None)
        _thread.wait = self._outer

    def follow(self, sock: socket.socket | None) -> None:
        """Keeps its own descriptor, which stays valid if TLS takes the socket over, or if its owner closes it."""
        with self._lock:
            if self._socket:
                self._socket.close()
                self._socket = None
            if sock and self.departure:
                raise ConnectionAbortedError(self.departure.reason)
            if sock:
                self._socket = socket.fromfd(sock.fileno(), sock.family, sock.type)

    def depart(self, departure: Departure) -> None:
        """Makes the attempt fail. Any thread may call it, and again if the socket wasn't connected yet."""
        with self._lock:
            self.departure = departure
            if self._socket:
                with contextlib.suppress(OSError):
                    self._socket.shutdown(socket.SHUT_RDWR)


class _Thread(threading.local):
    wait: Wait | None = None


_thread = _Thread()


def using(sock: socket.socket | None) -> None:
    """Names the socket on which this thread will block. Pass None before another thread may use it."""
    if _thread.wait:
        _thread.wait.follow(sock)
