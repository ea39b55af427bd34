"""Asks for the permit of a call, and reports its outcome."""

from __future__ import annotations

import hashlib
import os
import time
from collections.abc import Mapping
from typing import Any

from . import _json
from ._errors import Error, Pending, Refused, Unavailable
from ._events import new_id
from ._forks import Lock
from ._settings import log
from ._transport import Node, Transport, checked, pauses

_MAX_DOUBTS = 1024


def report(transport: Transport, permit: int, outcome: str, result: object) -> int:
    said = {"outcome": outcome} if result is None else {"outcome": outcome, "result": _json.encode(result, "result")}
    path, body = f"/v1/permits/{permit:d}/outcome", checked(_json.encode(said))
    return transport.write(lambda node, limit: transport.record(node, path, limit, "sequence", body))


class Doubts:
    """Keeps the attempts that ended after a request without an answer.

    Such a request may have taken the permit, which then belongs to its attempt. So the next equal call continues it.
    """

    def __init__(self) -> None:
        self._lock = Lock()
        self._attempts: dict[tuple[int, bytes], str] = {}

    @staticmethod
    def _key(call: str) -> tuple[int, bytes]:
        return os.getpid(), hashlib.sha256(call.encode()).digest()  # forked children must not share a permit

    def keep(self, call: str, attempt: str) -> None:
        with self._lock:
            self._attempts[self._key(call)] = attempt
            if len(self._attempts) > _MAX_DOUBTS:
                del self._attempts[next(iter(self._attempts))]

    def take(self, call: str) -> str | None:
        with self._lock:
            return self._attempts.pop(self._key(call), None)


class Call:
    """One attempt to run something. It polls: a node that held a request open could give the permit to a dead caller."""

    def __init__(self, transport: Transport, doubts: Doubts, fields: Mapping[str, Any], wait: float) -> None:
        self.fields, self._transport, self._doubts = fields, transport, doubts
        self._text = _json.encode(fields)
        kept = doubts.take(self._text)
        self._attempt, self._unanswered = kept or new_id(), 1 if kept else 0
        self._body = checked(_json.encode({**fields, "attempt": self._attempt}))
        self._until, self._pauses = time.monotonic() + wait, pauses(0.2, 1)
        self._pending: Pending | None = None
        self._permit: int | None = None
        self._stale = 0  # refusals by stale nodes in a row

    def ask(self) -> float | None:
        """Asks once. Returns None if the call may run, or else the seconds to pause before asking again."""
        asked = 0.0
        try:
            self._permit = self._transport.write(self._send)
            return None
        except Refused:
            self._unanswered = 0
            raise
        except Pending as pending:
            self._unanswered -= 1
            if not self._pending and time.monotonic() < self._until:
                log.warning("%s waits for approval: %s", self.fields["kind"], pending.args[0])
            self._pending = pending
        except Unavailable as error:
            if not self._pending:
                raise
            log.warning("%s keeps waiting: %s", self.fields["kind"], error)
            asked = error.retry_after
        left = self._until - time.monotonic()
        if left <= 0:
            raise self._pending
        return min(max(next(self._pauses), asked), left)

    def _send(self, node: Node, limit: float) -> int:
        self._unanswered += 1
        try:
            return self._transport.record(node, "/v1/permits", limit, "permit", self._body)
        except Error as error:
            self._stale = self._stale + 1 if error.reason == "node_stale" else 0
            if self._stale == self._transport.machines() + 1:  # a load balancer had a second chance
                log.warning("%s finds no up-to-date node, and keeps trying: %s", self.fields["kind"], error)
            raise

    def abandon(self) -> None:
        """Ends a call that didn't run. No ask may be in progress."""
        if self._permit is not None:
            self.tell("not-run")
        elif self._unanswered:
            self._doubts.keep(self._text, self._attempt)

    def tell(self, outcome: str, result: object = None) -> None:
        """Reports the outcome. It logs a failure, since an exception would make the caller repeat what has run."""
        assert self._permit is not None
        try:
            report(self._transport, self._permit, outcome, self._beside_arguments(result))
        except Pending as pending:
            log.warning("the outcome of %s waits for approval: %s", self.fields["kind"], pending.args[0])
        except Error as error:
            if result is not None and not isinstance(error, Unavailable):
                log.warning("recording %s without its result: %s", self.fields["kind"], error)
                return self.tell(outcome)
            log.error("failed to record the outcome of %s; call Client.report(%d, %r) later: %s",
                      self.fields["kind"], self._permit, outcome, error)

    def _beside_arguments(self, result: object) -> object:
        """Leaves out the members that have an argument's name, in any case. A condition couldn't tell them apart."""
        members = _json.simpler(result)
        if not isinstance(members, Mapping):
            return result
        taken = {name.casefold() for name in _json.decode(self.fields["arguments"].encode())}
        twice = [name for name in members if isinstance(name, str) and name.casefold() in taken]
        if twice:
            log.warning("recording %s without these members of its result, since arguments have their names: %s",
                        self.fields["kind"], ", ".join(twice))
        return {name: value for name, value in members.items() if name not in twice}
