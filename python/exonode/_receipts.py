"""Verifies receipts with scripts/verify.py, which a build of this package copies to _verifier."""

from __future__ import annotations

import builtins
import dataclasses
import functools
import io
import os
import pkgutil
import types
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any, Union

from ._errors import InvalidReceipt

Document = Union[bytes, str, "os.PathLike[str]"]


@dataclasses.dataclass(frozen=True)
class Receipt:
    """What a receipt proves. Compare it with the entry that you expect."""

    sequence: int
    hash: str
    time: datetime
    workspace: str
    source: str
    id: str
    kind: str
    subject: str | None
    principal: str
    causes: tuple[int, ...]
    payload: bytes | None
    """The payload's exact bytes, or None if the receipt has none, as after a redaction."""
    actor: str | None = None
    """Who the sender says did it."""
    names_unknown: bool = False
    """Whether the entry may have an erasable subject or actor that the receipt lacks."""
    keys_retired: datetime | None = None
    """Set if only retired keys have signed. Rely on the receipt only if you had it before those could have been stolen."""


def verify_receipt(receipt: Document, policy: Document) -> Receipt:
    """Checks offline that an entry is in the log, or raises InvalidReceipt.

    policy is the output of `exonode trust export`. Give each document as its content, or as a pathlib.Path.
    """
    verify = verifier()
    try:
        encoded, header, envelope, retired = verify.verify_receipt(_content(receipt, "receipt"),
                                                                   verify.Policy(_content(policy, "policy")), None)
    except verify.Bad as bad:
        error = InvalidReceipt(str(bad))
        error.sequence = bad.entry
        raise error from None
    return Receipt(
        hash=verify.header_hash(encoded).hex(), causes=tuple(header["causes"] or ()),
        time=_time(header["time"]), keys_retired=None if retired is None else _time(retired),
        payload=envelope.get("payload"), actor=verify.actor_of(header) or None, names_unknown=verify.names_unknown(header, envelope),
        **{name: header[name] for name in ("sequence", "workspace", "source", "id", "kind", "subject", "principal")})


def _time(nanoseconds: int) -> datetime:
    return datetime(1970, 1, 1, tzinfo=timezone.utc) + timedelta(microseconds=nanoseconds // 1000)


def _content(document: Document, what: str) -> bytes:
    if isinstance(document, os.PathLike):
        document = Path(document).read_bytes()
    try:
        text: bytes = verifier().signed_text(io.BytesIO(document.encode() if isinstance(document, str) else document))
    except (UnicodeError, verifier().Bad):
        raise InvalidReceipt(f"the {what} is not text") from None
    if text.count(b"\n") < 2:
        raise InvalidReceipt(f"the {what} has at most one line: to read a file, pass a pathlib.Path")
    return text


@functools.lru_cache(maxsize=None)
def verifier() -> Any:
    """Loads the scripts. They import each other by plain names, and print; neither may affect the program."""
    loaded: dict[str, types.ModuleType] = {}
    private = {**vars(builtins), "print": lambda *_, **__: None,
               "__import__": lambda name, *rest: loaded.get(name) or __import__(name, *rest)}
    for name in ("primitives", "signatures", "verify"):
        try:
            source = pkgutil.get_data("exonode", f"_verifier/{name}.py") or b""
        except OSError:  # the package runs from a checkout
            source = (Path(__file__).resolve().parents[2] / "scripts" / f"{name}.py").read_bytes()
        module = loaded[name] = types.ModuleType(f"exonode._verifier.{name}")
        vars(module)["__builtins__"] = private
        exec(compile(source, name + ".py", "exec", dont_inherit=True), vars(module))
    return loaded["verify"]
