"""Asks a node which history it has, and how much of an earlier one. A history is CHAIN/EPOCH, as in Exonode-History."""

from __future__ import annotations

import json
from typing import Any, NamedTuple

from ._errors import Error, Refused, from_json, refuses_credential
from ._transport import FAILURES, Misdirected, Node, asking, expect

HEAD = "/exonode.v1.LedgerService/Head"
UNREACHABLE = 1 << 62  # no chain has this sequence

_HEADERS = {"Content-Type": "application/json", "Exonode-Sender": "true"}


class Erased(NamedTuple):
    """The caller's own entries that a part of a history has redacted."""

    history: str
    size: int
    sequences: list[int]
    until: int
    """Where the next part begins."""


def _ask(node: Node, limit: float, epoch: int, size: int, **further: str) -> Any:
    """A rehearsal refuses this request, since it names an epoch."""
    request = {"consistency": {"level": "CONSISTENCY_LEVEL_LINEARIZABLE"}, "epoch": str(epoch), "size": str(size), **further}
    with asking(HEAD):
        response, answer = node.request(HEAD, limit, json.dumps(request).encode(), _HEADERS)
        return expect(response, answer, "head")


def ask_history(node: Node, limit: float) -> str:
    """Returns a node's history, or "" if the address answers no such question, as a relay doesn't."""
    try:
        head = _ask(node, limit, 0, 0)["head"]
    except (Refused, Misdirected) as error:
        if refuses_credential(error):
            raise
        return ""
    if not head.get("chainId"):
        raise from_json({"code": "not_ready", "message": "the node has no chain yet"})
    return _history_of(head)


def _history_of(head: Any) -> str:
    return f"{head.get('chainId')}/{head.get('epoch', 0)}"


def ask_erased(node: Node, limit: float, since: int, lowest: int) -> Erased | None:
    """Returns None after any failure, so that the question isn't retried. A node of 0.5.0 doesn't know it."""
    try:
        answer = _ask(node, limit, 0, 0, erasedSince=str(since), erasedFrom=str(lowest))
    except (Error, *FAILURES):
        return None
    head = answer["head"]
    return Erased(_history_of(head), int(head.get("size", 0)), [*map(int, answer.get("erased", ()))], int(answer.get("erasedUntil", 0)))


def ask_shared(node: Node, limit: float, earlier: str, current: str) -> int | None:
    """Returns how many entries of an earlier history a node still has, or None if its current one doesn't follow that."""
    if chain_of(earlier) != chain_of(current) or epoch_of(earlier) > epoch_of(current):
        return None
    try:
        _ask(node, limit, epoch_of(earlier), UNREACHABLE)
    except Refused as error:
        if error.code != "precondition":
            raise
        if error.sequence is None and error.reason == "epoch_lost":
            return 0
        return error.sequence
    raise from_json({"code": "not_ready", "message": "the address reaches two histories"})


def chain_of(history: str) -> str:
    return history.partition("/")[0]


def epoch_of(history: str) -> int:
    return int(history.partition("/")[2])
