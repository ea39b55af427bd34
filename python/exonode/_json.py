"""Converts between Python's values and JSON. Equal values give equal bytes, in every process."""

from __future__ import annotations

import dataclasses
import enum
import functools
import ipaddress
import json
import json.encoder
import math
from collections.abc import Iterable, Mapping, Set
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from operator import methodcaller
from pathlib import PurePath
from typing import Any, Callable, Generic, TypeVar
from uuid import UUID

from ._errors import EncodingError

T = TypeVar("T")

MAX_DEPTH = 64  # as on a node
_BUILT_IN = frozenset({str, int, float, bool, type(None), dict, list})
_ONLY_TEXT = frozenset({str})
_RECORD_KEYS = 64  # more keys than that are data, and are unlikely to recur
_MAX_TYPES = 1024  # a program may create classes without end
_quoted: Callable[[str], str] = getattr(json.encoder, "encode_basestring")  # json.dumps uses it unless ensure_ascii is set
_int_text, _float_text = int.__repr__, float.__repr__  # a subclass may print itself in another way
_AS_TEXT = (UUID, PurePath, ipaddress.IPv4Address, ipaddress.IPv6Address, ipaddress.IPv4Network, ipaddress.IPv6Network)


class Raw(str):
    """Text that is JSON already."""


class _Fault(Exception):
    """A value has no form in JSON. The enclosing collections add the way to it, so a valid value pays for no names."""

    def __init__(self, message: Callable[[str], str]) -> None:
        self.message = message  # takes the value's name
        self.path: list[str | int] = []  # keys and indexes, from the inside out


def encode(value: Any, name: str = "") -> Raw:
    """Returns a value as JSON. Errors call it by its name."""
    try:
        return Raw(_write(value, 0))
    except _Fault as fault:
        for step in reversed(fault.path):
            name = f"{name}[{step}]" if isinstance(step, int) else (name and name + ".") + step
        raise EncodingError(fault.message(name)) from None


def _refusal(problem: str) -> _Fault:
    return _Fault(lambda name: f"{name} {problem}")


def _write(value: Any, depth: int) -> str:
    if depth > MAX_DEPTH and not isinstance(value, Raw):
        raise _Fault(lambda name: f"{name[:60]}... contains itself, or has more than {MAX_DEPTH} levels")
    form = type(value)
    if form not in _BUILT_IN:
        if isinstance(value, Raw):
            return value
        value = simpler(value)
        form = type(value) if type(value) in _BUILT_IN else _FORMS.of(value)
    if form is str:
        if not value.isascii():
            _check_text(value)
        return _quoted(value)
    if form is int:
        try:
            return _int_text(value)
        except ValueError:  # int refuses more than 4,300 digits
            return str(Decimal(value))
    if form is dict or form is Mapping:
        return f"{{{','.join(_members(value, depth + 1))}}}"
    if form is bool:
        return "true" if value else "false"
    if value is None:
        return "null"
    if form is float and math.isfinite(value):
        return _float_text(value)
    if form is Decimal and value.is_finite():
        return str(value)
    if form is list or form is tuple:
        return f"[{','.join(_items(value, depth + 1))}]"
    if form is Set:
        return f"[{','.join(sorted(_items(value, depth + 1)))}]"
    raise _refusal(f"is {value}, which JSON has no number for")


def _items(items: Iterable[Any], depth: int) -> list[str]:
    written: list[str] = []
    try:
        for item in items:
            written.append(_write(item, depth))
    except _Fault as fault:
        fault.path.append(len(written))
        raise
    return written


def _members(members: Mapping[Any, Any], depth: int) -> list[str]:
    if type(members) is dict and len(members) <= _RECORD_KEYS and _ONLY_TEXT.issuperset(map(type, members)):
        layout = _remembered_layout(*members)  # equal keys of other types may have different texts
    else:
        members = _with_text_keys(members)
        layout = _layout(*members)
    written = []
    try:
        for key, start in layout:
            written.append(start + _write(members[key], depth))
    except _Fault as fault:
        fault.path.append(key)
        raise
    return written


