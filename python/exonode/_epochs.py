"""Asks a node which history it has, and how much of an earlier one. A history is CHAIN/EPOCH, as in Exonode-History."""

from __future__ import annotations

import json
from typing import Any

from ._errors import Refused, from_json, refuses_credential
from ._transport import Misdirected, Node, asking, expect

HEAD = "/exonode.v1.LedgerService/Head"
UNREACHABLE = 1 << 62  # no chain has this sequence

_HEADERS = {"Content-Type": "application/json", "Exonode-Sender": "true"}


def _head(node: Node, limit: float, epoch: int, size: int) -> Any:
    """A rehearsal refuses this request, since it names an epoch."""
    request = {"consistency": {"level": "CONSISTENCY_LEVEL_LINEARIZABLE"}, "epoch": str(epoch), "size": str(size)}
    with asking(HEAD):
        response, answer = node.request(HEAD, limit, json.dumps(request).encode(), _HEADERS)
        return expect(response, answer, "head")["head"]


def ask_history(node: Node, limit: float) -> str:
    """Returns a node's history, or "" if the address answers no such question, as a relay doesn't."""
    try:
        head = _head(node, limit, 0, 0)
    except (Refused, Misdirected) as error:
        if refuses_credential(error):
            raise
        return ""
    if not head.get("chainId"):
        raise from_json({"code": "not_ready", "message": "the node has no chain yet"})
    return f"{head['chainId']}/{head.get('epoch', 0)}"


def ask_shared(node: Node, limit: float, earlier: str, current: str) -> int | None:
    """Returns how many entries of an earlier history a node still has, or None if its current one doesn't follow that."""
    if chain_of(earlier) != chain_of(current) or epoch_of(earlier) > epoch_of(current):
        return None
    try:
        _head(node, limit, epoch_of(earlier), UNREACHABLE)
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
