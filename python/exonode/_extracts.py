"""Downloads extracts. docs/FORMAT.md, section 15, has their format."""

from __future__ import annotations

import http.client
import json
import os
import tempfile
from collections.abc import Iterator, Mapping
from pathlib import Path
from urllib.parse import urlencode

from ._entries import SILENCE
from ._errors import SettingsError, Unavailable, from_json
from ._receipts import verifier
from ._settings import File
from ._transport import Node, Transport, failure, read


def download(transport: Transport, path: File, selection: Mapping[str, str], previous: File | None) -> str | None:
    """Returns the time up to which the extract is complete, if it proves that."""
    query, body = dict(selection), None
    if previous is not None:
        try:
            lines = verifier().extract_lines(Path(previous).read_bytes()) or ()
            first, *entries, end = (json.loads(line, parse_int=str) for line in lines)  # int() refuses a payload's long numbers
            query["previous_size"] = end["size"]
            filters = {name: value for name, value in first["selection"].get("filter", {}).items()
                       if name not in verifier().TIME_FILTERS}
        except (KeyError, ValueError, verifier().Bad):
            raise SettingsError(f"previous is not a complete extract: {previous}") from None
        given = {**query, "verdict": query.get("verdict", "").lower().replace("waits", "escalate")}  # as a node writes it
        if not filters.items() <= given.items():  # the recipient would get others' entries
            wanted = ", ".join(f"{name}={value!r}" for name, value in filters.items())
            raise SettingsError(f"the previous extract has other filters: pass {wanted}, or omit previous")
        if query.keys() & {"text", "where", "person", "subject", "actor"}:  # these may not find an entry whose payload is gone
            keep = [int(e["sequence"]) for e in entries if "sequence" in e and "explains" not in e]
            body = json.dumps({"keep": keep}).encode()

    def begin(node: Node, limit: float) -> tuple[bytes, Iterator[bytes]]:
        lines = _lines(node, "/v1/extract?" + urlencode(query), limit, body)
        return next(lines), lines

    with tempfile.TemporaryDirectory(dir=Path(path).parent) as folder:
        unfinished = Path(folder, "extract")
        unfinished.touch(0o600)
        with unfinished.open("wb") as file:
            complete_to, rest = transport.retry(begin)
            file.writelines(rest)
            file.flush()
            os.fsync(file.fileno())
        os.replace(unfinished, path)
    return complete_to.decode() or None


def _lines(node: Node, path: str, limit: float, body: bytes | None) -> Iterator[bytes]:
    """Yields the header Exonode-Complete-To or b"", and then the lines. It raises an error unless the last one arrives."""
    begun = False
    try:
        with node.stream(limit) as connection:
            sock = connection.sock  # the connection forgets it if the response has no length
            with node.send(connection, path, limit, body, {"Content-Type": "application/json"} if body else None) as response:
                if response.status != 200 or response.headers.get_content_type() != "application/x-ndjson":
                    raise failure(response, read(response))
                sock.settimeout(SILENCE)
                begun = True
                yield response.headers.get("Exonode-Complete-To", "").encode()
                for line in response:
                    if not line.endswith(b"\n"):
                        break
                    if line.startswith(b'{"error":'):
                        raise from_json(json.loads(line)["error"])
                    if line.strip():  # empty lines only keep the connection alive
                        yield line
                    if line.startswith(b'{"size":'):
                        return
    except (OSError, http.client.HTTPException):
        if not begun:
            raise
    raise Unavailable(f"{node.address} stopped before the end of the extract")