def _layout(*keys: str) -> list[tuple[str, str]]:
    """Returns an object's keys in order, each with the JSON that precedes its value."""
    _check_text("".join(keys))
    return [(key, _quoted(key) + ":") for key in sorted(keys)]


_remembered_layout = functools.lru_cache(maxsize=512)(_layout)


def _with_text_keys(mapping: Mapping[Any, Any]) -> dict[str, Any]:
    members = {key if type(key) is str else _key(key): item for key, item in mapping.items()}
    if len(members) < len(mapping):
        raise _refusal("has two keys that are the same as text")
    return members


def _key(key: Any) -> str:
    key = simpler(key)
    if not isinstance(key, (str, int)):
        raise _refusal(f"has a key of the type {type(key).__name__}, but JSON's keys are texts")
    return key if isinstance(key, str) else json.dumps(key)


def _check_text(text: str) -> None:
    try:
        text.encode()
    except UnicodeEncodeError:
        raise _refusal("has a text with a lone surrogate, which UTF-8 can't hold") from None


class _PerType(Generic[T]):
    """Remembers a decision that depends only on a value's type."""

    def __init__(self, decide: Callable[[Any], T]) -> None:
        self.decide = decide
        self.decided: dict[tuple[type, type], T] = {}

    def of(self, value: Any) -> T:
        types = type(value), value.__class__  # isinstance looks at both. They differ for a proxy, such as Django's request.user.
        decision = self.decided.get(types)
        if decision is None:
            if len(self.decided) >= _MAX_TYPES:
                self.decided.clear()
            decision = self.decided[types] = self.decide(value)
        return decision


def _form(value: Any) -> type:
    """Returns the type as which to write a result of simpler."""
    for form in Mapping, Set, list, tuple, str, Decimal, int, float:
        if isinstance(value, form):
            return form
    raise _refusal(f"has the type {type(value).__name__}, which has no form in JSON")


def simpler(value: Any) -> Any:
    """Returns the collection or scalar that an object stands for."""
    return value if type(value) in _BUILT_IN else _SIMPLIFIERS.of(value)(value)


def _simplifier(example: Any) -> Callable[[Any], Any]:
    """Returns the function that makes values of the example's type simpler."""
    of = type(example)
    if isinstance(example, enum.Enum):
        return lambda value: simpler(value.value)
    if isinstance(example, Mapping) and (hasattr(of, "getlist") or hasattr(of, "getall")):
        return _form_fields
    if dataclasses.is_dataclass(of):
        names = [field.name for field in dataclasses.fields(of)]
        return lambda value: {name: getattr(value, name) for name in names}
    if isinstance(example, tuple) and hasattr(of, "_fields"):
        return lambda value: dict(zip(getattr(of, "_fields"), value))
    # pydantic is recognised without importing it. Its own JSON would put a Decimal in quotes.
    if hasattr(of, "model_dump"):
        return lambda value: simpler(value.model_dump())
    if hasattr(of, "__fields__") and hasattr(of, "dict"):  # version 1
        return methodcaller("dict")
    if hasattr(of, "get_secret_value"):
        return lambda value: "**********"
    if isinstance(example, _AS_TEXT) or hasattr(of, "unicode_string"):  # the latter is pydantic's URL
        return str
    if isinstance(example, (date, time)):
        return methodcaller("isoformat")
    if isinstance(example, timedelta):
        return methodcaller("total_seconds")
    if _is_lazy_text(of):
        return str
    return lambda value: value


_FORMS = _PerType(_form)
_SIMPLIFIERS = _PerType(_simplifier)


def _form_fields(form: Any) -> dict[Any, Any]:
    """Returns the fields of a form, a query or HTTP headers. A repeated one becomes a list: items() would drop values."""
    values_of = form.getlist if hasattr(type(form), "getlist") else form.getall
    fields = {name: list(values_of(name)) for name in form.keys()}
    return {name: values[0] if len(values) == 1 else values for name, values in fields.items()}


def _is_lazy_text(of: type) -> bool:
    """Recognises the results of Django's gettext_lazy, format_lazy and reverse_lazy, without importing Django."""
    return any(base.__name__ == "Promise" and base.__module__ == "django.utils.functional" for base in of.__mro__)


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
