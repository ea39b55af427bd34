"""Names customers' workspaces, and keeps a bound client within its own."""

from __future__ import annotations

import hashlib
import re
import string
import uuid

from . import _json
from ._errors import EncodingError, Error, from_json

_ESCAPED = string.ascii_uppercase + "."
_SYNTAX = re.compile(r"[a-z0-9][a-z0-9._-]{0,63}")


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
