"""Keeps an error from saying that nothing was written, if an earlier attempt may have written something."""

from __future__ import annotations

import copy

from ._errors import Error, Unavailable

# With these codes, a node says that it has written nothing.
_NOT_WRITTEN = frozenset({"queue_full", "no_leader", "not_ready"})

# With these, the cluster says what became of the ID, which includes all earlier attempts.
_DECIDED = frozenset({"conflict", "not_comparable", "taken", "denied", "escalated", "queued"})


class Undelivered(Exception):
    """Marks the failure of a request that has certainly reached no node."""


def leaves_doubt(failure: BaseException) -> bool:
    """Reports whether an attempt that ended with this failure may have written something."""
    if isinstance(failure, Undelivered):
        return False
    if isinstance(failure, Unavailable):
        return failure.code not in _NOT_WRITTEN
    return not isinstance(failure, Error)


def doubted(error: Error) -> Error:
    """Returns a copy of an error, to report after an attempt that left doubt."""
    error = copy.copy(error)
    if error.in_doubt or error.code in _DECIDED:
        return error
    error.in_doubt = True
    message = error.args[0]
    if isinstance(error, Unavailable):
        message = error._summary or f"the node answered {error.reason or error.code}"
        error.code = "unknown_outcome"
    error.args = (f"{message}; an attempt had no clear answer, so it may have been recorded",)
    return error
