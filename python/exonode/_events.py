"""Encodes events as CloudEvents. Retries compare the result, so a later release must not change it."""

from __future__ import annotations

import base64
import dataclasses
import re
import uuid
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from . import _json, _workspaces
from ._errors import EncodingError
from ._workspaces import NOT_GIVEN, AllWorkspaces, NotGiven

_BYTES = (bytes, bytearray, memoryview)


def new_id() -> str:
    return uuid.uuid4().hex


@dataclasses.dataclass(frozen=True)
class Event:
    """An event for submit_many. It gets its ID when it is created, so submitting it again adds no entry."""

    kind: str
    data: Any = None
    """A value that becomes JSON, or bytes that are stored as they are."""
    id: str = dataclasses.field(default_factory=new_id)
    subject: str | None = None
    causes: Sequence[int] = ()
    """The sequences of the entries that led to this one."""
    time: datetime | None = None
    """When it happened, with a time zone."""
    attributes: Mapping[str, Any] | None = None
    """Further attributes of CloudEvents, such as workspace, source, effect, traceparent or datacontenttype."""
    actor: str | int | uuid.UUID | None = None
    """Who did it. Like the subject, it is permanent unless the policy has erasable_names."""
    workspace: str | None | NotGiven = NOT_GIVEN
    """Default: the client's. Only a client from for_workspace accepts None."""


@dataclasses.dataclass(frozen=True, eq=False)
class Encoded:
    """An event that is ready to send. Two equal events of one call each get a result, so it compares by identity."""

    id: str
    workspace: str
    text: str


def encode(event: Event, workspace: str, source: str) -> Encoded:
    """Raises an EncodingError that names the event, whatever is wrong with its fields."""
    try:
        time = None if event.time is None else _time_text(event.time)
        id = _json.label(event.id, "id")
        text = _text(event, id, time, workspace, source)
        return Encoded(id, str(_workspace(event, workspace)), text)
    except EncodingError as error:
        error.id = str(event.id)
        raise
    except Exception as cause:  # a field has the wrong type, or a model's own code has failed
        failure = EncodingError(f"the event can't be encoded: {type(cause).__name__}: {cause}")
        failure.id = str(event.id)
        raise failure from cause


def check_saveable(event: Event, encoded: Encoded) -> None:
    """Refuses an event that would be stuck in an outbox, or that the outbox would take for another workspace's."""
    try:
        _workspaces.checked(_workspace(event, encoded.workspace))
        if not encoded.id or not event.kind or not isinstance(event.kind, str):
            raise EncodingError("an event needs a kind and an ID, as texts that aren't empty")
        for cause in event.causes:
            if not isinstance(cause, int) or isinstance(cause, bool) or cause < 0:
                raise EncodingError(f"causes is {event.causes!r}: want the sequences of entries")
        for name in event.attributes or ():
            if not re.fullmatch("[a-z0-9]+", str(name)):
                raise EncodingError(f"the attribute {name!r} may have only a-z and 0-9 in its name")
    except EncodingError as error:
        error.id = encoded.id
        raise


def _workspace(event: Event, default: str) -> object:
    return _json.simpler(event.workspace or (event.attributes or {}).get("workspace", default))


def _time_text(time: object) -> str:
    if not isinstance(time, datetime):
        raise EncodingError(f"time has the type {type(time).__name__}: want a datetime")
    if time.utcoffset() is None:
        raise EncodingError("time has no time zone: use datetime.now(timezone.utc), or astimezone()")
    return time.isoformat()


def _text(event: Event, id: str, time: str | None, workspace: str, source: str) -> str:
    members: dict[str, Any] = {"specversion": "1.0", "type": event.kind, "id": id, "time": time, "subject": event.subject,
                               "causes": ",".join(map(str, event.causes)) or None, "data": None, "data_base64": None}
    if event.actor is not None:
        members["authid"] = _json.label(event.actor, "actor")
    if not isinstance(event.workspace, NotGiven):
        if not event.workspace or isinstance(event.workspace, AllWorkspaces):
            raise EncodingError(f"workspace is {event.workspace!r}: name one, or omit it to use the client's")
        members["workspace"] = event.workspace
    if event.attributes:
        attributes = {**event.attributes}
        if taken := members.keys() & attributes.keys():
            raise EncodingError(f"attributes has {min(taken)}, which the event's own fields set")
        members.update(attributes)
    members.setdefault("workspace", workspace)
    members.setdefault("source", source)
    if isinstance(event.data, _BYTES):
        members["data_base64"] = base64.b64encode(event.data).decode()
        members.setdefault("datacontenttype", "application/octet-stream")
    elif event.data is not None:
        members["data"] = _json.encode(event.data, "data")
    return _json.encode({name: value for name, value in members.items() if value is not None})
