"""Names customers' workspaces, and keeps a client within its own."""

from __future__ import annotations

import hashlib
import os
import re
import string
import uuid
from collections.abc import Mapping
from typing import TypeVar

from . import _json
from ._errors import EncodingError, Error, SettingsError, from_json

T = TypeVar("T")

_ESCAPED = string.ascii_uppercase + "."
_SYNTAX = re.compile(r"[a-z0-9][a-z0-9._-]{0,63}")

_ONLY_IN_SYSTEM = ("chain.", "governance.")
_CLUSTER_KINDS = (
    "cluster.bootstrap", "cluster.config", "cluster.copy", "cluster.demote", "cluster.leader", "cluster.peer.add",
    "cluster.peer.keys", "cluster.peer.remove", "cluster.peer.state", "cluster.promote", "cluster.repair",
    "cluster.rules", "cluster.transfer",
)
_VERDICTS_IN_SYSTEM = ("deny", "denied", "escalate", "escalated", "approval", "waits")


class NotGiven:
    """The default of the arguments named workspace. It can't be None, which is also the value of an unset variable."""

    def __bool__(self) -> bool:
        return False

    def __repr__(self) -> str:
        return "NOT_GIVEN"

    def __reduce__(self) -> str:
        return "NOT_GIVEN"  # copies and pickles keep the identity


class AllWorkspaces:
    """The type of ALL_WORKSPACES. That is no text, since a customer's ID could be any text."""

    def __repr__(self) -> str:
        return "exonode.ALL_WORKSPACES"


NOT_GIVEN = NotGiven()
ALL_WORKSPACES = AllWorkspaces()
"""As the filter workspace, it selects from every workspace, although the client has one of its own."""


def configured(given: str | None | NotGiven) -> str | None:
    """Returns a client's workspace, or None if it has none. The result is "" if EXONODE_WORKSPACE is set, but empty."""
    inherited = os.environ.get("EXONODE_WORKSPACE")
    if isinstance(given, NotGiven) or given is None and inherited:
        return inherited
    if isinstance(given, AllWorkspaces):
        raise SettingsError("ALL_WORKSPACES is a filter: pass it to a method such as list")
    if not given:
        raise SettingsError(f"workspace is {given!r}: give it a value, or omit it")
    return given


def narrowed(filters: Mapping[str, T], own: str | None) -> dict[str, T | str]:
    """Returns the filters with the workspace that they select from. own is a result of configured."""
    chosen: object = filters["workspace"] if "workspace" in filters else NOT_GIVEN
    if isinstance(chosen, AllWorkspaces):
        return {name: value for name, value in filters.items() if name != "workspace"}
    if chosen is None:
        raise ValueError("workspace is empty: give it a value, omit it, or pass exonode.ALL_WORKSPACES")
    if not isinstance(chosen, NotGiven) or own is None:
        return dict(filters)
    if not own:
        raise SettingsError("EXONODE_WORKSPACE is empty: give it a value, or pass a workspace or exonode.ALL_WORKSPACES")
    if own != "system" and _selects_system(filters):
        raise ValueError(f"the filters select entries of the workspace system, but the client's workspace is {own!r}: "
                         'pass workspace="system" or exonode.ALL_WORKSPACES')
    return {**filters, "workspace": own}


def _selects_system(filters: Mapping[str, object]) -> bool:
    """Follows api.SelectsSystem in Go. Narrowed to another workspace, such filters would miss their entries in silence."""
    kind = str(_json.simpler(filters.get("kind") or ""))
    verdict = str(_json.simpler(filters.get("verdict") or ""))
    reserved = kind.startswith(_ONLY_IN_SYSTEM) and kind != "governance.call"
    return reserved or _selects_cluster(kind) or verdict.lower() in _VERDICTS_IN_SYSTEM


def _selects_cluster(kind: str) -> bool:
    if kind.startswith("cluster.") and kind.endswith("*"):
        return any(name.startswith(kind[:-1]) for name in _CLUSTER_KINDS)
    return kind in _CLUSTER_KINDS


def workspace_of(customer: str | int | uuid.UUID) -> str:
    """Returns the workspace for a customer's ID. Different IDs get different workspaces, the same as in JavaScript."""
    if customer is None or customer == "" or isinstance(customer, bool):
        raise EncodingError(f"the customer's ID is {customer!r}: give it a value")
    id = _json.label(customer, "the customer's ID")
    _json.encode(id, "the customer's ID")  # refuses half a character
    # The prefix avoids the names "system" and "default", and all hashes. docs/apps/application.md has the same rule.
    readable = "c-" + "".join("." + c.lower() if c in _ESCAPED else c for c in id)
    return readable if _SYNTAX.fullmatch(readable) else hashlib.sha256(id.encode()).hexdigest()


def checked(workspace: object) -> str:
    """Returns a workspace's name, unless a node would refuse it, or take it for all workspaces."""
    if not isinstance(workspace, str) or not _SYNTAX.fullmatch(workspace):
        raise EncodingError(f"the workspace is {workspace!r}: want up to 64 of a-z 0-9 . _ -, as from workspace_of")
    return workspace


def outside(bound: str, hint: str = "") -> Error:
    """Returns the error for a call that could reach beyond a client's workspace."""
    return from_json({"code": "unauthorized", "field": "workspace", "hint": hint,
                      "message": f'this client is bound to the workspace "{bound}"'})
