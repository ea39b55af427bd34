"""The exceptions of the package."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ._ack import Ack


class Error(Exception):
    """The base of all exceptions of this package."""

    code: str = ""
    """The node's code, such as "unknown_kind". docs/API.md lists them. It is empty for the client's own errors."""
    reason: str = ""
    """Tells errors with the same code apart, such as "credential_expired". Most errors have none."""
    hint: str = ""
    field: str = ""
    """The part of the request that is wrong, such as "data.pid"."""
    sequence: int | None = None
    """The entry that the error is about: a request for approval, a denial, or the event that has the ID."""
    id: str | None = None
    """The ID of the event that was submitted."""
    retry_after: float = 0.0
    """The seconds that a node or a proxy has asked you to wait."""
    in_doubt: bool = False
    """An attempt had no clear answer, so it may have been recorded, even if a later one was refused."""

    def __str__(self) -> str:
        return super().__str__() + (f" ({self.hint})" if self.hint else "")


class SettingsError(Error, ValueError):
    """An argument of Client, an environment variable or a file that they name is wrong."""


class EncodingError(Error, TypeError):
    """A value has no form in JSON, or none in an ID or subject."""


class NoTransaction(Error):
    """An event for an outbox would have been committed at once, and not together with your change. Nothing was saved."""


class Unavailable(Error):
    """No node gave an answer in time. An event may or may not be in the chain: submit it again with the same id.

    A guarded function has not run.
    """

    _summary: str = ""
    """The message without the nodes' own words, which may say that one attempt has written nothing."""


class Pending(Error):
    """People must approve first, and sequence is their request. Repeat the same call later."""


class Queued(Error):
    """`exonode relay` has the event on disk, and delivers it later. Continue."""


class Refused(Error):
    """The cluster refused the request. Repeating it doesn't help."""


class Denied(Refused):
    """The policy denied it, or an approver rejected it."""


class Taken(Refused):
    """The operation with this ID has run, or may have."""

    @property
    def reported(self) -> bool:
        """Whether its outcome is recorded, in the entry `sequence`.

        If not, `sequence` is its permit: it still runs, or its caller died.
        """
        return self.field == "outcome"


class Conflict(Refused):
    """The ID belongs to an event or call with other content, or a reported outcome contradicts the chain."""


class Unauthorized(Refused):
    """The credential is missing, unknown or expired, or lacks a role."""


class NotFound(Refused):
    """There is no such entry."""


class BatchError(Error):
    """Some events of submit_many have no acknowledgement. id names the first of them."""

    results: Sequence[Ack | Error] = ()
    """One result for each event, in order."""


class InvalidReceipt(Error):
    """The receipt doesn't prove that its entry is in a log that the trust file names."""


# After these codes, the same request may succeed later or at another node.
TRANSIENT = frozenset({"queue_full", "no_leader", "unknown_outcome", "not_ready", "behind", "not_final",
                       "deadline_exceeded", "canceled", "internal"})

_TYPES: dict[str, type[Error]] = {
    "escalated": Pending, "queued": Queued, "denied": Denied, "taken": Taken, "conflict": Conflict,
    "not_comparable": Conflict, "unauthorized": Unauthorized, "not_found": NotFound,
    **dict.fromkeys(TRANSIENT, Unavailable),
}


def refuses_credential(error: object) -> bool:
    """Reports whether a node refused the credential itself. The request had no effect then."""
    reasons = ("credential_missing", "credential_unknown", "credential_expired")
    return isinstance(error, Unauthorized) and error.reason in reasons


def is_above_rate(error: object) -> bool:
    """Reports whether a node has asked to wait, since the event's workspace exceeds its rate."""
    return isinstance(error, Unavailable) and error.reason == "workspace_rate"


def from_json(said: Mapping[str, Any]) -> Error:
    """Returns the exception for a node's error."""
    error = _TYPES.get(said["code"], Refused)(said["message"])
    error.code, error.hint, error.field = said["code"], said.get("hint", ""), said.get("field", "")
    error.sequence, error.retry_after = said.get("sequence"), said.get("retry_after_millis", 0) / 1000
    error.reason = said.get("reason", "")
    return error
