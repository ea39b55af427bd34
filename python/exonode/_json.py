"""Converts between Python's values and JSON. Equal values give equal bytes, in every process."""

from __future__ import annotations

import dataclasses
import enum
import ipaddress
import json
import math
from collections.abc import Mapping, Set
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from pathlib import PurePath
from typing import Any, Callable
from uuid import UUID

from ._errors import EncodingError

MAX_DEPTH = 64  # as on a node
_AS_TEXT = (UUID, PurePath, ipaddress.IPv4Address, ipaddress.IPv6Address, ipaddress.IPv4Network, ipaddress.IPv6Network)


class Raw(str):
    """Text that is JSON already."""


def encode(value: Any, name: str = "", depth: int = 0) -> Raw:
    """Returns a value as JSON. Errors call it by its name."""
    if isinstance(value, Raw):
        return value
    if depth > MAX_DEPTH:
        raise EncodingError(f"{name[:60]}... contains itself, or has more than {MAX_DEPTH} levels")
    value = simpler(value)
    if isinstance(value, Mapping):
        members = {_key(key, name): item for key, item in value.items()}
        if len(members) < len(value):
            raise EncodingError(f"{name} has two keys that are the same as text")
        prefix = name and name + "."
        return Raw("{%s}" % ",".join(f"{_text(key, name)}:{encode(members[key], prefix + key, depth + 1)}"
                                     for key in sorted(members)))
    if isinstance(value, (list, tuple, Set)):
        items = [encode(item, f"{name}[{i}]", depth + 1) for i, item in enumerate(value)]
        if isinstance(value, Set):
            items.sort()
        return Raw("[%s]" % ",".join(items))
    return Raw(_scalar(value, name))


def simpler(value: Any) -> Any:
    """Returns the collection or scalar that an object stands for."""
    while isinstance(value, enum.Enum):
        value = value.value
    of = type(value)
    if of in (str, int, float, dict, list):
        return value
    if isinstance(value, Mapping) and (hasattr(of, "getlist") or hasattr(of, "getall")):
        return _form_fields(value)
    if dataclasses.is_dataclass(of):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(of)}
    if isinstance(value, tuple) and hasattr(of, "_fields"):
        return dict(zip(getattr(of, "_fields"), value))
    # pydantic is recognised without importing it. Its own JSON would put a Decimal in quotes.
    if hasattr(of, "model_dump"):
        return simpler(value.model_dump())
    if hasattr(of, "__fields__") and hasattr(of, "dict"):  # version 1
        return value.dict()
    if hasattr(of, "get_secret_value"):
        return "**********"
    if isinstance(value, _AS_TEXT) or hasattr(of, "unicode_string"):  # the latter is pydantic's URL
        return str(value)
    if isinstance(value, (date, time)):
        return value.isoformat()
    if isinstance(value, timedelta):
        return value.total_seconds()
    if _is_lazy_text(of):
        return str(value)
    return value


def _form_fields(form: Any) -> dict[Any, Any]:
    """Returns the fields of a form, a query or HTTP headers. A repeated one becomes a list: items() would drop values."""
    values_of = form.getlist if hasattr(type(form), "getlist") else form.getall
    fields = {name: list(values_of(name)) for name in form.keys()}
    return {name: values[0] if len(values) == 1 else values for name, values in fields.items()}


def _is_lazy_text(of: type) -> bool:
    """Recognises the results of Django's gettext_lazy, format_lazy and reverse_lazy, without importing Django."""
    return any(base.__name__ == "Promise" and base.__module__ == "django.utils.functional" for base in of.__mro__)


def _scalar(value: Any, name: str) -> str:
    if isinstance(value, str):
        return _text(value, name)
    if isinstance(value, Decimal) and value.is_finite():
        return str(value)
    if isinstance(value, int) and not isinstance(value, bool):
        return str(Decimal(value))  # int refuses more than 4,300 digits
    if value is None or isinstance(value, bool) or isinstance(value, float) and math.isfinite(value):
        return json.dumps(value)
    if isinstance(value, (float, Decimal)):
        raise EncodingError(f"{name} is {value}, which JSON has no number for")
    raise EncodingError(f"{name} has the type {type(value).__name__}, which has no form in JSON")


def _key(key: Any, name: str) -> str:
    key = simpler(key)
    if not isinstance(key, (str, int)):
        raise EncodingError(f"{name} has a key of the type {type(key).__name__}, but JSON's keys are texts")
    return key if isinstance(key, str) else json.dumps(key)


def _text(text: str, name: str) -> str:
    try:
        text.encode()
    except UnicodeEncodeError:
        raise EncodingError(f"{name} has a text with a lone surrogate, which UTF-8 can't hold") from None
    return json.dumps(text, ensure_ascii=False)


def label(value: Any, name: str) -> str:
    """Returns a value as part of an ID or subject. The text of most objects differs between processes."""
    simple = simpler(value)
    if not isinstance(simple, (str, int, Decimal)) or hasattr(value, "get_secret_value"):
        raise EncodingError(f"{name} has the type {type(value).__name__}: use a text, integer, Decimal, date or UUID")
    return str(simple)


def _integer(digits: str) -> int | Decimal:
    """int refuses more than 4,300 digits. One such payload must not end a listing."""
    return int(digits) if len(digits) < 4300 else Decimal(digits)


_DECODER = json.JSONDecoder(parse_int=_integer)


def decode(text: bytes, parse_float: Callable[[str], Any] = float) -> Any:
    try:
        if parse_float is float and text.startswith(b'{"'):  # json.loads would make a new decoder for each row of an outbox
            return _DECODER.decode(text.decode("utf-8", "surrogatepass"))
        return json.loads(text, parse_float=parse_float, parse_int=_integer)
    except RecursionError:
        raise EncodingError("a payload has more levels than Python's json module can read") from None


def parse_time(text: str) -> datetime:
    """Reads a node's time, which is in UTC with nine decimal places. A datetime keeps six."""
    return datetime.fromisoformat(text[:26]).replace(tzinfo=timezone.utc)
