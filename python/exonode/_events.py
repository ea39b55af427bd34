"""Submits events as batches of CloudEvents."""

from __future__ import annotations

import base64
import copy
import dataclasses
import uuid
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any

from . import _json
from ._ack import Ack
from ._errors import EncodingError, Error, Unavailable, from_json, refuses_credential
from ._transport import MAX_BODY, Misdirected, Node, Transport, checked

_BATCH_EVENTS, _BATCH_BYTES = 1000, MAX_BODY // 8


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
    workspace: str | None = None
    """Default: the client's."""


def encode(event: Event, workspace: str, source: str) -> str:
    if event.time is not None and event.time.utcoffset() is None:
        raise EncodingError("time has no time zone: use datetime.now(timezone.utc), or astimezone()")
    members = {"specversion": "1.0", "type": event.kind, "id": _json.label(event.id, "id"), "time": event.time,
               "subject": event.subject, "causes": ",".join(map(str, event.causes)) or None,
               "data": None, "data_base64": None}
    if event.actor is not None:
        members["authid"] = _json.label(event.actor, "actor")
    if event.workspace is not None:
        if not event.workspace:  # a node would use "default"
            raise EncodingError("workspace is empty: to use the client's, pass None")
        members["workspace"] = event.workspace
    attributes = {**({} if event.workspace else {"workspace": workspace}), "source": source, **(event.attributes or {})}
    if taken := members.keys() & attributes.keys():
        raise EncodingError(f"attributes has {min(taken)}, which the event's own fields set")
    if isinstance(event.data, (bytes, bytearray, memoryview)):
        members["data_base64"] = base64.b64encode(event.data).decode()
        attributes.setdefault("datacontenttype", "application/octet-stream")
    elif event.data is not None:
        members["data"] = _json.encode(event.data, "data")
    return _json.encode({name: value for name, value in {**members, **attributes}.items() if value is not None})


def submit(transport: Transport, events: Sequence[Event], workspace: str, source: str) -> list[Ack | Error]:
    """Returns a result for each event. If an event can't be encoded, nothing is sent."""
    texts = [encode(event, workspace, source) for event in events]
    results: dict[int, Ack | Error] = {}

    def send(node: Node, limit: float) -> None:
        todo = [i for i in batch if i not in results]
        body = checked("[%s]" % ",".join(texts[i] for i in todo))
        response, history = node.write("/v1/events", limit, "results", body, "application/cloudevents-batch+json")
        answers = response["results"]
        if len(answers) != len(todo):
            raise Misdirected(f"it answered {len(todo)} events with {len(answers)} results")
        transient = lapsed = None
        for i, said in zip(todo, answers):
            result = _result(events[i], said)
            if isinstance(result, Unavailable):
                transient = result
            elif isinstance(result, Error) and refuses_credential(result):  # the token ran out on the way to the leader
                lapsed = result
            else:
                results[i] = result
        sequences = [said["sequence"] for said in answers if "error" not in said]
        transport.histories.add(history, str(node.address), sequences)
        if transient:
            raise transient
        if lapsed:
            raise lapsed

    for batch in _batches(texts):
        try:
            transport.retry(send)
        except Error as error:
            # Without a cluster, each further batch would wait as long.
            for i in range(batch.start, len(events)) if isinstance(error, Unavailable) else batch:
                results.setdefault(i, copy.copy(error))
            if isinstance(error, Unavailable):
                break
    for i, result in results.items():
        if isinstance(result, Error):
            result.id = _json.label(events[i].id, "id")
    return [results[i] for i in range(len(events))]


def _batches(texts: Sequence[str]) -> Iterator[range]:
    start = size = 0
    for i, text in enumerate(texts):
        length = len(text.encode())
        if i > start and (i - start == _BATCH_EVENTS or size + length > _BATCH_BYTES):
            yield range(start, i)
            start, size = i, 0
        size += length
    if texts:
        yield range(start, len(texts))


def _result(event: Event, said: Mapping[str, Any]) -> Ack | Error:
    if "error" in said:
        return from_json(said["error"])
    return Ack(_json.label(event.id, "id"), said["sequence"], said["hash"], _json.parse_time(said["time"]),
               said.get("duplicate", False), said.get("verdict", {}).get("decision"))
