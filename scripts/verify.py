#!/usr/bin/env python3
"""Verifies an export or an extract of an Exonode chain, its checkpoints and its receipts.

    verify.py EXTRACT --trust TRUST                     verify that a workspace's log is genuine, and that nothing is missing
    verify.py EXTRACT --trust TRUST --expect-...        also verify that it has what you asked for; see --help
    verify.py EXTRACT --trust TRUST --follow NEW        also update the trust file to the keys that the extract's steps prove
    verify.py --trust TRUST --forget                    forget the earlier checks of extracts, to accept a new log
    verify.py EXPORT                                    verify a whole chain (binary or JSON lines)
    verify.py EXPORT --checkpoint NOTE --trust TRUST    also verify that a signed checkpoint matches the chain
    verify.py --receipt RECEIPT --trust TRUST           verify that an entry is in a log, without the log

This program follows docs/FORMAT.md section by section. It shares no code with
Exonode. It needs Python 3.9 and two files in the same directory: signatures.py verifies the signatures of checkpoints
and events, and primitives.py contains BLAKE3, Ed25519, CBOR and a map on disk.

Exit status: 0 if everything is valid, 1 if verification failed (the message names the entry), 2 if the command line is
invalid or a file can't be read, 5 if the check of an extract is inconclusive.

A successful check of an extract remembers keys and hashes, in exonode/verified in your configuration directory.
While it runs, the program keeps about 500 bytes per entry in temporary files, and a copy of any input from a pipe.

It does not check:
  - that verdicts follow from the policy. Use `exonode verify`, since section 9 has no rules of evaluation;
  - that the required people approved an event, and that the committed event is the one they approved;
  - ML-DSA-44 signatures. They are ignored;
  - anything that depends on the state computed from earlier entries (section 9): who may submit events and register
    keys, whether policy requires a signature, whether recorded checkpoints name all voters, proofs of possession, the
    rest of a recovery, the genesis document, and the payloads of requests, denials and configurations;
  - that a sweep spares the arguments of calls that have a permit and no outcome yet;
  - that the root of a sweep follows from the sweeps before it;
  - that the catalog contains an event's kind, and that the payload matches its schema;
  - that the policy file belongs to this cluster. You must trust the file;
  - that subjects and actors are erasable if and only if the policy says so;
  - the readable view in an export's JSON lines, except for its subject and actor;
  - in an extract: that its sweeps were allowed, and the signatures of events;
  - without a checkpoint: that the end of the chain was not removed, and that the whole chain is not a forgery.
"""

from __future__ import annotations

import argparse
import base64
import calendar
import codecs
import collections
import contextlib
import datetime
import hashlib
import io
import itertools
import json
import os
import re
import sys
import tempfile
import time
import zlib
from collections.abc import Collection, Iterator
from typing import IO, Any, BinaryIO, Callable, NamedTuple, Optional

from primitives import (AsWritten, Bad, Stored, T, Table, base64_bytes, blob, cbor, derive_key, derive_keys, encoded, is_map,
                        json_object, need, no_constant, several, some, text, uint, utf8)
from signatures import CLUSTER, Clients, Fields, Note, Policy, SignedByRetired, Step, Voters, event_digest, event_of


# --- Sections 2 and 3: headers and envelopes. The tables have three items per key: the field's name, A if it is
# always present or O if it is optional, and a function that reports whether a value is allowed.

A, O = True, False


EXTENSION_NAME, EXTENSION_NUMBER, EXTENSION_TEXT = text(1, 20, "[a-z0-9]*"), uint(-2**31, 2**31 - 1), text(0, 4096)


def extensions(v: Any) -> bool:
    def value(x: Any) -> bool:
        return type(x) is bool or EXTENSION_NUMBER(x) or EXTENSION_TEXT(x)
    return (type(v) is dict and 1 <= len(v) <= 64 and all(EXTENSION_NAME(key) and value(v[key]) for key in v)
            and sum(len(x.encode()) for item in v.items() for x in item if type(x) is str) <= 16384)


EFFECT = several(uint(0, 10000), None, 5, 5)
DOTTED_NAME = text(1, 128, r"[a-z0-9][a-z0-9_-]*(\.[a-z0-9][a-z0-9_-]*)*")
REFERENCE = {
    0: ("hash", A, blob(32, 32)), 1: ("size", A, uint()),
    2: ("content type", O, text(3, 256, "[\x20-.0-\x7e]+/[\x20-\x7e]+")), 3: ("data schema", O, text(1, 1024)),
}
RULE = {
    0: ("id", A, text(1, 128)), 1: ("severity", A, text(1, 8, "advisory|warning|blocking|critical|shadow")),
    2: ("failed", O, lambda v: v is True),
}
COUNT = {0: ("name", A, text(1, 128)), 1: ("value", A, uint())}
VERDICT = {
    0: ("gate", A, DOTTED_NAME), 1: ("decision", A, uint(1, 5)), 2: ("revision", A, uint()),
    3: ("policy hash", A, blob(32, 32)), 4: ("declared", O, EFFECT), 5: ("effective", A, EFFECT),
    6: ("rules", O, several(lambda v: is_map("rule", v, RULE), None)),
    7: ("counts", O, several(lambda v: is_map("count", v, COUNT), lambda v: v[0].encode())),
    8: ("profile", O, text(1, 128)), 9: ("request", O, uint()), 10: ("permit", O, uint()),
    11: ("reasons", O, several(text(1, 128), lambda v: v.encode())), 12: ("emergency", O, uint()),
}
HEADER = {
    0: ("version", A, uint(1, 1)), 1: ("chain id", A, blob(16, 16)), 2: ("epoch", A, uint()),
    3: ("sequence", A, uint()), 4: ("previous", A, blob(32, 32)), 5: ("time", A, uint(1, 2**63 - 1)),
    6: ("workspace", A, text(1, 64, "[a-z0-9][a-z0-9._-]*")), 7: ("source", A, text(1, 512)),
    8: ("id", A, text(1, 256)), 9: ("kind", A, DOTTED_NAME), 10: ("schema version", O, uint()),
    11: ("subject", O, text(1, 1024)), 12: ("principal", A, text(1, 256)), 13: ("credential", O, text(1, 32)),
    14: ("on behalf of", O, text(1, 256)),
    15: ("envelope", A, lambda v: is_map("envelope reference", v, REFERENCE)),
    16: ("verdict", O, lambda v: is_map("verdict", v, VERDICT)), 17: ("causes", O, several(uint())),
    18: ("priority", O, uint(1, 1)), 19: ("client time", O, uint(0, 2**63 - 1)),
    20: ("traceparent", O, text(55, 55, "(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}")),
    21: ("extensions", O, extensions), 22: ("client key id", O, text(1, 128)),
    23: ("sealing node", O, text(1, 128)), 24: ("attestation", O, blob(1, 4096)), 25: ("raft index", O, uint()),
}
NAMES = {"authid", "subject"}  # the extensions that are names
ENVELOPE = {
    0: ("payload", A, blob()), 1: ("salt", A, blob(32, 32)), 2: ("client signature", O, blob(64, 64)),
    3: ("subject", O, text(1, 1024)), 4: ("extensions", O, lambda v: extensions(v) and v.keys() <= NAMES),
}


def fields(what: str, data: bytes, table: Table) -> Fields:
    """Returns the fields of an encoded map by name. Absent fields are None."""
    value = cbor(data)
    is_map(what, value, table)
    return {name: value.get(key) for key, (name, _, _) in table.items()}


def decode_header(data: bytes) -> Fields:
    need(len(data) <= 60000, "header: it has %d bytes; the limit is 60,000", len(data))
    header = fields("header", data, HEADER)
    need(header["time"] <= 2**62 + header["sequence"], "header: the time is too late for its sequence")
    return header


def decode_envelope(data: bytes) -> Fields:
    return fields("envelope", data, ENVELOPE)


def has_names(part: Fields) -> bool:
    """Reports whether a header or an envelope has a subject or an actor."""
    return part.get("subject") is not None or not NAMES.isdisjoint(part.get("extensions") or ())


def keeps_names(header: Fields) -> bool:
    return bool(header["workspace"] == "system" or header["kind"] == "governance.call")


def with_names(header: Fields, envelope: Fields, beside: Optional[Fields]) -> Fields:
    """Returns a header, joined with the erasable names of its checked envelopes."""
    need(not (keeps_names(header) and has_names(envelope)), "its envelope has names, but such an entry keeps them in its header")
    named = beside or envelope
    if not has_names(named):
        return header
    need(not has_names(header), "both its header and an envelope have names")
    joined = {**(header["extensions"] or {}), **(named["extensions"] or {})}
    return {**header, "subject": named["subject"], "extensions": joined or None}


# --- Section 4: hashes.

HEADER_CONTEXT = "exonode 2026 v1 chain entry header"
ENVELOPE_CONTEXT = "exonode 2026 v1 chain entry envelope"
BATCH_ENTRIES, BATCH_BYTES = 4096, 4 << 20


def header_hash(header: bytes) -> bytes:
    return derive_key(HEADER_CONTEXT, header)


def envelope_hash(envelope: bytes) -> bytes:
    return derive_key(ENVELOPE_CONTEXT, envelope)


class Hashes(NamedTuple):
    """The hashes of an entry. An absent envelope counts as an empty one."""
    header: bytes
    envelope: bytes


def with_hashes(entries: Iterator[tuple[T, bytes, bytes, int]]) -> Iterator[tuple[T, Hashes]]:
    """Takes entries, each with its header, its envelope and its size in memory. It reads ahead, to hash many at once."""
    while True:
        batch, headers, envelopes, size = [], [], [], 0
        for item, header, envelope, item_size in entries:
            batch.append(item)
            headers.append(header)
            envelopes.append(envelope)
            size += item_size
            if len(batch) == BATCH_ENTRIES or size >= BATCH_BYTES:
                break
        if not batch:
            return
        yield from zip(batch, map(Hashes, derive_keys(HEADER_CONTEXT, headers), derive_keys(ENVELOPE_CONTEXT, envelopes)))


# --- Sections 5 and 6: the tree of RFC 6962, and its proofs.

def leaf_hash(header: bytes) -> bytes:
    return hashlib.sha256(b"\0" + header).digest()


def node_hash(left: bytes, right: bytes) -> bytes:
    return hashlib.sha256(b"\1" + left + right).digest()


Subtrees = list[tuple[int, bytes]]  # a tree as its largest full subtrees, each with its number of leaves and its root


def append_subtree(subtrees: Subtrees, leaves: int, root: bytes) -> None:
    while subtrees and subtrees[-1][0] == leaves:
        leaves, root = 2 * leaves, node_hash(subtrees.pop()[1], root)
    subtrees.append((leaves, root))


def root_of_subtrees(subtrees: Subtrees) -> bytes:
    roots = [root for _, root in subtrees] or [hashlib.sha256().digest()]
    while len(roots) > 1:
        roots[-2:] = [node_hash(*roots[-2:])]
    return roots[0]


def root_of_proof(leaf: bytes, index: int, size: int, proof: list[bytes]) -> bytes:
    """Returns the root that an inclusion proof leads to. The last hash is the root's other child."""
    need(index < size, "entry %d is not in a tree of size %d", index, size)
    need((size > 1) == (len(proof) > 0), "the proof has the wrong number of hashes")
    if size == 1:
        return leaf
    left = 1 << (size - 1).bit_length() - 1  # the largest power of two below the size
    if index < left:
        return node_hash(root_of_proof(leaf, index, left, proof[:-1]), proof[-1])
    return node_hash(proof[-1], root_of_proof(leaf, index - left, size - left, proof[:-1]))


def roots_of_proof(old: int, size: int, known: Optional[bytes], proof: list[bytes]) -> tuple[bytes, bytes]:
    """Returns the roots of both trees in a consistency proof. known is the old root, while it may be a whole subtree."""
    if old == size:
        need(len(proof) == (known is None), "the consistency proof has the wrong number of hashes")
        return (known or proof[0],) * 2
    need(proof, "the consistency proof has the wrong number of hashes")
    left = 1 << (size - 1).bit_length() - 1
    if old <= left:
        before, after = roots_of_proof(old, left, known, proof[:-1])
        return before, node_hash(after, proof[-1])
    before, after = roots_of_proof(old - left, size - left, None, proof[:-1])
    return node_hash(proof[-1], before), node_hash(proof[-1], after)


# --- Section 7: exports. They are read record by record.

class Record(NamedTuple):
    sequence: int
    header: bytes
    envelope: Optional[bytes]
    beside: Optional[bytes]
    shown: Optional[str] = None  # the names in its readable view

    def size(self) -> int:
        return len(self.header) + len(self.envelope or b"") + len(self.beside or b"") + len(self.shown or "")


class Export(NamedTuple):
    chain: bytes
    start: int
    size: int
    read_record: Callable[[int], Record]  # reads the next one, which should have this sequence
    read_trailer: Callable[[], bytes]  # returns it in its encoded form
    write_trailer: Callable[..., bytes]  # encodes the expected trailer


MAGIC = b"exonode-export/1\n"
INFO = {0: ("chain id", A, blob(16, 16)), 1: ("from", A, uint()), 2: ("to", A, uint()),
        3: ("start", O, lambda v: type(v) is dict)}
RECORD = {0: ("sequence", A, uint()), 1: ("header", A, blob()), 2: ("envelope", O, blob(1)), 3: ("beside", O, blob(1))}


def read_export(file: BinaryIO) -> Export:
    first = file.readline()
    need(not first.startswith(b"c2sp.org/tlog-proof"), "this is a receipt: use --receipt FILE with --trust FILE")
    return read_frames(file) if first == MAGIC else read_lines(first, file)


def read_frames(file: BinaryIO) -> Export:
    def frame() -> bytes:
        prefix = file.read(4)
        size = int.from_bytes(prefix, "big")
        data = file.read(size) if size <= 67108864 else b""
        need(len(prefix) == 4 and len(data) == size, "a frame is truncated")
        return data

    def record(_: int) -> Record:
        return Record(*fields("record", frame(), RECORD).values())

    def trailer() -> bytes:
        data = frame()
        rest = sum(map(len, chunks(file)))
        need(rest == 0, "there are %d bytes after the trailer", rest)
        return data

    chain, start, size, edge = fields("info", frame(), INFO).values()
    need((start > 0) == (edge is not None), "it has a starting point if and only if it begins after entry 0")
    return Export(chain, start, size, record, trailer, lambda *values: encoded(dict(enumerate(values))))


NUMBER, BASE64 = "(0|[1-9][0-9]{0,19})", "([A-Za-z0-9+/]*=*)"
INFO_LINE = (r'\{"format":"exonode-export/1","chain":"([0-9a-f]{32})","from":%s,"to":%s(,"start":\{.*\})?\}'
             % (NUMBER, NUMBER))
ENTRY_LINE = (r'\{"sequence":%s,"header":"%s"(?:,"envelope":"%s")?(?:,"beside":"%s")?(?:,"entry":(\{.*\}))?\}'
              % (NUMBER, BASE64, BASE64, BASE64))


def read_lines(first: bytes, file: BinaryIO) -> Export:
    def members(pattern: str, line: bytes) -> tuple[Any, ...]:
        match = re.fullmatch(pattern, utf8(line.removesuffix(b"\n"), "the line"))
        return some(match, "a line is missing or not in the canonical form").groups()

    def record(sequence: int) -> Record:
        number, header, envelope, beside, view = members(ENTRY_LINE, file.readline())
        need(int(number) == sequence, "entry %s is in its place", number)
        shown = shown_names(view) if view else None
        header, envelope, beside = (None if part is None else base64_bytes(part) for part in (header, envelope, beside))
        return Record(sequence, header, envelope, beside, shown)

    def trailer() -> bytes:
        line = file.readline()
        need(line.endswith(b"\n") and not file.read(1), "the last line has no newline, or data follows it")
        return line[:-1]

    chain, start, size, edge = members(INFO_LINE, first)
    need((start != "0") == (edge is not None), "it has a starting point if and only if it begins after entry 0")
    return Export(bytes.fromhex(chain), int(start), int(size), record, trailer, trailer_line)


def records_of(export: Export) -> Iterator[Record]:
    for sequence in range(export.start, export.size):
        with entry(sequence):
            record = export.read_record(sequence)
        yield record


def shown_names(view: str) -> str:
    """Returns the names in an export's view, as names_text does. It also checks that nothing follows the view."""
    said = json_object(view)
    need("actor" not in said, "its readable view has the member actor, which an export never has")
    try:
        return names_text(said.get("subject"), said.get("extra", {}).get("extensions", {}))
    except AttributeError:
        raise Bad("its readable view has extensions that are no object")


def names_text(subject: Any, attributes: Fields) -> str:
    return repr([subject, {name: str(attributes[name]) for name in sorted(NAMES & attributes.keys())}])


def timestamp(nanoseconds: int) -> str:
    return "%s.%09dZ" % (time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(nanoseconds // 10**9)), nanoseconds % 10**9)


def trailer_line(size: int, last: bytes, nanoseconds: int, root: bytes) -> bytes:
    moment = ',"time":"%s"' % timestamp(nanoseconds) if size else ""
    return b'{"size":%d,"hash":"%s"%s,"root":"%s"}' % (size, last.hex().encode(), moment.encode(), root.hex().encode())


# --- Section 9: expiry.

class Absent(NamedTuple):
    """An envelope that is absent. The first of its names is the event's workspace, source and kind."""
    time: int
    emergency: Optional[int]
    names: list[tuple[Any, ...]]


def absent(header: Fields, kind: Optional[str], envelope: Fields) -> Absent:
    names: list[tuple[Any, ...]] = [(header["workspace"], header["source"], header["kind"])]
    if kind == "governance.escalate":
        event = event_of(header, kind, envelope)
        names.insert(0, tuple(event.get(name, "") for name in ("workspace", "source", "kind")))
    elif header["kind"] == "governance.call":
        names.insert(0, (header["workspace"], header["source"], (header["subject"] or "").partition(" ")[0]))
    return Absent(header["time"], (header["verdict"] or {}).get(12), names)


def includes(wide: str, narrow: str) -> bool:
    return wide == narrow or wide.endswith("*") and narrow.startswith(wide[:-1])


def selects(what: str, workspace: str, kinds: str) -> bool:
    own_workspace, _, own_kinds = what.rpartition("/")
    return own_workspace in ("", workspace) and includes(own_kinds, kinds)


def covers(sweep: Fields, sequence: int, gone: Absent) -> bool:
    workspace, _, kind = gone.names[0]
    rules = {rule["what"]: rule["before"] for rule in sweep["rules"] if selects(rule["what"], workspace, kind)}
    narrowest = [before for what, before in rules.items()
                 if not any(other != what and selects(what, *other.rpartition("/")[::2]) for other in rules)]
    held = any(hold["from"] <= gone.time and (hold["to"] == 0 or gone.time < hold["to"])
               and hold["workspace"] in ("", w) and hold["source"] in ("", s) and includes(hold["kind"] or "*", k)
               for hold in sweep["holds"] for w, s, k in gone.names)
    return (workspace != "system" and sequence < sweep["size"] and gone.time < min(narrowest, default=0)
            and not held and sequence not in sweep["open"] and gone.emergency not in sweep["open"])


def listed_entries(text: str) -> list[int]:
    """Returns the sequences in a hold's list, such as 40, 41 and 42 for "40,1*2"."""
    entries: list[int] = []
    last = 0
    for item in text.split(",") if text else ():
        step, _, times = item.partition("*")
        count = int(times or 1)
        need(len(entries) + count <= 50_000, "its hold lists too many entries")
        for _step in range(count):
            last += int(step)
            entries.append(last)
    return entries


class Retention:
    """The part of the state that says which sweeps are allowed."""

    ENDS = {"governance.reject": "request_seq", "governance.withdraw": "request_seq", "governance.expire": "request_seq",
            "governance.veto": "target", "chain.redact": "target_seq"}

    def __init__(self) -> None:
        self.periods: dict[str, Optional[int]] = {}  # in nanoseconds; None is for ever
        self.holds: dict[str, Fields] = {}
        self.listed: dict[str, set[int]] = {}  # the entries that each hold lists
        self.requests: dict[int, list[int]] = {}  # the entries that each pending request needs
        self.reviews: dict[str, int] = {}
        self.clock, self.mark, self.marked, self.paced, self.jump = 0, 0, 0, 0, 0
        self.sweeps: list[Fields] = []

    def learn(self, header: Fields, kind: Optional[str], envelope: Fields) -> None:
        sequence, now = header["sequence"], header["time"]
        self.requests.pop((header["verdict"] or {}).get(9, 0), None)
        if kind is None or not kind.startswith(("chain.", "governance.")):
            return
        try:
            self.act(header, kind, envelope, json_object(envelope["payload"]))
        except (AttributeError, KeyError, TypeError, ValueError) as err:
            raise Bad("its payload lacks a member, or has one of the wrong type: %r" % err)
        if not any(self.periods.values()):
            self.paced = 0
        elif self.paced == 0 or kind in ("chain.checkpoint", "chain.recover"):
            if self.paced and (kind == "chain.recover" or now - self.paced > 7 * 86400 * 10**9):
                self.jump = sequence
            self.paced = now

    def act(self, header: Fields, kind: str, envelope: Fields, said: Fields) -> None:
        sequence, now = header["sequence"], header["time"]
        if kind in ("governance.genesis", "governance.amend", "governance.supersede"):
            self.periods = {item["what"]: None if item["for"] == "forever" else int(item["for"][:-1]) * 10**9
                            for item in said.get("policy", {}).get("retain", ())}
        elif kind == "chain.hold":
            self.holds[said["hold_id"]] = {**{name: said.get(name, "") for name in ("hold_id", "workspace", "source", "kind")},
                                           **{name: int(said.get(name, 0)) for name in ("from", "to")}}
            self.listed.setdefault(said["hold_id"], set()).update(listed_entries(said.get("entries", "")))
        elif kind == "chain.release":
            self.listed.pop(said["hold_id"], None)
            self.holds.pop(said["hold_id"], None)
        elif kind == "governance.escalate":
            call = said.get("workspace") == "system" and said.get("kind") in ("governance.permit", "governance.warn")
            causes = header["causes"] or []
            self.requests[sequence] = [sequence] + (causes if call and len(causes) == 1 else [])
        elif kind in self.ENDS:
            self.requests.pop(int(said.get(self.ENDS[kind], 0)), None)
        elif kind == "chain.emergency":
            self.reviews[said["review_id"]] = sequence
        elif kind == "governance.review.close":
            self.reviews.pop(said["review_id"], None)
        elif kind == "chain.checkpoint":
            if self.mark < int(said["tree_size"]):
                self.clock = max(self.clock, self.marked)
            self.mark, self.marked = sequence, now
        elif kind == "chain.recover" and "ahead_by" in said:
            self.clock, self.marked = (t - int(said["ahead_by"]) if t > now else t for t in (self.clock, self.marked))
        elif kind == "chain.expire.resume":
            need(self.jump == int(said["jump_seq"]) > 0, "it resumes expiry after a jump that did not pause it")
            self.jump = 0
        elif kind == "chain.expire":
            self.sweep(int(said["size"]), int(said["clock"]), sorted({int(n) for n in said["open"]}), envelope["payload"])

    def sweep(self, size: int, clock: int, spared: list[int], payload: bytes) -> None:
        need(any(self.periods.values()), "it is a sweep, but the policy lets nothing expire")
        need(not self.jump, "it is a sweep, but expiry was paused at entry %d", self.jump)
        need(0 < clock <= self.clock and 0 <= size <= self.mark, "its sweep is ahead of the final checkpoints")
        needed = {n for entries in (*self.requests.values(), self.reviews.values()) for n in entries if n < size}
        need(needed <= set(spared), "its sweep doesn't spare an entry that an open request or review needs")
        held = {n for entries in self.listed.values() for n in entries if n < size}
        need(held <= set(spared), "its sweep doesn't spare an entry that a legal hold lists")
        sweep = {
            "size": size, "clock": clock,
            "rules": [{"what": what, "before": max(clock - period, 0) if period else 0} for what, period in self.periods.items()],
            "holds": [self.holds[name] for name in sorted(self.holds, key=lambda name: name.encode("utf-8", "replace"))],
            "open": [n for n in spared if 0 <= n < size],
        }
        need(payload == canonical(sweep).encode("utf-8", "replace"), "its sweep doesn't match the policy and the legal holds")
        self.sweeps.append(sweep)


def canonical(value: Any) -> str:
    """Returns JSON without white space, and with only the necessary escapes."""
    if type(value) is dict:
        return "{%s}" % ",".join("%s:%s" % (canonical(name), canonical(member)) for name, member in value.items())
    if type(value) is list:
        return "[%s]" % ",".join(map(canonical, value))
    if type(value) is str:
        return '"%s"' % "".join("\\" + c if c in '"\\' else "\\u%04x" % ord(c) if c < " " else c for c in value)
    return str(value)


# --- Section 9: tallies.

class Tally(NamedTuple):
    """The subject of a chain.tally."""
    size: int
    time: int
    series: int
    root: bytes


def read_tally(header: Fields) -> Tally:
    match = some(re.fullmatch("(0|[1-9][0-9]*) " * 3 + "([0-9a-f]{64})", header["subject"] or ""), "its tally is malformed")
    tally = Tally(int(match[1]), int(match[2]), int(match[3]), bytes.fromhex(match[4]))
    need(header["source"] == "exonode:cluster" and tally.size < header["sequence"] and tally.time < header["time"]
         and tally.series < 2**63, "it is not a valid tally")
    return tally


def tally_hash(tag: int, *parts: bytes) -> bytes:
    return hashlib.sha256(bytes([tag]) + b"".join(parts)).digest()


def tally_leaf(salt: bytes, count: int, workspace: str) -> bytes:
    return tally_hash(4, salt, count.to_bytes(8, "big"), workspace.encode())


def climb(leaf: bytes, path: list[bytes]) -> bytes:
    for sibling in path:
        leaf = tally_hash(5, *sorted([leaf, sibling]))
    return leaf


def tally_root(begin: bytes, subject: str, counts: dict[str, int]) -> bytes:
    key = tally_hash(2, begin)
    names = {*counts, *subject.split(" ")} - {""}
    hashed = sorted(tally_leaf(tally_hash(3, key, name.encode()), counts.get(name, 0), name) for name in names)
    level = 0
    while len(hashed) > 1:
        if len(hashed) % 2:
            hashed.append(tally_hash(6, key, bytes([level])))
        hashed = [tally_hash(5, *sorted(pair)) for pair in zip(hashed[::2], hashed[1::2])]
        level += 1
    return hashed[0]


class Tallies:
    """Recomputes a chain's tallies."""

    def __init__(self) -> None:
        self.counts: dict[str, int] = {}
        self.open: Optional[Tally] = None
        self.series = 0
        self.time = 0  # of the newest begin

    def learn(self, header: Fields, kind: Optional[str], encoded: bytes) -> None:
        if kind == "chain.tally.begin":
            self.series = self.series or header["sequence"]
            self.time = header["time"]
            self.open = Tally(header["sequence"], self.time, self.series, tally_root(encoded, header["subject"] or "", self.counts))
        elif kind == "chain.tally":
            tally = read_tally(header)
            need(tally == self.open and header["id"] == "tally-%d" % tally.size, "the tally is false: it contradicts the entries before it")
            self.open = None
        elif kind == "chain.recover":
            self.open = None
            if header["time"] <= self.time:
                self.series = 0
        self.counts[header["workspace"]] = self.counts.get(header["workspace"], 0) + 1


# --- Section 8: verification of a chain, step by step by its numbers.

RULES = 7  # the newest rules version that this script knows

# The kinds that have a reserved source (section 4). A judge can also suspend a principal.
SEALED = {
    "exonode:genesis": ("chain.genesis", "governance.genesis"),
    "exonode:cluster": ("cluster.config", "chain.recover", "chain.tally"),
    "exonode:governance": ("governance.deny", "governance.escalate"),
}


class entry:
    """Attributes errors inside a `with` block to this entry, unless they name another one."""

    def __init__(self, sequence: Optional[int]) -> None:
        self.sequence = sequence

    def __enter__(self) -> None:
        pass

    def __exit__(self, _type: object, error: Optional[BaseException], _traceback: object) -> None:
        if isinstance(error, Bad) and error.entry is None:
            error.entry = self.sequence


class Verified(NamedTuple):
    """What later steps need of an entry."""
    header: bytes
    redactable: bool
    subtree: bytes  # the root of the largest full subtree that ends with it


class Chain:
    """The state of the verified part of the chain."""

    def __init__(self, chain_id: bytes) -> None:
        self.id = chain_id
        self.size, self.head, self.time = 0, bytes(32), 0
        self.epoch: Optional[int] = None
        self.subtrees: Subtrees = []
        self.entries: Stored[int, Verified] = Stored()
        self.missing: Stored[int, Absent] = Stored()
        self.retention, self.redacted, self.expired = Retention(), 0, 0
        self.losses: list[tuple[int, int, int]] = []  # first and last entry, and the entry that records the loss
        self.lost = 0
        self.used: Stored[bytes, int] = Stored()  # the entry with an event's workspace, source and id, by their hash
        self.clients, self.signatures = Clients(), 0
        self.voters, self.checkpoints = Voters(), 0
        self.tallies = Tallies()

    def root_at(self, size: int) -> bytes:
        """Returns the root of the tree over the first entries. Each bit of the size stands for one full subtree."""
        subtrees: Subtrees = []
        while size:
            leaves = size & -size  # the lowest bit
            subtrees.insert(0, (leaves, self.entries[size - 1].subtree))
            size -= leaves
        return root_of_subtrees(subtrees)


class BrokenLink(Bad):
    """An entry's link is not the hash of the previous entry. Either of the two may have been changed."""

    def __init__(self, digest: bytes) -> None:
        super().__init__("its link does not match the hash of the previous entry")
        self.digest = digest  # of the later one


def verify_chain(export: Export) -> Chain:
    """Reads and verifies an export. It reports a fault in the file's form first, even if an earlier entry is invalid."""
    chain = Chain(export.chain)
    records = records_of(export)
    hashed = with_hashes((r, r.header, r.envelope or b"", r.size()) for r in records)
    invalid: Optional[Bad] = None
    following: Optional[Record] = None
    if export.start == 0:
        for record, digests in hashed:
            try:
                with entry(chain.size):
                    verify_entry(chain, record, digests)
            except Bad as bad:
                invalid = bad
                following, _ = next(hashed, (None, None))
                break
    for _record in records:
        pass
    trailer = export.read_trailer()
    need(export.start == 0, "the export begins with entry %d; use an export that begins with entry 0", export.start)
    if isinstance(invalid, BrokenLink) and confirms(following, trailer, invalid.digest):  # 3
        raise Bad("its hash does not match the link of the next entry", chain.size - 1)
    if invalid:
        raise invalid
    for sequence, gone in chain.missing.items():  # 16
        if not any(covers(sweep, sequence, gone) for sweep in reversed(chain.retention.sweeps)):
            raise Bad("its envelope is missing, but no redaction names it, and no sweep covers it", sequence)
    chain.expired += len(chain.missing)
    with entry(chain.size - 1 if chain.size else None):
        need(trailer == export.write_trailer(chain.size, chain.head, chain.time, chain.root_at(chain.size)),  # 17
             "the size, hash, time or root in the trailer does not match the chain")
    return chain


def verify_entry(chain: Chain, record: Record, digests: Hashes) -> None:
    sequence = chain.size
    need(record.sequence == sequence, "its record has sequence %d", record.sequence)  # 1
    header = decode_header(record.header)  # 2
    if header["previous"] != chain.head:  # 3
        need(sequence > 0, "entry 0 links to a previous entry")
        raise BrokenLink(digests.header)
    need(header["chain id"] == chain.id, "it belongs to another chain")  # 4
    need(header["sequence"] == sequence, "its header has sequence %d", header["sequence"])
    need(all(cause < sequence for cause in header["causes"] or ()), "it names a cause that is not an earlier entry")
    system = header["workspace"] == "system"
    kind = header["kind"] if system else None  # only kinds in workspace system matter here
    if system:  # section 4, derived salts
        own = [source for source, kinds in SEALED.items() if header["kind"] in kinds]
        need(header["source"] in own or not own and header["source"] not in SEALED or kind == "auth.suspend",
             "%s must not have source %s", kind, header["source"])
    need((kind == "chain.genesis") == (sequence == 0), "entry 0 must be the genesis, and no other entry")  # 5
    if kind == "chain.recover":  # 6
        need(header["epoch"] > (chain.epoch or 0), "a recovery must begin a later epoch")
    else:
        need(chain.epoch in (None, header["epoch"]), "its epoch is %d, but that of the previous entry is %s",
             header["epoch"], chain.epoch)
    need(header["time"] > chain.time or kind == "chain.recover", "its time is not after the previous entry's")  # 7
    envelope: Fields = {}  # entries in workspace system always have it
    beside: Optional[Fields] = None
    if record.envelope is not None:  # 8
        envelope = checked_envelope(header, record.envelope, digests.envelope)
    else:  # 9
        need(not system, "its envelope is missing, but entries in workspace system can't be redacted")
        chain.missing[sequence] = absent(header, kind, envelope)
    if record.beside is not None:  # 10
        beside = checked_beside(kind, envelope, record.beside)
    header = with_names(header, envelope, beside)
    if record.shown is not None:
        need(record.shown == names_text(header["subject"], header["extensions"] or {}),
             "its readable view has another subject or actor than its bytes")
    if beside:
        need(json_object(envelope["payload"]).get("digest")  # section 9, requests
             == event_digest(header, header["epoch"], event_of(header, kind, envelope), beside).hex(),
             "the event in its second envelope does not match the digest that approvers sign")
    elif kind == "governance.escalate":
        chain.missing[sequence] = absent(header, kind, envelope)
    use_ids(chain, header, kind, envelope)
    if kind == "chain.redact":  # 11
        target = redaction_target(sequence, envelope)
        need(chain.entries[target].redactable, "it redacts entry %d, but entries in workspace system can't be redacted", target)
        chain.redacted += chain.missing.pop(target) is not None
    if kind == "chain.loss":  # 11, and section 9, losses
        record_loss(chain, sequence, envelope)
    if kind == "chain.recover":  # 12
        recovery = [str(header["epoch"]), str(sequence - 1), '"%s"' % chain.head.hex()]
        need(written(envelope, "epoch", "last_seq", "head_hash") == recovery, "its payload does not match the chain")
    if kind in ("chain.genesis", "cluster.rules"):  # section 9, rules versions
        [rules] = written(envelope, "rules" if kind == "chain.genesis" else "version")
        need(not str(rules).isdecimal() or int(rules) <= RULES,
             "this script is too old: it supports rules up to version %d, but version %s is in force; upgrade it", RULES, rules)
    if kind == "chain.checkpoint":  # 13
        verify_recorded(chain, header, envelope)
    if kind in ("chain.genesis", "chain.recover", "chain.rotate"):
        chain.voters.learn(kind, json_object(envelope["payload"]))
    if header["client key id"] is not None:  # 14
        chain.signatures += chain.clients.signed(header, kind, envelope, beside)
    if kind in ("chain.genesis", "chain.recover", "auth.key.register", "auth.key.revoke"):
        chain.clients.learn(kind, envelope)
    chain.retention.learn(header, kind, envelope)  # section 9, expiry
    chain.tallies.learn(header, kind, record.header)  # section 9, tallies
    append_subtree(chain.subtrees, 1, leaf_hash(record.header))  # 15
    chain.entries[sequence] = Verified(record.header, not system or kind == "governance.escalate", chain.subtrees[-1][1])
    chain.size += 1
    chain.head, chain.time, chain.epoch = digests.header, header["time"], header["epoch"]


def redaction_target(sequence: int, envelope: Fields) -> int:
    [target] = written(envelope, "target_seq")
    need(re.fullmatch("[0-9]{1,20}", str(target)), "it does not name the entry that it redacts")
    need(int(target) < sequence, "it redacts entry %s, which is not an earlier entry", target)
    return int(target)


def lost_ranges(sequence: int, envelope: Fields) -> list[range]:
    [listed] = written(envelope, "ranges")
    try:
        ranges = [(int(r["first"]), int(r["last"]), "true" if r["headers"] else "false") for r in listed]
    except (KeyError, TypeError, ValueError):
        ranges = []
    start = '{"ranges":[%s]' % ",".join('{"first":%d,"last":%d,"headers":%s}' % r for r in ranges)
    need(0 < len(ranges) <= 256 and envelope["payload"].startswith(start.encode()), "its ranges are not in canonical form")
    end = 0
    for first, last, _ in ranges:
        need(end <= first <= last < sequence, "its ranges overlap, are out of order, or include a later entry")
        end = last + 1
    return [range(first, last + 1) for first, last, _ in ranges]


def record_loss(chain: Chain, sequence: int, envelope: Fields) -> None:
    """Explains the absent envelopes in the ranges of a chain.loss, unless they have expired before."""
    for lost in lost_ranges(sequence, envelope):
        chain.losses.append((lost[0], lost[-1], sequence))
        for n in lost:
            if gone := chain.missing.pop(n):
                expired = any(covers(sweep, n, gone) for sweep in chain.retention.sweeps)
                chain.expired, chain.lost = chain.expired + expired, chain.lost + (not expired)


def use_ids(chain: Chain, header: Fields, kind: Optional[str], envelope: Fields) -> None:
    """Checks that event identities are unique. An approved event has the same identity as its request."""
    def use(about: Fields, granted: bool) -> None:
        identity = about.get("workspace"), about.get("source"), about.get("id"), granted
        key = hashlib.sha256(ascii(identity).encode()).digest()
        first = chain.used.get(key)
        need(first in (None, header["sequence"]), "its event has the same workspace, source and id as entry %s", first)
        chain.used[key] = header["sequence"]
    granted = (header["verdict"] or {}).get(9) is not None
    if kind in ("governance.escalate", "governance.deny"):
        use(event_of(header, kind, envelope), granted)
        granted = False
    use(header, granted)


def verify_recorded(chain: Chain, header: Fields, envelope: Fields) -> None:
    """Verifies that a recorded checkpoint is final and matches the chain."""
    said = json_object(envelope["payload"])
    note = Note(str(said.get("note")).encode("utf-8", "surrogatepass"))
    need(written(envelope, "tree_size", "root_hash") == [str(note.size), '"%s"' % note.root.hex()],
         "its size or root does not match its checkpoint")
    need(note.size <= header["sequence"] and chain.root_at(note.size) == note.root,
         "its checkpoint's root does not match the chain's first %d entries", note.size)
    chain.voters.final(note, header["epoch"], said.get("cosigners"))
    chain.checkpoints += 1


def checked_envelope(header: Fields, data: bytes, digest: bytes) -> Fields:
    """Returns the fields of an encoded envelope. digest is its hash."""
    reference = header["envelope"]
    need(digest == reference[0], "its envelope does not match the hash in its header")
    envelope = decode_envelope(data)
    need(len(envelope["payload"]) == reference[1], "its payload does not match the size in its header")
    return envelope


def checked_beside(kind: Optional[str], envelope: Fields, data: bytes) -> Fields:
    need(kind == "governance.escalate", "only a governance.escalate entry can have a second envelope")
    need(written(envelope, "envelope_hash") == ['"%s"' % envelope_hash(data).hex()],
         "its second envelope does not match the hash in its payload")
    return decode_envelope(data)


def written(envelope: Fields, *names: str) -> list[Any]:
    """Returns members of a JSON payload in their original spelling, or None if they are absent."""
    members = json_object(envelope["payload"], AsWritten())
    return [members.get(name) for name in names]


def confirms(following: Optional[Record], trailer: bytes, digest: bytes) -> bool:
    """Reports whether the next entry, or else the trailer, confirms an entry's hash."""
    if following is None:
        return digest in trailer or digest.hex().encode() in trailer
    try:
        return bool(decode_header(following.header)["previous"] == digest)
    except Bad:
        return False


# --- Section 11: checkpoints. A note is verified against the policy first, and then against the chain.

def verify_checkpoint(note: Note, policy: Policy, chain: Chain) -> None:
    covered = min(note.size, chain.size)
    signers, retired = policy.at_time_of(note, time_of_header(chain.entries[covered - 1].header if covered else None))
    if retired:
        print(retired_warning(timestamp(retired.time)))
    signers.judge(note)
    need(note.size <= chain.size, "the checkpoint covers %d entries, but the export has %d; make a new export", note.size, chain.size)
    need(chain.root_at(note.size) == note.root,
         "the checkpoint's root does not match the export's first %d entries", note.size)
    print("checkpoint: its root matches the export's first %d entries" % note.size)


# --- Section 12: receipts.

RECEIPT = (rb"c2sp\.org/tlog-proof@v1\n(?:extra ([A-Za-z0-9+/=]+)\n)?"
           rb"index (0|[1-9][0-9]{0,19})\n((?:[A-Za-z0-9+/]{43}=\n)*)\n")
EXTRA = {0: ("header", True, blob()), 1: ("envelope", False, blob(1)), 2: ("envelope with names", False, blob(1))}


def names_unknown(header: Fields, envelope: Fields) -> bool:
    """Reports whether an entry may have names in an envelope that its receipt lacks."""
    request = header["workspace"] == "system" and header["kind"] == "governance.escalate"
    return not has_names(header) and (request or not envelope and not keeps_names(header))


def split_origin(origin: str) -> tuple[str, Optional[int]]:
    """Returns the ledger's name, and the epoch if there is one."""
    name, slash, digits = origin.rpartition("/")
    if re.fullmatch("[0-9]{1,20}", digits) and int(digits) < 2**64:
        return name + slash, int(digits)
    return origin, None


def base_epoch(epoch: int) -> int:
    """Returns the epoch with which a ledger began, or was last restored."""
    return epoch - epoch % 10000


def trusted_epoch(policy: Policy, origin: str) -> Optional[int]:
    """Returns the trust file's newest epoch of an origin's ledger."""
    logs = [split_origin(key.name) for key in policy.logs]
    return max((epoch for name, epoch in logs if name == split_origin(origin)[0] and epoch is not None), default=None)


def mismatch(policy: Policy, origin: str) -> str:
    """Says why a trust file has no log with an origin. Returns "" if it has one."""
    if not policy.logs or any(key.name == origin for key in policy.logs):
        return ""
    trusted = trusted_epoch(policy, origin)
    if trusted is None:
        return "the trust file is for another ledger"
    if base_epoch(trusted) == base_epoch(split_origin(origin)[1] or 0):
        return "the trust file is from another epoch: the log was recovered in between"
    return "the trust file is from another epoch: the log was restored in between, or replaced by another ledger"


def retired_warning(retired: str) -> str:
    """Returns the start of a verdict if only keys that were retired at a TIME have signed."""
    return ("Only retired keys have signed this: they stopped being enough by %sZ. Rely on it only if you already had it before "
            "those keys could have been stolen." % retired[:19])


def time_of_header(encoded_header: Optional[bytes]) -> int:
    """Returns an entry's time. An unknown one is too late for all retired keys."""
    with contextlib.suppress(Bad):
        return int(decode_header(encoded_header or b"")["time"])
    return 2**63


def verify_receipt(data: bytes, policy: Policy, chain: Optional[Chain]) -> tuple[bytes, Fields, Fields, Optional[int]]:
    """Returns the encoded header, its fields with all names, and the envelope's. The Python client calls it.

    If only retired keys have signed, the last value is the time of their step."""
    need(len(data) <= 8 << 20, "the receipt has %d bytes; the limit is 8,388,608", len(data))
    match = some(re.match(RECEIPT, data), "this is not a receipt")
    extra, index = match[1] and match[1].decode(), int(match[2])
    proof = [base64_bytes(line.decode()) for line in match[3].split()]
    encoded_header, plain, named = fields("extra", base64_bytes(extra), EXTRA).values() if extra else (None, None, None)
    note = Note(data[match.end():])
    try:
        signers, retired = policy.at_time_of(note, time_of_header(encoded_header))
        if retired:
            print(retired_warning(timestamp(retired.time)))
        signers.judge(note)
    except Bad as bad:
        if isinstance(bad, SignedByRetired):
            raise
        advice = "if the keys have changed since your trust file, update it from an extract, with --follow"
        raise Bad("%s; %s" % (bad, mismatch(policy, note.origin) or advice))
    with entry(index):
        if chain is not None and index < chain.size:
            exported = chain.entries[index].header
            need(encoded_header in (None, exported), "the receipt's entry is not the one in the export")
            encoded_header = exported
        encoded_header = some(encoded_header, "the receipt has no header; verify it with an export that has the entry")
        root = root_of_proof(leaf_hash(encoded_header), index, note.size, proof)
        need(root == note.root, "the receipt's proof does not match the checkpoint's root")
        header = decode_header(encoded_header)
        need(header["sequence"] == index, "its header has sequence %d", header["sequence"])
        own = plain or named
        envelope = checked_envelope(header, own, envelope_hash(own)) if own else {}
        kind = header["kind"] if header["workspace"] == "system" else None
        beside = checked_beside(kind, envelope, named) if plain and named else {}
        need(has_names(beside or envelope) == bool(named), "the receipt has an envelope under the wrong key")
        header = with_names(header, envelope, beside)
    print("receipt: entry %d, %s in workspace %s, %s, is in the log%s"
          % (index, header["kind"], header["workspace"], header_hash(encoded_header).hex(),
             "; the receipt has no payload" if not envelope else ", and its payload is valid"))
    if names_unknown(header, envelope):
        print("receipt: it has no subject or actor; erasable ones would be with the event's payload")
    return encoded_header, header, envelope, retired.time if retired else None


# --- Section 15: extracts. The numbers are those of its steps.

TEXT = r'"(?:[^"\\\x00-\x1f\u2028\u2029]|\\["\\bfnrt]|\\u00(?:0[0-7bef]|1[0-9a-f])|\\u202[89])*"'
BYTES = '"([A-Za-z0-9+/]+=*)"'
TIME_FILTERS = {"time_from", "time_to", "event_time_from", "event_time_to"}
EXTRACT_START = '{"format":"exonode-extract/'
EXTRACT_COUNT = r'\{"count":(?:0|[1-9][0-9]{0,19}),"salt":"[0-9a-f]{64}"(?:,"path":"[A-Za-z0-9+/=]+")?\}'
EXTRACT_FIRST = (r'\{"format":"exonode-extract/(?:1\+names|[12](?:\+steps)?|3)","chain":"([0-9a-f]{32})","selection":'
                 r'(\{"from":%s,"to":%s(?:,"filter":(\{%s:%s(?:,%s:%s)*\}))?(?:,"partial":true)?\})'
                 r'(?:,"complete":(\{(?:"start":%s,)?"end":%s\}))?\}' % (NUMBER, NUMBER, *[TEXT] * 4, EXTRACT_COUNT, EXTRACT_COUNT))
EXTRACT_ENTRY = (r'\{"sequence":%s(?:,"gap":%s)?,"header":%s(?:,"envelope":%s)?(?:,"beside":%s)?'
                 r'(,"withheld":true)?(,"explains":true)?(?:,"entry":(.+))?\}' % (NUMBER, *[BYTES] * 4))
EXTRACT_GENESIS = r'\{"genesis":%s(?:,"proof":%s)?\}' % (BYTES, BYTES)
EXTRACT_BREAK = (r'\{"break":(\{"from":%s,"epoch":%s,"kind":"(?:restore|recovery|takeover)"'
                 r'(?:,"time":"[0-9TZ:.-]+")?(?:,"kept_to":"[0-9TZ:.-]+")?\})\}' % (NUMBER, NUMBER))
EXTRACT_STEP = r'\{"step":(%s)\}' % TEXT
EXTRACT_SHARE = r'\{"expiry":(%s),"salt":"([0-9a-f]{64})"(?:,"path":%s)?\}' % (TEXT, BYTES)
EXTRACT_LAST = (r'\{"size":%s(?:,"gap":%s)?,"checkpoint":(%s)'
                r'(?:,"previous":\{"size":%s,"root":"([0-9a-f]{64})"(?:,"proof":%s)?\})?\}' % (NUMBER, BYTES, TEXT, NUMBER, BYTES))


def chunks(file: IO[bytes]) -> Iterator[bytes]:
    return iter(lambda: file.read(65536), b"")


class Input:
    """A file that we read twice: first to find any damage and an extract's last lines, and then to verify its entries."""

    def __init__(self, file: BinaryIO, copy: Optional[IO[bytes]]) -> None:
        self.file = file
        self.copy = copy  # takes what has been read, if the file is a pipe

    def from_start(self) -> Iterator[bytes]:
        """Yields the file's chunks. The iterator of any earlier call must not be used again."""
        seekable = self.copy or self.file
        seekable.seek(0)
        yield from chunks(seekable)
        if self.copy:
            for chunk in chunks(self.file):
                self.copy.write(chunk)
                yield chunk


@contextlib.contextmanager
def open_input(path: str) -> Iterator[Input]:
    with open(path, "rb") as file, contextlib.ExitStack() as stack:
        yield Input(file, None if file.seekable() else stack.enter_context(tempfile.TemporaryFile()))


def gzip_header_size(start: bytes) -> int:
    """Checks the header of a gzip member. zlib has other rules for reserved flags and long names than section 15."""
    need(len(start) >= 10 and start.startswith(b"\x1f\x8b\x08"), "the file is damaged: it has no valid gzip header")
    has_checksum, has_extra, has_name, has_comment = (start[3] & bit for bit in (2, 4, 8, 16))
    size = 10
    if has_extra:
        size += 2 + int.from_bytes(start[size : size + 2], "little")
    for has_text in has_name, has_comment:
        if has_text:
            size = start.find(0, size, size + 512) + 1
            need(size > 0, "the file is damaged: a gzip name or comment has over 511 bytes")
    if has_checksum:
        checksum = zlib.crc32(start[:size]).to_bytes(4, "little")
        need(start[size : size + 2] == checksum[:2], "the file is damaged: a gzip header has the wrong checksum")
        size += 2
    return size


def unpacked(file: Iterator[bytes]) -> Iterator[bytes]:
    """Passes a file's chunks on, and decompresses gzip."""
    unread = next(file, b"")
    if not unread.startswith(b"\x1f\x8b"):
        yield unread
        yield from file
        return
    largest_header = 12 + 65535 + 2 * 512 + 2
    while unread:
        while len(unread) < largest_header and (more := next(file, b"")):
            unread += more
        unread = unread[gzip_header_size(unread) :]
        member = zlib.decompressobj(31)
        member.decompress(b"\x1f\x8b\x08" + bytes(7))  # a header without options
        while not member.eof:
            unread = unread or next(file, b"")
            need(unread != b"", "the file is damaged: it is truncated")
            yield member.decompress(unread[:4096])
            unread = member.unused_data + unread[4096:]
        unread = unread or next(file, b"")


def decoded(file: Iterator[bytes]) -> Iterator[bytes]:
    """Like unpacked, but it also converts UTF-16 to UTF-8, and removes a byte order mark."""
    pieces = unpacked(file)
    start = b""
    try:
        for piece in pieces:
            start += piece
            if len(start) >= 3:
                break
        if not start.startswith((b"\xff\xfe", b"\xfe\xff")):
            yield start.removeprefix(codecs.BOM_UTF8)
            yield from pieces
            return
        for characters in codecs.iterdecode(itertools.chain([start], pieces), "utf-16", "replace"):
            yield characters.encode()
    except zlib.error as err:
        raise Bad("the file is damaged: %s" % err)


def bounded_lines(pieces: Iterator[bytes]) -> Iterator[bytes]:
    """Yields lines with their endings. It refuses a giant line without reading the rest."""
    line = bytearray()
    for piece in pieces:
        for part in io.BytesIO(piece):
            line += part
            limit = 64 if line.startswith((b'{"sequence":', b'{"expiry":')) else 2
            need(len(line) <= limit << 20, "a line has more than %d MiB", limit)
            if part.endswith(b"\n"):
                yield bytes(line)
                line.clear()
    yield bytes(line)


def lines_of_extract(file: Iterator[bytes]) -> Iterator[str]:
    """Yields the lines that aren't empty, or nothing if the file isn't an extract."""
    begun = False
    for number, line in enumerate(bounded_lines(decoded(file)), 1):
        line = line.rstrip(b"\r\n")
        if number == 1:
            line = re.sub(b"^(?:\xef\xbb\xbf)+", b"", line)
        if not line:
            continue
        if not begun and not line.startswith(EXTRACT_START.encode()):
            return
        begun = True
        yield utf8(line, "line %d" % number)


def extract_lines(data: bytes) -> list[str]:
    """Is like lines_of_extract. The Python client calls it."""
    return list(lines_of_extract(chunks(io.BytesIO(data))))


class ExtractLines(NamedTuple):
    first: str
    entries: Iterator[str]  # reads them from the file
    appendix: list[str]
    last: str


def read_extract(file: Input) -> Optional[ExtractLines]:
    """Finds the parts of an extract, or returns None if the file isn't one."""
    lines = lines_of_extract(file.from_start())
    first = next(lines, None)
    if first is None:
        return None
    entries = 0
    tail: list[str] = []  # the newest line, after any lines of an appendix that lead up to it
    for line in lines:
        if tail and not tail[-1].startswith(('{"genesis":', '{"break":', '{"step":', '{"expiry":')):
            entries += len(tail)
            tail.clear()
        tail.append(line)
    last = tail.pop() if tail else first
    return ExtractLines(first, itertools.islice(lines_of_extract(file.from_start()), 1, 1 + entries), tail, last)


def hashes(member: Optional[str]) -> list[bytes]:
    data = base64_bytes(member or "")
    need(len(data) % 32 == 0, "a hash is truncated")
    return [data[at: at + 32] for at in range(0, len(data), 32)]


COMPACT_JSON = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"))
STRICT_JSON = json.JSONDecoder(parse_int=str, parse_float=str, parse_constant=no_constant)


def quoted(value: Any) -> str:
    """Returns JSON with the escapes of TEXT."""
    return COMPACT_JSON.encode(value).replace("\u2028", r"\u2028").replace("\u2029", r"\u2029")


def is_time(value: str) -> bool:
    with contextlib.suppress(OSError, ValueError):
        nanoseconds = calendar.timegm(time.strptime(value[:19], "%Y-%m-%dT%H:%M:%S")) * 10**9 + int(value[20:29])
        return -2**63 <= nanoseconds < 2**63 and timestamp(nanoseconds) == value
    return False


def readable(payload: bytes, content_type: str = "") -> str:
    """Returns DATA."""
    string = r'"[^"\\]*(?:\\.[^"\\]*)*"'
    with contextlib.suppress(Bad, RecursionError, ValueError):
        said = payload.decode()
        if not said or content_type.startswith("text/"):
            return quoted({"data": said} if said else {})
        STRICT_JSON.decode(said)
        parts = re.split("(%s)" % string, said)  # every second one is a string
        between = '"'.join(parts[::2])
        steps = (1 if c in "[{" else -1 for c in re.findall(r"[\[\]{}]", between))
        if max(itertools.accumulate(steps), default=0) <= 64:
            parts[::2] = "".join(between.split()).split('"')  # without white space
            return '{"data":%s}' % "".join(parts)
    return quoted({"data_base64": base64.b64encode(payload).decode()})


def actor_of(header: Fields) -> str:
    value = (header["extensions"] or {}).get("authid", "")
    return value if isinstance(value, str) else json.dumps(value)


def decision_of(header: Fields) -> Optional[str]:
    decisions = {1: "permit", 2: "warn", 3: "escalate", 4: "deny", 5: "emergency"}
    return decisions[header["verdict"][1]] if header["verdict"] else None


def contradicted(filters: dict[str, str], header: Fields, lacks: bool) -> Optional[str]:
    """Returns the name of a filter that a header doesn't match. lacks says whether its entry lacks an envelope."""
    subject = header["subject"] or ""
    governs = header["workspace"] == "system" and header["kind"].startswith("governance.")
    occurred = header["client time"] or header["time"]
    matches: dict[str, Callable[[str], Any]] = {
        "workspace": lambda v: v == header["workspace"],
        "kind": lambda v: includes(v, header["kind"]),
        "source": lambda v: v == header["source"],
        "principal": lambda v: v == header["principal"],
        "subject": lambda v: v == subject or governs and subject.endswith('" ' + v),
        "actor": lambda v: v == actor_of(header),
        "id_prefix": header["id"].startswith,
        "cause": lambda v: v in map(str, header["causes"] or ()),
        "verdict": lambda v: v == decision_of(header),
        "time_from": lambda v: timestamp(header["time"]) >= v,
        "time_to": lambda v: timestamp(header["time"]) < v,
        "event_time_from": lambda v: timestamp(occurred) >= v,
        "event_time_to": lambda v: timestamp(occurred) < v,
    }
    if lacks and not has_names(header):
        del matches["subject"], matches["actor"]
    return next((name for name, match in matches.items() if name in filters and not match(filters[name])), None)


def view_of(header: Fields, envelope: Fields, beside: Fields) -> str:
    def joined(members: dict[str, Any]) -> str:
        return "{%s}" % ",".join('"%s":%s' % member for member in members.items() if member[1])
    decision = decision_of(header)
    extra = {"client_time": header["client time"] is not None and quoted(timestamp(header["client time"])),
             "extensions": header["extensions"] and quoted(dict(sorted(header["extensions"].items())))}
    return joined({
        "sequence": str(header["sequence"]), "time": quoted(timestamp(header["time"])),
        **{name: header[name] and quoted(header[name]) for name in ("workspace", "source", "id", "kind", "subject")},
        "actor": actor_of(header) and quoted(actor_of(header)), "principal": header["principal"] and quoted(header["principal"]),
        "payload": envelope and readable(envelope["payload"], header["envelope"].get(2, "")),
        "beside": beside and readable(beside["payload"]), "verdict": decision and quoted({"decision": decision}),
        "causes": header["causes"] and quoted(header["causes"]), "extra": any(extra.values()) and joined(extra)})


def read_sweep(sequence: int, payload: bytes) -> Fields:
    """Checks the form of a sweep (section 9), but not that it was allowed."""
    said = json_object(payload)
    try:
        rules = {str(rule["what"]): {"what": str(rule["what"]), "before": int(rule["before"])} for rule in said["rules"]}
        holds = {str(hold["hold_id"]): {name: (int if name in ("from", "to") else str)(hold[name])
                                        for name in ("hold_id", "workspace", "source", "kind", "from", "to")} for hold in said["holds"]}
        size = int(said["size"])
        sweep = {"size": size, "clock": int(said["clock"]), "rules": [rules[what] for what in sorted(rules)],
                 "holds": [holds[name] for name in sorted(holds)], "open": sorted({int(n) for n in said["open"] if 0 <= int(n) < size})}
    except (KeyError, OverflowError, TypeError, ValueError) as err:
        raise Bad("its sweep lacks a member, or has one of the wrong type: %r" % err)
    need(payload == canonical(sweep).encode("utf-8", "replace") and 0 <= size <= sequence and len(rules) <= 64,
         "its sweep is not in canonical form")
    return sweep


class History:
    """What an extract shows about its log's epochs."""

    def __init__(self) -> None:
        self.epochs: dict[int, list[int]] = {}  # those that are proven, with the first and last times of their known entries
        self.began = 0  # the time of entry 0, if it is known
        self.first_epoch = 0  # of that entry
        self.current = 0  # the origin's epoch
        self.claims: list[Fields] = []

    def widen(self, epoch: int, times: list[int]) -> None:
        ordered = sorted(self.epochs.get(epoch, []) + times)
        self.epochs[epoch] = ordered[:1] + ordered[-1:]

    def add(self, header: Fields) -> None:
        self.widen(header["epoch"], [header["time"]])
        if header["sequence"] == 0:
            self.began = header["time"]
            self.first_epoch = header["epoch"]

    def end(self, origin: str) -> None:
        _, epoch = split_origin(origin)
        if epoch is not None:
            self.current = epoch
            self.widen(epoch, [])

    def merge(self, old: History) -> None:
        """Adds what an earlier extract proves. The log must continue that one's."""
        for epoch, times in old.epochs.items():
            self.widen(epoch, times)
        self.began = self.began or old.began

    def oldest(self) -> int:
        return min(itertools.chain(*self.epochs.values()), default=0)

    def known(self, *more: int) -> list[int]:
        named = {*more, *self.epochs, *(claim[end] for claim in self.claims for end in ("from", "epoch"))}
        return sorted(named | set(map(base_epoch, named)))

    def check_claims(self) -> None:
        known = self.known()
        preceding = dict(zip(known[1:], known))
        reached = self.first_epoch
        for claim in self.claims:
            old, new = claim["from"], claim["epoch"]
            need(new < 2**63 and all(is_time(claim[name]) for name in ("time", "kept_to") if name in claim), "a break is malformed")
            problem = "the log contradicts the %s that it claims for the break into epoch %d"
            need(reached <= old and new <= self.current and preceding.get(new) == old, problem, "epochs", new)  # A2
            need((claim["kind"] == "restore") == (new == base_epoch(new)), problem, "kind", new)  # A3
            if kept := claim.get("kept_to"):  # A4
                need(all(timestamp(at) <= kept for at in self.epochs.get(old, [])), problem, "times", new)
                need(all(timestamp(at) > kept for at in self.epochs.get(new, [])), problem, "times", new)
                need("time" not in claim or claim["time"] > kept, problem, "times", new)
            reached = new

    def breaks(self, since: int, *more: int) -> list[Fields]:
        """Returns the breaks after an epoch. more are further epochs that the log is known to have had."""
        known = self.known(*more)
        found: dict[int, Fields] = {epoch: {"epoch": epoch, "kind": "recovery" if epoch % 10000 else "restore"} for epoch in known}
        nearest: list[int] = []
        for epoch in known:
            if nearest:
                found[epoch]["after"] = timestamp(nearest[-1])
            nearest = self.epochs.get(epoch) or nearest
        nearest = []
        for epoch in reversed(known):
            nearest = self.epochs.get(epoch) or nearest
            if nearest:
                found[epoch]["before"] = timestamp(nearest[0])
        for claim in self.claims:
            found[claim["epoch"]]["claim"] = claim
        return [found[epoch] for epoch in known[1:] if epoch > since]

    def start_text(self) -> str:
        if self.began:
            return "the extract's log began at " + to_second(timestamp(self.began))
        if self.oldest():
            return "the extract shows nothing older than " + to_second(timestamp(self.oldest()))
        return "the extract doesn't show when its log began"

    def change_text(self, other: int) -> str:
        """Says what separates the extract from another epoch of the same name."""
        if self.began and self.first_epoch > other:
            return "this is another ledger: " + self.start_text()
        text = breaks_text(self.breaks(min(other, self.current), other))
        reaches_back = other < self.current and any(base_epoch(epoch) <= other for epoch in self.epochs)
        if reaches_back or base_epoch(other) == base_epoch(self.current):
            return text
        return text + "; or this is another ledger: " + self.start_text()


def to_second(moment: str) -> str:
    return moment.partition(".")[0] + "Z"


def claim_text(claim: Fields) -> str:
    text = "the provider claims " + {"restore": "a restore", "recovery": "a recovery", "takeover": "a takeover by a standby"}[claim["kind"]]
    if "time" in claim:
        text += " at " + to_second(claim["time"])
    if "kept_to" not in claim:
        return text + ", which set the log's time back"
    return text + ", which kept the old history up to " + to_second(claim["kept_to"])


def is_dated(found: Fields) -> bool:
    """Reports whether the provider has given both times of a break."""
    return all(name in found.get("claim", {}) for name in ("time", "kept_to"))


def break_text(found: Fields) -> str:
    """Returns the words that follow "the log was"."""
    text = "restored from a backup" if found["kind"] == "restore" else "recovered"
    bounds = {
        ("after", "before"): " between its entries of %s and %s", ("after", "by"): " between its entry of %s and its checkpoint of %s",
        ("after",): " after its entry of %s", ("before",): " before its entry of %s", ("by",): " before its checkpoint of %s", (): ""}
    names = tuple(name for name in ("after", "before", "by") if name in found)
    if not is_dated(found):
        text += bounds[names] % tuple(to_second(found[name]) for name in names)
    if "claim" in found:
        text += " (%s)" % claim_text(found["claim"])
    return text


def breaks_text(breaks: list[Fields]) -> str:
    """Describes the breaks of a log that has had at least one."""
    what = "restored or recovered"
    if len(breaks) == 1:
        what = break_text(breaks[0])
    elif breaks:
        what += " at least %d times, and was last %s" % (len(breaks), break_text(breaks[-1]))
    return "the log was %s, so events may have been lost" % what


class Event(NamedTuple):
    """What later steps need of an extract's entry without `explains`."""
    time: int
    client_time: Optional[int]
    leaf: bytes


def to_hash(line: str) -> tuple[tuple[str, Optional[re.Match[str]]], bytes, bytes, int]:
    """Prepares an entry's line for with_hashes. If the line is malformed, Extract says so once it gets there."""
    match = re.fullmatch(EXTRACT_ENTRY, line)
    header, envelope = b"", b""
    with contextlib.suppress(Bad):
        if match:
            header = base64_bytes(match[3])
            envelope = base64_bytes(match[4] or "")
    return (line, match), header, envelope, len(line)


class Extract:
    """An extract that has passed steps 1 to 14, and A1 to A5."""

    def __init__(self, lines: ExtractLines, marked: Collection[int] = ()) -> None:
        """marked has the sizes at which to keep the tree's root."""
        need(not lines.last.startswith('{"error":'), "the export failed: %s", lines.last)
        version = lines.first.removeprefix(EXTRACT_START).partition('"')[0]
        need(version in ("1", "1+names", "1+steps", "2", "2+steps", "3"), "this script is too old for the extract's format; upgrade it")
        self.proves_expiry = version == "3"
        self.with_steps = self.proves_expiry or version.endswith("+steps")
        self.chain, selection, _, _, filters, complete = self.members(EXTRACT_FIRST, lines.first, "the first line")
        tallied = bool(complete)
        need(self.proves_expiry or tallied == version.startswith("2"), "its first line does not fit its format")
        self.complete: Fields = json.loads(complete or "{}")
        self.tallies: list[tuple[Tally, int]] = []  # with their epochs
        self.selection: Fields = json.loads(selection)
        self.filter: dict[str, str] = self.selection.get("filter", {})
        need(filters in (None, quoted(dict(sorted(self.filter.items())))), "the filter's names are out of order")
        for name in self.filter.keys() & TIME_FILTERS:
            need(is_time(self.filter[name]), "its filter %s is not a time in the canonical form", name)
        if tallied:  # C1
            need(self.filter.keys() == {"workspace"} and self.filter["workspace"] not in ("", "system") and "partial" not in self.selection,
                 "only all entries of one workspace can be proven complete")
            need(("start" in self.complete) == (self.selection["from"] > 0), "its counts do not fit its range")
        self.size, self.run, self.head = 0, 0, bytes(32)  # run is the first entry after the last gap
        self.subtrees: Subtrees = []
        self.entries: Stored[int, Event] = Stored()  # those without `explains`
        self.selected, self.first_selected, self.last_selected = 0, 0, 0  # how many of them are in the selection's range, and which
        self.next = 0  # the sequence after the last of them
        self.explanations: set[int] = set()
        self.lacking: Stored[int, Absent] = Stored()
        self.fates: Stored[int, str] = Stored()  # of those entries
        self.withheld = 0
        self.views: set[bool] = set()  # whether the entries have VIEW
        self.redactions: dict[int, int] = {}  # the first one, by its target
        self.reasons: dict[int, Any] = {}  # of those redactions
        self.erased_at: dict[int, int] = {}  # the times of those redactions
        self.history = History()
        self.first_epoch: Optional[int] = None  # of the first entry
        self.newest = 0  # the latest time of any entry
        self.losses: list[tuple[int, range]] = []
        self.sweeps: list[tuple[int, Fields]] = []
        self.sweep_roots: dict[bytes, int] = {}  # the sweep of each root
        self.marked = set(marked)
        self.roots_at: dict[int, bytes] = {}  # by those sizes, if the extract has the entry before
        self.up_to_newest: Subtrees = []  # the subtrees up to the last entry without `explains`
        need(lines.last.startswith('{"size":'), "the extract is truncated, or data follows its last line")  # 10
        appendix = list(lines.appendix)
        shares = self.take_last(appendix, "expiry", EXTRACT_SHARE, 10000) if self.proves_expiry else []
        self.steps = [Step(json.loads(text)) for text, in self.take_last(appendix, "step", EXTRACT_STEP, 10000)]
        self.history.claims = [json.loads(claim) for claim, _, _ in self.take_last(appendix, "break", EXTRACT_BREAK, 10000)]
        geneses = self.take_last(appendix, "genesis", EXTRACT_GENESIS, 1)
        body = itertools.chain(lines.entries, appendix)  # a line that is left over is out of place, and fails here
        for (line, match), digests in with_hashes(map(to_hash, body)):
            sequence, *members = self.groups(match, line, "an entry's line")
            with entry(int(sequence)):
                self.add(digests, int(sequence), *members)
        self.shares = [self.proven_share(*members) for members in shares]
        self.end(*self.members(EXTRACT_LAST, lines.last, "the last line"))
        for header, proof in geneses:
            self.add_genesis(base64_bytes(header), hashes(proof))
        self.history.end(self.note.origin)
        self.history.check_claims()

    def take_last(self, body: list[str], name: str, pattern: str, limit: int) -> list[tuple[Any, ...]]:
        """Removes the lines of one sort from the end of an appendix, and returns their members."""
        taken, size = [], 0
        while self.with_steps and body and body[-1].startswith('{"%s":' % name):
            size += len(body[-1].encode())
            need(size <= 64 << 20, "the extract's lines of the sort %s have more than 67,108,864 bytes", name)
            taken.append(self.members(pattern, body.pop(), "a line of the appendix"))
        need(len(taken) <= limit, "it has too many lines of the sort %s; the limit is %d", name, limit)
        return taken[::-1]

    def proven_share(self, quoted_share: str, salt: str, path: Optional[str]) -> Fields:  # A5
        share = json.loads(quoted_share).encode()
        siblings = hashes(path)
        leaf = tally_hash(8, bytes.fromhex(salt), hashlib.sha256(share).digest(), self.filter.get("workspace", "").encode())
        root = climb(leaf, siblings)
        need(root in self.sweep_roots and len(siblings) <= 64, "no entry confirms one of its proofs of expiry")
        return read_sweep(self.sweep_roots[root], share)

    def add_genesis(self, data: bytes, proof: list[bytes]) -> None:  # A1
        header = decode_header(data)
        need(header["sequence"] == 0 and header["chain id"].hex() == self.chain, "its genesis is not the header of this chain's entry 0")
        need(root_of_proof(leaf_hash(data), 0, self.size, proof) == self.note.root, "its genesis does not lead to the checkpoint's root")
        self.history.add(header)

    def members(self, pattern: str, line: str, what: str) -> tuple[Any, ...]:
        return self.groups(re.fullmatch(pattern, line), line, what)

    @staticmethod
    def groups(match: Optional[re.Match[str]], line: str, what: str) -> tuple[Any, ...]:
        return some(match, "%s is not in the canonical form: %.80r", what, line).groups()

    def push(self, leaves: int, root: bytes) -> None:
        self.size += leaves
        append_subtree(self.subtrees, leaves, root)

    def skip(self, end: int, gap: Optional[str]) -> None:
        need(self.size <= end < 2**63, "the entries are out of order, or beyond the checkpoint")
        for root in hashes(gap):
            need(self.size < end, "a gap has too many hashes")
            self.push(min(self.size & -self.size or 2**63, 1 << (end - self.size).bit_length() - 1), root)
            self.run = end
        need(self.size == end, "a gap has too few hashes: an entry may have been removed")

    def add(self, digests: Hashes, sequence: int, gap: Optional[str], encoded_header: str, encoded_envelope: Optional[str],
            encoded_beside: Optional[str], withheld: Optional[str], explains: Optional[str], view: Optional[str]) -> None:
        self.skip(sequence, gap)  # 1
        data = base64_bytes(encoded_header)
        header = decode_header(data)  # 2
        need(header["sequence"] == sequence, "its header has sequence %d", header["sequence"])
        need(header["chain id"].hex() == self.chain, "it belongs to another chain")
        need(gap or header["previous"] == self.head, "its link does not match the hash of the previous entry")  # 3
        kind = header["kind"] if header["workspace"] == "system" else None
        envelope = checked_envelope(header, base64_bytes(encoded_envelope), digests.envelope) if encoded_envelope else {}  # 4
        need(envelope or not kind, "its envelope is missing, but entries in workspace system can't be redacted")
        beside = checked_beside(kind, envelope, base64_bytes(encoded_beside)) if encoded_beside else {}  # 5
        header = with_names(header, envelope, beside)
        if kind == "chain.redact":  # 6
            target = redaction_target(sequence, envelope)
            self.redactions.setdefault(target, sequence)
            self.erased_at.setdefault(target, header["time"])
            self.reasons.setdefault(target, json.loads(envelope["payload"]).get("reason"))
        elif kind == "chain.loss":
            self.losses += [(sequence, lost) for lost in lost_ranges(sequence, envelope)]
        elif kind == "chain.expire":
            self.sweeps.append((sequence, read_sweep(sequence, envelope["payload"])))
        elif kind == "chain.tally" and self.complete:
            self.tallies.append((read_tally(header), header["epoch"]))
        elif kind == "chain.verify" and header["source"] == "exonode:expiry" and self.proves_expiry:
            said = re.fullmatch("(0|[1-9][0-9]*) %d ([0-9a-f]{64})" % header["epoch"], header["subject"] or "")
            if said and int(said[1]) < sequence:  # any other root is void
                self.sweep_roots[bytes.fromhex(said[2])] = int(said[1])
        else:
            need(not explains, "it is marked as an explanation, but is no redaction, sweep or loss")  # 8
        lacks = not envelope or kind == "governance.escalate" and not beside
        if lacks:
            self.lacking[sequence] = absent(header, kind, envelope)
            self.withheld += bool(withheld)
        else:
            need(not withheld, "it is marked as withheld, but has its payload")  # 7
        need(view is None or view == view_of(header, envelope, beside), "its readable form does not match its bytes")  # 9
        self.views.add(view is not None)
        need(len(self.views) == 1, "it or the entry before it has lost its readable form")
        leaf = leaf_hash(data)
        if explains:
            self.explanations.add(sequence)
        else:
            name = contradicted(self.filter, header, lacks)  # 8
            need(name is None, "it contradicts the claimed filter %s", name)
            self.add_event(sequence, Event(header["time"], header["client time"], leaf))
        self.history.add(header)
        if self.first_epoch is None:
            self.first_epoch = header["epoch"]
        self.newest = max(self.newest, header["time"])
        self.push(1, leaf)
        self.head = digests.header
        if self.size in self.marked:
            self.roots_at[self.size] = root_of_subtrees(self.subtrees)
        if not explains:
            self.up_to_newest = self.subtrees[:]

    def add_event(self, sequence: int, event: Event) -> None:
        self.entries[sequence] = event
        self.next = sequence + 1
        if self.selection["from"] <= sequence < self.selection["to"]:
            if not self.selected:
                self.first_selected = sequence
            self.last_selected = sequence
            self.selected += 1

    def end(self, size: str, gap: Optional[str], note: str, old: Optional[str], old_root: str, proof: Optional[str]) -> None:
        self.note = Note(json.loads(note).encode())  # 10
        first, stop = self.selection["from"], self.selection["to"]
        need(self.note.size == int(size), "its size does not match its checkpoint")
        need(first <= stop <= int(size), "its range is not within its checkpoint")
        self.skip(int(size), gap)  # 11
        need(root_of_subtrees(self.subtrees) == self.note.root, "the entries and their proof do not lead to the checkpoint's root")
        self.previous = (int(old), bytes.fromhex(old_root)) if old else None
        if self.previous:  # 12
            old_size, root = self.previous
            need(0 < old_size <= self.size and roots_of_proof(old_size, self.size, root, hashes(proof)) == (root, self.note.root)
                 or (old_size, root, proof) == (0, root_of_subtrees([]), None), "the consistency proof does not lead to both roots")
        need(self.filter or "partial" in self.selection or self.selected == stop - first,  # 13
             "it claims all entries from %d up to %d, but has only %d of them", first, stop, self.selected)
        for sequence, gone in self.lacking.items():  # 14
            fate = self.fates[sequence] = self.fate(sequence, gone)
            if fate == "unexplained" and sequence >= self.run and not (self.withheld and False in self.views):
                raise Bad("its envelope is missing, but no redaction names it, and no sweep covers it", sequence)

    def absences(self) -> Iterator[tuple[int, Absent, str]]:
        """Yields the entries that lack an envelope, with their fates."""
        for (sequence, gone), (_, fate) in zip(self.lacking.items(), self.fates.items()):
            yield sequence, gone, fate

    def fate(self, sequence: int, gone: Absent) -> str:
        loss = next((at for at, lost in self.losses if sequence in lost), self.size)
        if self.redactions.get(sequence, self.size) < loss:
            return "redacted"
        if any(at < loss and covers(sweep, sequence, gone) for at, sweep in reversed(self.sweeps)):
            return "expired"
        if loss < self.size:
            return "lost"
        return "expired" if self.share_covers(sequence, gone) else "unexplained"

    def share_covers(self, sequence: int, gone: Absent) -> bool:
        if not self.shares or any(workspace != self.filter.get("workspace") for workspace, _, _ in gone.names):
            return False
        hidden = gone._replace(names=[(workspace, tally_hash(9, source.encode()).hex(), kind) for workspace, source, kind in gone.names])
        return any(covers(share, sequence, hidden) for share in self.shares)


class Expect(NamedTuple):
    """What the user has asked for. The times have the form of TIME, and imply complete."""
    workspace: str = ""
    complete: bool = False
    start: str = ""
    end: str = ""
    kept: tuple[tuple[str, float], ...] = ()  # kinds, and the seconds for which their content must be kept
    intact: bool = False


UNMET = "the extract does not prove what you expect: "
DAY = 86400
PERIOD_UNITS = [("y", "year", 365 * DAY), ("mo", "month", 30 * DAY), ("w", "week", 7 * DAY), ("d", "day", DAY),
                ("h", "hour", 3600), ("min", "minute", 60), ("s", "second", 1)]


def number_of(number: int, noun: str) -> str:
    return "%d %s%s" % (number, noun, "" if number == 1 else "s")


def other_epoch(origin: str, other: str) -> bool:
    return origin != other and split_origin(origin)[0] == split_origin(other)[0]


def signed_at(extract: Extract, cosigned: list[int]) -> int:
    """Returns the time up to which ages run. cosigned has the times of the trusted cosignatures, in seconds."""
    earliest = min(((seconds + 1) * 10**9 for seconds in cosigned if seconds), default=0)
    return min(max(earliest, extract.newest), time.time_ns() + 300 * 10**9)


class NoContent:
    """Counts events that lack their content."""

    def __init__(self) -> None:
        self.events = 0
        self.newest = 0, 0  # its time and sequence

    def add(self, committed: int, sequence: int) -> None:
        self.events += 1
        self.newest = max(self.newest, (committed, sequence))

    def member(self, signed: int) -> Fields:
        """Returns the member `no_content`."""
        committed, sequence = self.newest
        return {"events": self.events, "newest": sequence, "time": timestamp(committed), "age_seconds": max(signed - committed, 0) // 10**9}


def no_content_text(found: Fields, detail: str = "") -> str:
    age = found["age_seconds"]
    _, unit, length = next(unit for unit in PERIOD_UNITS if unit[2] <= min(max(age, 1), DAY))
    which = "%d events have no content%s, and the newest of them" % (found["events"], detail)
    if found["events"] == 1:
        which = "1 event has no content%s, and it" % detail
    return "%s (entry %d) was %s old when the log was signed" % (which, found["newest"], number_of(age // length, unit))


def check_content(extract: Extract, expect: Expect, signed: int, chosen: Callable[[int, str], bool]) -> Fields:
    """Returns the findings about some entries that lack their content. Fails if one lacks it within its expected period.

    chosen selects them, by their sequence and fate."""
    narrowest_first = sorted(expect.kept, key=lambda item: (item[0].endswith("*"), -len(item[0])))
    early, unstated, lost = NoContent(), NoContent(), 0
    for sequence, gone, fate in extract.absences():
        if fate == "redacted" or not chosen(sequence, fate):
            continue
        lost += fate == "lost"
        period = next((seconds for kinds, seconds in narrowest_first if includes(kinds, gone.names[0][2])), None)
        if period is None:
            unstated.add(gone.time, sequence)
        elif max(signed - gone.time, 0) < period * 10**9:
            early.add(gone.time, sequence)
    if early.events:
        raise Bad(UNMET + no_content_text(early.member(signed), " within the period that you expect"))
    erased = [target for target in erasures_of(extract) if chosen(target, "redacted")]
    members: Fields = {"redacted": len(erased), "lost": lost}
    if erased:
        members["last_erasure"] = timestamp(max(extract.erased_at[target] for target in erased))
    if unstated.events:
        members["no_content"] = unstated.member(signed)
    if reasons := reasons_of(extract, erased):
        members["erasure_reasons"] = reasons
    return members


def reasons_of(extract: Extract, erased: list[int]) -> list[str]:
    """Returns the first ten distinct reasons for the erasure of some entries."""
    given = [extract.reasons[target] for target in erased]
    return list(dict.fromkeys(reason for reason in given if reason and isinstance(reason, str)))[:10]


def unbroken_span(extract: Extract) -> Optional[Fields]:
    """Returns the member `proven` for an unbroken range."""
    first, last = extract.first_selected, extract.last_selected
    start, end = timestamp(extract.entries[first].time), timestamp(extract.entries[last].time)
    if first == 0:
        return {"to": end}
    return {"from": start, "to": end} if start < end else None


def confirming_tally(extract: Extract, size: int, count: Fields) -> Tally:
    path = hashes(count.get("path"))
    need(len(path) <= 64 and count["count"] < 2**63, "a count is malformed")
    root = climb(tally_leaf(bytes.fromhex(count["salt"]), count["count"], extract.filter["workspace"]), path)
    found = (tally for tally, _ in extract.tallies if (tally.size, tally.root) == (size, root))
    return some(next(found, None), "no tally confirms its count of the workspace before entry %d", size)


def tallied_span(extract: Extract) -> Fields:
    """Checks a complete extract, and returns the member `proven`."""
    selection, complete = extract.selection, extract.complete
    need(len(extract.tallies) <= 3, "it has more than 3 tallies")  # C2
    end = confirming_tally(extract, selection["to"], complete["end"])  # C3
    span = {"workspace": extract.filter["workspace"], "to": timestamp(end.time)}
    counted = complete["end"]["count"]
    if "start" in complete:
        start = confirming_tally(extract, selection["from"], complete["start"])
        need(start.time < end.time, "its tallies enclose no period")
        span["from"] = timestamp(start.time)
        counted -= complete["start"]["count"]
    need(extract.selected == len(extract.entries), "an entry is not between its tallies")  # C4
    need(len(extract.entries) == counted,
         "it is incomplete: the log counts %d entries of the workspace, but it has %d", counted, len(extract.entries))
    last, epoch = extract.tallies[-1]  # C5
    need(extract.note.origin.endswith("/%d" % epoch) and last.series == end.series,
         "a recovery may have set the log's time back since its closing tally")
    return span


def span_text(span: Fields) -> str:
    return "from %s up to %s" % (span.get("from", "the log's start"), span["to"])


def proven_text(result: Fields) -> str:
    """Returns the proven period. If that starts with the log, it says when the log began."""
    text = span_text(result["proven"])
    if "began" in result:
        return text + " (the log began at %s)" % to_second(result["began"])
    if "began_by" in result:
        return text + " (the log began by %s; this extract shows nothing older)" % to_second(result["began_by"])
    return text


def check_intact(result: Fields) -> None:
    news = "; ".join(clauses(result.get("new", result), with_reasons=True))
    need(not news, UNMET + "%s%s", "new since the previous extract: " if "new" in result else "", news)


def check_expected(result: Fields, expect: Expect) -> None:
    if expect == Expect():
        return
    need(result["trusted"], UNMET + "without a trust file, it proves nothing")
    workspace = result["selection"].get("filter", {}).get("workspace")
    need(expect.workspace in ("", workspace), UNMET + "it is not of the workspace %r", expect.workspace)
    if not (expect.complete or expect.start or expect.end):
        return
    span: Fields = some(result["proven"], UNMET + "it has no proof that it is complete")
    need(span.get("workspace", "") == expect.workspace or not (expect.complete or expect.workspace),
         UNMET + "it is complete only for the workspace %r; if that is yours, pass --expect-workspace", workspace)
    need(span.get("from", "") <= expect.start < span["to"] and expect.end <= span["to"],
         UNMET + "it is proven complete only %s", span_text(span))


def take_steps(steps: list[Step], policy: Policy) -> tuple[Policy, list[Step]]:
    """Returns the trust file after some steps, and the steps that led there."""
    taken = []
    for step in steps:
        try:
            followed = policy.follow(step)
        except Bad as bad:
            raise Bad("%s; %s" % (bad, may_be_forged(policy)))
        if followed is not policy:
            taken.append(step)
        policy = followed
    return policy, taken


def may_be_forged(policy: Policy) -> str:
    """Returns the advice for an extract that a trust file's keys don't lead to. With another file, a forgery would pass."""
    return "it may be forged%s, so keep your trust file, and tell the provider" % (" with retired keys" if policy.retired else "")


class Keys(NamedTuple):
    """Who has signed an extract."""
    followed: Policy
    recalled: Optional[list[Step]]  # the steps of earlier checks; None if the trust file's keys have not signed them
    taken: list[Step]  # the extract's further steps
    cosigned: list[int]  # the times of the trusted cosignatures
    members: Fields  # of the result


def recall_steps(marks: list[Fields], policy: Policy) -> tuple[Policy, Optional[list[Step]]]:  # M1
    followed, recalled = policy, []
    for step in sorted((Step(text) for mark in marks for text in mark.get("steps", ())), key=lambda step: step.size):
        try:
            followed, taken = take_steps([step] if step.after <= followed.size else [], followed)
        except Bad:
            return policy, None
        recalled += taken
    return followed, recalled


def check_signatures(extract: Extract, old: Optional[Extract], policy: Policy, marks: list[Fields]) -> Keys:
    """marks are those of the extract's log."""
    remembered, recalled = recall_steps(marks, policy)
    followed, taken = take_steps(extract.steps, remembered)
    try:
        signers, retired = followed.at_time_of(extract.note, extract.newest)
        cosigned = signers.judge(extract.note)
    except SignedByRetired:
        raise
    except Bad as bad:
        if mismatch(policy, extract.note.origin):
            raise Bad("%s (%s)" % (describe_other_log(extract, policy), bad))
        raise Bad("%s; %s" % (bad, advice_on_trust(extract, followed)))
    before = [step.text for step in take_steps(old.steps, policy)[1]] if old else []
    need([step.text for step in [*(recalled or ()), *taken][:len(before)]] == before,  # 22
         "the extract lacks a change of keys that the previous one proves; either it was exported without steps, "
         "or it was made with retired keys, so don't update your trust file from it")
    members: Fields = {}
    if changes := followed.retired[len(policy.retired):]:
        members.update(key_changes=len(changes), keys_changed=timestamp(changes[-1].time))
    if retired:
        members["keys_retired"] = timestamp(retired.time)
    return Keys(followed, recalled, taken, cosigned, members)


def advice_on_trust(extract: Extract, policy: Policy) -> str:
    """Says why the keys of the extract's own log may not have signed."""
    with contextlib.suppress(Bad):
        if CLUSTER in policy.named and not policy.lacks(extract.note, CLUSTER):
            return "your outside witnesses have not cosigned it, so ask for an extract from `exonode export --wait witnessed`"
    advice = "it has no steps, so if the cluster's keys have changed, ask for a new extract; " + may_be_forged(policy)
    if extract.with_steps:
        advice = "no steps lead to its keys; " + may_be_forged(policy)
    if extract.note.origin.startswith("exonode/"):
        return advice
    return advice + "; it may also be of another ledger with the same name"


def describe_other_log(extract: Extract, policy: Policy) -> str:
    trusted = trusted_epoch(policy, extract.note.origin)
    if trusted is None:
        return ("the trust file is for another ledger, and %s; if the provider has replaced its ledger, events may have been lost or "
                "changed, so ask what happened before you accept new keys" % extract.history.start_text())
    return ("the trust file is from another epoch, and going by the unverified extract, %s; a restore looks like a forgery, "
            "so keep your trust file, and ask the provider what happened before you accept new keys" % extract.history.change_text(trusted))


def breaks_of(new: Extract, old: Optional[Extract], signed: int) -> list[Fields]:
    """Returns the breaks that concern an extract."""
    if split_origin(new.note.origin)[1] is None:
        return []
    since = new.history.current if new.first_epoch is None else new.first_epoch
    has_no_start = "start" not in new.complete if new.complete else new.with_steps
    if has_no_start:
        since = 0
    breaks = new.history.breaks(min(since, old.history.current) if old else since)
    for found in breaks:
        if "before" not in found and signed > new.newest:
            found["by"] = timestamp(signed)
    return breaks


def break_members(breaks: list[Fields]) -> Fields:
    return {"restored": True, "breaks": breaks} if breaks else {}


def sort_findings(result: Fields, new: Extract, old: Extract, expect: Expect, signed: int) -> None:
    """Adds the members `known` and `new`."""
    def cause(fate: Optional[str]) -> Optional[str]:
        return "unexplained" if fate == "expired" else fate

    def known(sequence: int, fate: str) -> bool:
        return cause(fate) == cause(old.fates.get(sequence))
    earlier = [found for found in result.get("breaks", []) if found["epoch"] <= old.history.current]
    later = result.get("breaks", [])[len(earlier):]
    result["known"] = {**check_content(new, expect, signed, known), **break_members(earlier)}
    result["new"] = {**check_content(new, expect, signed, lambda sequence, fate: not known(sequence, fate)), **break_members(later)}
    if other_epoch(old.note.origin, new.note.origin):
        result["restored"] = result["new"]["restored"] = True


def verify_extract(lines: ExtractLines, policy: Optional[Policy], previous: Optional[str], expect: Expect = Expect(),
                   allow_later_start: bool = False, allow_incomplete: bool = False,
                   memory: Collection[Fields] = ()) -> tuple[Fields, Optional[Policy]]:
    """Returns what the extract proves, and the trust file after its steps. memory has the marks of earlier checks.

    A valid extract may still lack something, so look at the member `inconclusive` too."""
    new = Extract(lines, [mark["log"]["next"] for mark in memory if "log" in mark])
    old = None if previous is None else read_previous(previous)
    marks = [mark for mark in memory if mark["origin"] == new.note.origin]
    keys = check_signatures(new, old, policy, marks) if policy else None  # 15
    fates = collections.Counter(fate for _, fate in new.fates.items())
    unbroken = (new.selected == new.last_selected - new.first_selected + 1 and "partial" not in new.selection
                and new.filter.keys() <= {"time_from", "time_to"})
    result = {
        "chain": new.chain, "selection": new.selection, "origin": new.note.origin, "size": new.size, "root": new.note.root.hex(),
        "trusted": policy is not None, **(keys.members if keys else {}), "entries": len(new.entries), "explanations": len(new.explanations),
        "unbroken": {"first": new.first_selected, "last": new.last_selected} if unbroken else None,
        "proven": unbroken_span(new) if unbroken else None,
        **{fate: fates[fate] for fate in ("redacted", "expired", "lost")}, "withheld": new.withheld,
        "unexplained": [sequence for sequence, fate in new.fates.items() if fate == "unexplained"],
        "previous": None if old is None else continued(old, new, allow_later_start or bool(expect.start)),
    }
    if new.complete:
        result.update(proven=tallied_span(new), tallied=True)
    if new.complete and new.entries and False in new.views:
        result["no_views"] = True
    signed = signed_at(new, keys.cosigned if keys else [])
    if old:
        new.history.merge(old.history)
        new.history.check_claims()
    result.update(break_members(breaks_of(new, old, signed)))
    if result["proven"] and "from" not in result["proven"]:
        result["began" if new.history.began else "began_by"] = timestamp(new.history.began or new.history.oldest())
    check_expected(result, expect)
    result.update(check_content(new, expect, signed, lambda sequence, fate: True))
    if old:
        sort_findings(result, new, old, expect, signed)
    if expect.intact:
        check_intact(result)
    doubts: dict[str, str] = {}
    if keys:
        compare_marks(new, result, marks)
        doubts.update(doubts_about_keys(new, result, keys, memory))
        doubts.update(doubts_about_extent(result, memory, expect, allow_later_start, allow_incomplete))
    may_withhold = not new.complete and (allow_incomplete or not keys)  # anyone can make a file look like a report's
    if not (may_withhold and new.withheld and False in new.views):
        doubts.update(doubts_about_content(new, expect))
    if doubts:
        result["inconclusive"] = list(doubts)
        result["summary"] = ["%s%s." % ("Also, " if i else "Inconclusive: ", text) for i, text in enumerate(doubts.values())]
    else:
        result["summary"] = list(summary(new, result, expect, marks))
    if keys and not doubts and (mark := new_mark(new, result, keys, marks)):
        result["mark"] = mark
    return result, keys.followed if keys else None


# --- Section 15: earlier checks, doubts, and the verdict.

def logs_of(marks: Collection[Fields], workspace: Optional[str] = None) -> list[Fields]:
    """Returns the marked logs of a workspace, or of all. The last one reaches furthest."""
    logs = [mark["log"] for mark in marks if "log" in mark and workspace in (None, mark["log"]["workspace"])]
    return sorted(logs, key=lambda log: (log["to"], log["erasure"], log["expired"]))


def compare_marks(extract: Extract, result: Fields, marks: list[Fields]) -> None:
    contradicts = "the extract contradicts one that you have checked before, so keep both as evidence: "
    for mark in marks:
        need(mark["size"] != result["size"] or mark["root"] == result["root"],  # M2
             contradicts + "the first %d entries of the log have changed", mark["size"])
    for log in logs_of(marks):
        problem = contradicts + "the log up to %s has " % minute_of(log["to"])
        root = extract.roots_at.get(log["next"])
        need(root is None or root.hex() == log["root"], problem + "changed")  # M3
        if "tallied" not in result or result["proven"]["workspace"] != log["workspace"]:
            continue
        reaches = log["next"] <= extract.selection["to"] or result["proven"]["to"] >= log["to"]
        need(root or not (extract.selection["from"] < log["next"] and reaches), problem + "lost an event")  # M4
        _, later = next(extract.entries.items(log["next"]), (None, None))
        if later and (log["next"] or "from" not in log):
            need(timestamp(later.time) >= log["to"], problem + "gained an event")  # M5


def doubts_about_keys(extract: Extract, result: Fields, keys: Keys, memory: Collection[Fields]) -> Iterator[tuple[str, str]]:
    limit = time.time_ns() + 300 * 10**9
    ends_ahead = "tallied" in result and result["proven"]["to"] > timestamp(limit)
    if ends_ahead or any(step.size > extract.size or step.time > limit for step in keys.taken):
        yield "future", ("its end or a change of its keys lies in the future, or beyond the log. If this computer's clock is right, "
                         "the file may be forged: keep your trust file, and ask for a new extract")
    sizes = [mark["size"] for mark in memory if mark["origin"] == result["origin"]]
    if "keys_retired" in result and extract.size not in sizes:
        yield "retired", ("only retired keys have signed it, so anyone who has those keys could have forged it. They were replaced by %s. "
                          "Keep your trust file, and ask for a new extract" % minute_of(result["keys_retired"]))
    if memory and not sizes or keys.recalled is None:
        yield "other_log", ("your earlier checks were of another log%s. A restore or takeover looks like this, but so does a forgery. "
                            "Ask the provider what happened. To accept the new log, run verify.py with --trust and --forget"
                            % remains(extract, result, memory))


def remains(extract: Extract, result: Fields, memory: Collection[Fields]) -> str:
    """Says whether an extract of another log has the events of the last check."""
    starts_with_log = "tallied" in result and "from" not in result["proven"]
    logs = logs_of(memory, result["proven"]["workspace"]) if starts_with_log else []
    if not logs or not logs[-1]["next"]:
        return ""
    kept = extract.roots_at.get(logs[-1]["next"], b"").hex() == logs[-1]["root"]
    return ", whose events up to %s are %s in this one" % (minute_of(logs[-1]["to"]), "all" if kept else "not all")


def doubts_about_extent(result: Fields, memory: Collection[Fields], expect: Expect, allow_later_start: bool,
                        allow_incomplete: bool) -> Iterator[tuple[str, str]]:
    if "tallied" not in result:
        if not (expect.complete or expect.start or expect.end or allow_incomplete):
            yield "incomplete", ("its entries are genuine, but nothing proves that none was left out. Ask for a new extract of your "
                                 "whole workspace. If you asked for a selection, pass --allow-incomplete")
        return
    span = result["proven"]
    if not expect.workspace and logs_of(memory) and not logs_of(memory, span["workspace"]):
        yield "workspace", ("it is the log of %s, but your earlier checks were of %s. If you asked for this one, pass --expect-workspace"
                            % (name_of(span["workspace"]), name_of(logs_of(memory)[-1]["workspace"])))
    if "from" in span and not (expect.start or allow_later_start or allow_incomplete):
        yield "start", "it starts only on %s. If you asked for that, pass --expect-from" % minute_of(span["from"], round_up=True)
    logs = logs_of([mark for mark in memory if mark["origin"] == result["origin"]], span["workspace"])
    if logs and span["to"] < logs[-1]["to"] and not expect.end:
        yield "end", ("it ends on %s, before an extract that you have checked already. If you want this older one, pass --expect-to"
                      % minute_of(span["to"]))


def doubts_about_content(extract: Extract, expect: Expect) -> Iterator[tuple[str, str]]:
    missing = ("unexplained", "lost") if extract.complete else ("unexplained",)
    unexcused = [sequence for sequence, gone, fate in extract.absences()
                 if fate in missing and not any(includes(kinds, gone.names[0][2]) for kinds, _ in expect.kept)]
    if not unexcused:
        return
    listed = ", ".join(map(str, unexcused[:20])) + (" and %d more" % (len(unexcused) - 20) if len(unexcused) > 20 else "")
    yield "absent", ("the content of %s is missing, and no erasure or expiry explains that (%s %s). Ask for a new extract. "
                     "If this one is from before release 0.6, say for how long content must be kept, with --expect-kept"
                     % (number_of(len(unexcused), "event"), "entry" if len(unexcused) == 1 else "entries", listed))


def erasures_of(extract: Extract) -> dict[int, int]:
    """Returns the redactions that explain absences, by their targets, oldest first."""
    return {target: at for target, at in extract.redactions.items() if extract.fates.get(target) == "redacted"}


def erasures_hash(extract: Extract, last: int) -> str:
    return hashlib.sha256(b"".join(at.to_bytes(8, "big") for at in erasures_of(extract).values() if at <= last)).hexdigest()


def new_mark(extract: Extract, result: Fields, keys: Keys, marks: list[Fields]) -> Optional[Fields]:
    """Returns what to remember of a successful check, unless the marks have that already."""
    mark: Fields = {name: result[name] for name in ("origin", "size", "root")}
    if keys.taken:
        mark["steps"] = [step.written for step in keys.taken]
    if "tallied" in result:
        mark["log"] = {**result["proven"], "next": extract.next, "root": root_of_subtrees(extract.up_to_newest).hex(),
                       "erasure": max(erasures_of(extract).values(), default=0), "erasures": erasures_hash(extract, extract.size),
                       "expired": result["expired"]}
    known = any(old["size"] == mark["size"] and mark.get("log") in (None, old.get("log")) for old in marks)
    return mark if keys.taken or not known else None


def minute_of(moment: str, round_up: bool = False) -> str:
    """Returns a TIME for people."""
    seconds = calendar.timegm(time.strptime(moment[:16], "%Y-%m-%dT%H:%M"))
    at = time.gmtime(seconds + 60 if round_up and moment[17:] != "00.000000000Z" else seconds)
    return "%d %s" % (at.tm_mday, time.strftime("%B %Y, %H:%M UTC", at))


def name_of(workspace: str) -> str:
    return workspace if re.fullmatch("[a-z0-9._-]+", workspace) else json.dumps(workspace)


def verdict(result: Fields) -> str:
    entries = "%d %s" % (result["entries"], "entry" if result["entries"] == 1 else "entries")
    span = result["proven"]
    if not result["trusted"]:
        return "This extract has %s. Without a trust file, nothing shows that it is genuine: anyone could have made it up." % entries
    if not span:
        return "This extract of %s is genuine. It is a selection, so others may have been left out." % entries
    subject = "The log of " + name_of(span["workspace"]) if "tallied" in result else "The log"
    if "from" not in span:
        return "%s is genuine and complete up to %s." % (subject, minute_of(span["to"]))
    if span["from"][:16] == span["to"][:16]:
        return "%s is genuine, but complete only for a part of one minute, on %s." % (subject, minute_of(span["to"]))
    return "%s is genuine and complete from %s up to %s." % (subject, minute_of(span["from"], round_up=True), minute_of(span["to"]))


def summary(extract: Extract, result: Fields, expect: Expect, marks: list[Fields]) -> Iterator[str]:
    """Yields the verdict of an extract without doubts, and then what is new."""
    yield verdict(result)
    last = None
    if "tallied" in result and result["trusted"]:
        logs = logs_of(marks, result["proven"]["workspace"])
        last = logs[-1] if logs and logs[-1]["to"] <= result["proven"]["to"] else None
        if not last:
            yield "It has %s." % number_of(result["entries"], "event")
        elif last["to"] == result["proven"]["to"]:
            yield "It ends at the same time as your last check. If you expected a later end, ask for a new extract."
        else:
            events = sum(1 for _ in extract.entries.items(last["next"]))
            yield "It has %s since your last check, which reached %s." % (number_of(events, "new event"), minute_of(last["to"]))
    for clause in (*late_start(result, expect), *losses(extract, result, last)):
        yield clause[0].upper() + clause[1:] + "."


def losses(extract: Extract, result: Fields, last: Optional[Fields]) -> Iterator[str]:
    """Yields clauses for what an extract lacks, except for what the last check has shown."""
    news = result.get("new", result)
    expired, erased, reasons = result["expired"], news["redacted"], news.get("erasure_reasons", [])
    noun = "further event" if last else "event"
    if last:
        saw_earlier = erasures_hash(extract, last["erasure"]) == last["erasures"]
        targets = [target for target, at in erasures_of(extract).items() if at > last["erasure"] or not saw_earlier]
        erased, reasons = len(targets), reasons_of(extract, targets)
        if result["proven"].get("from") == last.get("from"):
            expired -= last["expired"]
    elif "restored" in news:
        yield breaks_text(news.get("breaks", []))
    if "no_views" in result:
        yield "someone has removed the events' readable form"
    if news["lost"]:
        yield "the ledger has lost the content of " + number_of(news["lost"], "event")
    if result["unexplained"]:
        yield "the content of %s is absent, as you allow" % number_of(len(result["unexplained"]), "event")
    if expired > 0:
        yield "the content of %s has expired, under the provider's retention rules" % number_of(expired, noun)
    if erased:
        yield "the provider has erased the content of " + number_of(erased, noun) + quoted_reasons(reasons)


# --- Section 15: the previous extract, and the details.

def read_previous(previous: str) -> Extract:
    try:
        with open_input(previous) as file:
            return Extract(some(read_extract(file), "it is not an extract"))
    except Bad as bad:
        raise Bad("the previous extract: %s" % bad)


def continued(old: Extract, new: Extract, may_start_later: bool) -> Fields:
    """Returns the member `previous`."""
    try:
        return compare_extracts(old, new, may_start_later)
    except Bad as bad:
        if old.chain == new.chain and other_epoch(old.note.origin, new.note.origin):
            raise Bad(across_epochs(old, new, bad))
        raise


def across_epochs(old: Extract, new: Extract, bad: Bad) -> str:
    """Says why an extract doesn't continue one of another epoch."""
    epochs = "the two are from different epochs: " + new.history.change_text(old.history.current)
    start_again = "keep the previous one as evidence, and compare later extracts with this one"
    if new.previous == (old.size, old.note.root):
        return "%s; %s" % (bad, epochs)
    gone = sum(new.entries.get(sequence) != event for sequence, event in old.entries.items(new.selection["from"]))
    if gone:
        return "it lacks %d %s of the previous extract, and %s; %s" % (gone, "entry" if gone == 1 else "entries", epochs, start_again)
    return "%s; %s; if the provider can't prove that the log has grown, %s" % (bad, epochs, start_again)


def compare_extracts(old: Extract, new: Extract, may_start_later: bool) -> Fields:
    need(old.chain == new.chain, "it is of another ledger than the previous extract, and %s", new.history.start_text())  # 16
    need(old.size <= new.size, "the previous extract's checkpoint has %d entries, but this one only %d", old.size, new.size)  # 17
    size, root = (new.size, new.note.root) if old.size == new.size else new.previous or (None, None)
    need(size == old.size, "it has no consistency proof from the previous extract; export it again, with --previous")
    need(root == old.note.root, "the log has changed: its first %d entries no longer have the previous extract's root", old.size)
    first_event, _ = next(new.entries.items(), (new.size, None))
    first = min([first_event, *new.explanations])

    def before(sequence: int, event: Event, leads: bool) -> bool:
        occurred = event.time if event.client_time is None else event.client_time
        return (leads and (sequence < new.selection["from"] or timestamp(event.time) < new.filter.get("time_from", ""))
                or timestamp(occurred) < new.filter.get("event_time_from", ""))
    belied = any(before(sequence, event, True) for sequence, event in new.entries.items())  # 19
    earlier = 0
    for sequence, event in old.entries.items():
        if sequence in new.entries or sequence in new.explanations:  # 18
            continue
        if belied or not before(sequence, event, sequence < first):
            raise Bad("it is in the previous extract, but has disappeared from this one", sequence)
        earlier += 1
    next_period = any(old.filter.get(clock + "_to", "") == new.filter.get(clock + "_from") for clock in ("time", "event_time"))
    need(not earlier or may_start_later or next_period,  # 20
         "entries of the previous extract have disappeared (%d in all), and the later start is only the exporter's claim; "
         "if you asked for it, pass --allow-later-start", earlier)
    return {"size": old.size, "kept": len(old.entries) - earlier, "earlier": earlier}


def claims_period(result: Fields) -> bool:
    return not TIME_FILTERS.isdisjoint(result["selection"].get("filter", {}))


def clauses(findings: Fields, with_reasons: bool = False) -> Iterator[str]:
    """Describes a result, or its member `new` or `known`. The provider's own words come last, so that they can't bury anything."""
    if "restored" in findings:
        yield breaks_text(findings.get("breaks", []))
    if "no_content" in findings:
        yield no_content_text(findings["no_content"])
    if findings["lost"]:
        yield "the ledger has lost the content of " + number_of(findings["lost"], "event")
    if not findings["redacted"]:
        return
    erased = "the provider has erased the content of %s, last at %s" % (number_of(findings["redacted"], "event"), to_second(findings["last_erasure"]))
    yield erased + quoted_reasons(findings.get("erasure_reasons", [])) if with_reasons else erased


def quoted_reasons(reasons: list[str]) -> str:
    shown = [json.dumps(reason[:200]) for reason in reasons]
    if len(shown) > 3:
        shown[3:] = ["and others"]
    return " (reasons given: %s)" % ", ".join(shown) if shown else ""


def late_start(result: Fields, expect: Expect) -> Iterator[str]:
    """Yields a clause if the expected period may start before the log did."""
    if "" < expect.start < result.get("began", ""):
        yield "the log began only at %s, after the start that you expect" % to_second(result["began"])
    if "" < expect.start < result.get("began_by", ""):
        yield "nothing shows that the log began before %s, although you expect an earlier start" % to_second(result["began_by"])


def nothing_new(result: Fields, expect: Expect) -> str:
    """Returns the clause for an extract without news. Its reader may stop there, so it names what the check can't show."""
    text = "this extract shows no new restore, recovery, erasure or loss since the previous one"
    limits = []
    if earlier := result["previous"]["earlier"]:
        limits.append("it leaves out %d %s of that one, whose erasure wouldn't show" % (earlier, "entry" if earlier == 1 else "entries"))
    if not result["trusted"]:
        limits.append("without a trust file it proves nothing")
    elif not result["proven"] or claims_period(result) and not expect.end:
        limits.append("it isn't proven complete")
    return text + ", but " + ", and ".join(limits) if limits else text


def caveats(result: Fields, expect: Expect) -> Iterator[str]:
    """Yields lines with everything that the reader doesn't get, although the extract is valid."""
    views = ["someone has removed the events' readable form"] if "no_views" in result else []
    if "new" not in result:
        if missing := [*late_start(result, expect), *views, *clauses(result)]:
            yield "missing: " + "; ".join(missing)
        return
    if news := list(clauses(result["new"], with_reasons=True)):
        yield "new since the previous extract: " + "; ".join(views + news)
    else:
        yield "; ".join([*views, nothing_new(result, expect)])
    if old := [*late_start(result, expect), *clauses(result["known"])]:
        yield "not new: " + "; ".join(old)


def break_lines(result: Fields) -> Iterator[str]:
    """Says what breaks_text leaves out."""
    shown = result.get("breaks", [])[-20:]
    if len(shown) > 1:
        for found in shown:
            yield "epoch %d: the log was %s" % (found["epoch"], break_text(found))
    if any(found["kind"] == "recovery" and "before" in found and not is_dated(found) for found in shown):
        yield "note: a recovery may be later than the entries around it, since it carries the last events into the new epoch"


def completeness(result: Fields, expect: Expect) -> str:
    """Says how far the extract proves that nothing was left out."""
    span = result["proven"]
    if "tallied" in result and result["trusted"]:
        content = "%d payloads absent without an explanation" % len(result["unexplained"])
        if expect.kept and "no_content" not in result:
            content = "its content for as long as you expect, apart from erasures"
        return ("proved: the extract is complete. It has every event of the workspace %s that the log holds %s, with %s; "
                "denials and requests for approval aren't covered" % (quoted(span["workspace"]), proven_text(result), content))
    if "tallied" in result:
        return "not proved: that nothing was left out. The extract only agrees with its own tallies"
    if claims_period(result) and span:
        return "not proved: that the claimed period is complete. The extract has every entry only %s" % proven_text(result)
    if claims_period(result):
        return "not proved: that the claimed period is complete, or any part of it"
    if not result["unbroken"]:
        return "not proved: that nothing was left out. Only an unbroken range proves that, or a workspace's extract with tallies"
    proved = "proved" if result["trusted"] else "not proved"
    times = ", " + proven_text(result) if span else ""
    return "%s: nothing was left out from entry %d to entry %d%s" % (proved, *result["unbroken"].values(), times)


def describe_extract(result: Fields, expect: Expect = Expect()) -> Iterator[str]:
    if "keys_retired" in result:
        yield retired_warning(result["keys_retired"])
    yield from caveats(result, expect)
    if result["unbroken"] and expect.end:
        yield "proved: no entry of the period that you expect is missing"
    leads = claims_period(result) or "tallied" in result
    if leads:
        yield completeness(result, expect)
    if "tallied" in result and result["trusted"]:
        yield ("you still trust: a quorum of the signing nodes. A false count would be in the log, where any full verification finds it. "
               "They could also cut the log back, or sign a second one for you. "
               "Only a receipt, an earlier extract or an outside monitor can show that")
    yield ("extract: %(entries)d entries of chain %(chain)s, and %(explanations)d that are tallies or explain absent payloads; "
           "log %(origin)s, size %(size)d, root %(root)s" % result)
    yield "the exporter claims to have selected: %s" % quoted(result["selection"])
    for name in ("person", "others", "text", "where"):
        if name in result["selection"].get("filter", {}):
            yield "not checked: whether the entries match the filter %s" % name
    proved = "proved" if result["trusted"] else "not proved"
    if not result["trusted"]:
        yield "warning: the extract is consistent, but without --trust, anyone could have made it up"
    yield "%s: each entry is in the log, unchanged" % proved
    if not leads:
        yield completeness(result, expect)
    if previous := result["previous"]:
        how = "still has the entries of" if "restored" in result["new"] else "has only grown since"
        yield "%s: the log %s the previous extract, at size %d" % (proved, how, previous["size"])
        yield "previous extract: %(kept)d of its entries are in this one" % previous
        if previous["earlier"] and expect.start:
            yield "not compared: its other %(earlier)d entries, which are before the start that you expect" % previous
        elif previous["earlier"]:
            yield ("not compared: its other %(earlier)d entries. That this extract starts later is only the exporter's claim: "
                   "unless you asked for that, someone may have removed entries" % previous)
    yield from break_lines(result)
    if "key_changes" in result:
        yield ("keys: they have changed in %s that the previous keys have signed, the last at %s. Only a check that remembers "
               "this one refuses the retired keys. For receipts, update your trust file with --follow" % (number_of(result["key_changes"], "step"), result["keys_changed"]))
    for fate in ("redacted", "expired", "lost"):
        if result[fate]:
            yield "%s: %d payloads" % (fate, result[fate])
    erasures = {"a new": result["new"], "an earlier": result["known"]} if "new" in result else {"an": result}
    for which, findings in erasures.items():
        for reason in findings.get("erasure_reasons", []):
            yield "the provider gave this reason for %s erasure: %s" % (which, json.dumps(reason[:200]))
    if result["withheld"]:
        yield "warning: %(withheld)d payloads are marked as withheld. Anyone can add that mark, and only period reports use it" % result
    if result["unexplained"] and "no_content" not in result:
        yield "absent, but older than the period that you expect: %d payloads" % len(result["unexplained"])
    elif result["unexplained"]:
        yield ("unexplained: the payloads of entries %s are absent. They may have expired by a sweep that you may not see, "
               "or someone may have removed them" % ", ".join(map(str, result["unexplained"])))


# --- The command line.

UNCHECKED = "not checked: policy verdicts, ML-DSA-44 signatures and more; see the start of verify.py"


def signed_text(file: BinaryIO) -> bytes:
    """Reads a signed file without the changes of Windows and mail programs. The signed text itself is verified."""
    data = bytearray()
    for piece in decoded(chunks(file)):
        data += piece
        need(len(data) <= 16 << 20, "a receipt, checkpoint or trust file has more than 16 MiB")
    said = utf8(bytes(data), "the file").lstrip("\ufeff")
    return re.sub("\r\n?", "\n", said).rstrip(" \t\n").encode() + b"\n"


def read_text(path: str) -> bytes:
    with open(path, "rb") as file:
        return signed_text(file)


def write_trust_file(path: str, policy: Policy) -> None:
    """Replaces a file at once, since it may be the user's only trust file."""
    data = policy.text().encode("utf-8", "surrogateescape")
    Policy(data)  # refuses a file that has grown too large
    exists = os.path.exists(path)
    if exists:
        try:
            Policy(read_text(path))
        except Bad:
            raise Bad("--follow would replace %s, which is not a trust file: give another file" % path)
    with open(path + ".new", "wb") as file:
        if exists:
            os.chmod(file.name, os.stat(path).st_mode)
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    os.replace(path + ".new", path)


class Inconclusive(Exception):
    """Nothing is known to be wrong, but the check is no success."""


class Memory:
    """The marks that concern one trust file, in the files that `exonode verify` uses too."""

    def __init__(self, trust_file: str, policy: Policy) -> None:
        home = os.environ.get("HOME")
        config = {"win32": os.environ.get("APPDATA"), "darwin": home and os.path.join(home, "Library", "Application Support")}
        base = config.get(sys.platform, os.environ.get("XDG_CONFIG_HOME") or home and os.path.join(home, ".config"))
        self.folder = os.path.join(base, "exonode", "verified") if base else ""
        self.ledgers = {self.short_hash(split_origin(key.name)[0]) for key in policy.logs}
        self.path = self.short_hash(os.path.abspath(trust_file)) if os.path.isfile(trust_file) else None

    @staticmethod
    def short_hash(said: str) -> str:
        return hashlib.sha256(said.encode("utf-8", "surrogateescape")).hexdigest()[:16]

    def files(self) -> list[str]:
        try:
            names = sorted(os.listdir(self.folder))
        except OSError as err:
            if os.path.isdir(self.folder):
                raise Inconclusive("the memory of earlier checks can't be read: %s" % err)
            return []  # add reports a place that can't be used
        matches = (re.fullmatch(r"([^-]*)-([^-]*)-[^-]*\.json", name) for name in names)
        return [os.path.join(self.folder, match[0]) for match in matches if match and (match[1] in self.ledgers or match[2] == self.path)]

    def marks(self) -> list[Fields]:
        marks = []
        for path in self.files():
            said = ""
            with contextlib.suppress(OSError, ValueError), open(path, encoding="utf-8", newline="") as file:
                said = file.read()
            if not path.endswith(self.short_hash(said) + ".json"):
                raise Inconclusive("the memory of earlier checks is damaged: put %s back from a backup, or use --forget" % path)
            marks.append(json.loads(said))
        return marks

    def add(self, mark: Fields) -> None:
        said = quoted(mark)
        name = "%s-%s-%s.json" % (self.short_hash(split_origin(mark["origin"])[0]), self.path or "none", self.short_hash(said))
        try:
            os.makedirs(self.folder, 0o700, exist_ok=True)
            with tempfile.NamedTemporaryFile(dir=self.folder, delete=False) as file:
                file.write(said.encode())
                file.flush()
                os.fsync(file.fileno())
            os.replace(file.name, os.path.join(self.folder, name))
        except OSError as err:
            print("note: this check can't be remembered, so later ones won't be compared with it: %s" % err, file=sys.stderr)

    def forget(self) -> int:
        files = self.files()
        for path in files:
            os.remove(path)
        return len(files)


def is_of_report(path: str) -> bool:
    """Reports whether the user has named the extract in a period report, which is a selection."""
    folder, name = os.path.split(path)
    return name == "entries.jsonl" and os.path.exists(os.path.join(folder, "parameters.json"))


def check_extract(lines: ExtractLines, args: argparse.Namespace, expect: Expect) -> int:
    """Verifies an extract as the command line asks, and returns the exit status."""
    policy = Policy(read_text(args.trust)) if args.trust else None
    memory = Memory(args.trust, policy) if policy and not args.no_memory else None
    marks = memory.marks() if memory else []
    asks_for_report = is_of_report(args.export) and not logs_of(marks)  # the provider may have chosen the name
    with contextlib.redirect_stdout(io.StringIO()) as signers:
        result, followed = verify_extract(lines, policy, args.previous, expect, args.allow_later_start,
                                          args.allow_incomplete or asks_for_report, marks)
    doubts = result.get("inconclusive", ())
    if args.follow and followed and "future" not in doubts:
        need(re.match(r'[^,]*(\+steps|/3)",', lines.first), "the extract has no steps: ask for a new one")
        write_trust_file(args.follow, followed)
    details = ["", *describe_extract(result, expect), signers.getvalue() + UNCHECKED] if args.details else []
    print(json.dumps(result) if args.json else "\n".join(result["summary"] + details))
    if memory and "mark" in result:
        memory.add(result["mark"])
    return 5 if doubts else 0


def export_pieces(file: Input) -> Iterator[bytes]:
    """Yields an export as it was written, in pieces."""
    pieces = filter(None, decoded(file.from_start()))
    start = next(pieces, b"")
    whole = itertools.chain([start], pieces)
    if start.startswith(b"{"):
        return (line.replace(b"\r", b"") for line in bounded_lines(whole))
    return whole


class Joined(io.RawIOBase):
    """Makes a file of pieces."""

    def __init__(self, pieces: Iterator[bytes]) -> None:
        self.pieces = filter(None, pieces)
        self.piece = io.BytesIO()

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        if size := self.piece.readinto(buffer):
            return size
        self.piece = io.BytesIO(next(self.pieces, b""))
        return self.piece.readinto(buffer)


def export_start(file: Input) -> bytes:
    """Returns the first bytes of an export. It reads the rest too, so that damage is reported before anything else."""
    start = b""
    for piece in export_pieces(file):
        start += piece[:64 - len(start)]
    return start


def check_export(file: Input) -> Chain:
    """Verifies an export, and prints what it has."""
    chain = verify_chain(read_export(io.BufferedReader(Joined(export_pieces(file)))))
    print("chain %s: %d entries, %d of them redacted, %d signed by clients, %d with checkpoints; head %s, root %s"
          % (chain.id.hex(), chain.size, chain.redacted, chain.signatures, chain.checkpoints, chain.head.hex(), chain.root_at(chain.size).hex()))
    if chain.expired:
        print("expired: %d payloads, as the policy allowed" % chain.expired)
    if chain.lost:
        print("lost: %d payloads, among %s" % (chain.lost, "; ".join("entries %d to %d, as entry %d records" % loss for loss in chain.losses)))
    return chain


def workspace_argument(value: str) -> str:
    if not value:
        raise argparse.ArgumentTypeError("it is empty: give it a value, or omit it")
    return value


def time_argument(value: str) -> str:
    """Returns a date in UTC, a time in RFC 3339, or an age such as 1h, as TIME."""
    if age := re.fullmatch("([0-9]{1,4})([smhd])", value):
        seconds = int(age[1]) * {"s": 1, "m": 60, "h": 3600, "d": DAY}[age[2]]
        return timestamp(time.time_ns() - seconds * 10**9)
    match = re.fullmatch(r"(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(?:Z|([+-]\d\d:\d\d)))?", value.upper(), re.ASCII)
    with contextlib.suppress(OverflowError, ValueError):
        if match:
            day, clock, fraction, zone = match.groups("")
            moment = datetime.datetime.fromisoformat("%sT%s%s" % (day, clock or "00:00:00", zone or "+00:00"))
            return "%.19s.%sZ" % (moment.astimezone(datetime.timezone.utc).isoformat(), fraction.ljust(9, "0"))
    raise argparse.ArgumentTypeError("%r is not a date such as 2026-05-01, a time such as 2026-05-01T12:00:00Z, or an age such as 1h" % value)


def period_seconds(text: str) -> Optional[float]:
    if text == "forever":
        return float("inf")
    units = {name: length for short, word, length in PERIOD_UNITS for name in (short, word, word + "s")}
    parts = re.findall(r"([0-9]+) *([a-z]+)", text)
    if not re.fullmatch(r"([0-9]{1,9} *[a-z]+ *)+", text) or any(unit not in units for _, unit in parts):
        return None
    return sum(int(number) * units[unit] for number, unit in parts)


def kept_argument(value: str) -> list[tuple[str, float]]:
    items = []
    for item in value.split(","):
        kinds, has_kinds, words = item.rpartition("=")
        kinds = kinds.strip() if has_kinds else "*"
        seconds = period_seconds(words.strip().lower())
        if seconds is None or not re.fullmatch(r"\*|([a-z0-9_-]+\.)+(\*|[a-z0-9_-]+)", kinds):
            raise argparse.ArgumentTypeError('%r is no period for content: want one such as "13 months", "90d", "5min" or "forever", '
                                             'or "debug.*=30 days" for some kinds' % item)
        items.append((kinds, seconds))
    return items


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("export", nargs="?", help="an export of the whole chain, or an extract (`exonode export`)")
    parser.add_argument("--checkpoint", metavar="FILE", help="a checkpoint to compare with the export")
    parser.add_argument("--receipt", metavar="FILE", help="a receipt to verify")
    parser.add_argument("--previous", metavar="FILE", help="an earlier extract to compare with the extract")
    parser.add_argument("--allow-later-start", action="store_true",
                        help="accept an extract that claims to start after entries of --previous, and lacks them")
    parser.add_argument("--allow-incomplete", action="store_true", help="accept an extract that is only a selection")
    parser.add_argument("--details", action="store_true", help="say in full what the extract proves, and what that rests on")
    parser.add_argument("--no-memory", action="store_true", help="neither use nor add to what earlier checks have remembered")
    parser.add_argument("--forget", action="store_true", help="forget the earlier checks for --trust, to accept a new log")
    parser.add_argument("--expect-workspace", metavar="NAME", type=workspace_argument, help="fail unless the extract is of this workspace")
    parser.add_argument("--expect-complete", action="store_true", help="fail unless it is proven that no entry is missing")
    parser.add_argument("--expect-from", metavar="TIME", type=time_argument,
                        help="the start of the expected period (default: the log's start); implies --expect-complete")
    parser.add_argument("--expect-to", metavar="TIME", type=time_argument, help="its end, which is exclusive; implies --expect-complete")
    parser.add_argument("--expect-kept", metavar="[KIND=]PERIOD", type=kept_argument, action="append", default=[],
                        help="fail if a younger event lacks its content without a recorded erasure; may be repeated")
    parser.add_argument("--expect-intact", action="store_true",
                        help="fail on a restore, recovery, erasure or loss, unless --previous showed it too")
    parser.add_argument("--follow", metavar="FILE", help="if the extract verifies, write the trust file that its steps lead to")
    parser.add_argument("--json", action="store_true", help="print what the extract proves as JSON")
    parser.add_argument("--trust", metavar="FILE", help="the trust file (`exonode trust export`)")
    args = parser.parse_args()
    if args.forget and (args.export or args.receipt or not args.trust):
        parser.error("give --forget only --trust")
    if not args.export and (args.checkpoint or not args.receipt and not args.forget):
        parser.error("give an export, or only --receipt")
    kept = tuple(itertools.chain(*args.expect_kept))
    if len(dict(kept)) < len(kept):
        parser.error("--expect-kept has two periods for the same kinds")
    expect = Expect(args.expect_workspace or "", args.expect_complete, args.expect_from or "", args.expect_to or "", kept, args.expect_intact)
    if any(expect) and not args.trust:
        parser.error("the --expect flags need --trust: without a trust file, nothing is proven")
    if args.follow is not None and (args.follow in ("", "-") or not args.trust):
        parser.error("give --follow the file to write, and --trust the one to start from")
    if expect.end and expect.end <= expect.start:
        parser.error("the expected period must end after its start; the end is exclusive")
    if args.previous == "" or args.allow_later_start and not args.previous:
        parser.error("give the previous extract with --previous FILE")
    for stream in (sys.stdout, sys.stderr):  # entries may contain terminal control sequences
        stream.reconfigure(encoding="ascii", errors="backslashreplace")  # type: ignore[attr-defined]
    opened = contextlib.ExitStack()
    try:
        if args.forget:
            print("forgot " + number_of(Memory(args.trust, Policy(read_text(args.trust))).forget(), "check"))
            return 0
        file = opened.enter_context(open_input(args.export)) if args.export else None
        if file and (lines := read_extract(file)):
            if args.checkpoint or args.receipt:
                parser.error("an extract has its own checkpoint: omit --checkpoint and --receipt")
            return check_extract(lines, args, expect)
        start = export_start(file) if file else b""
        if args.previous or args.json or args.follow or any(expect) or args.trust and not (args.checkpoint or args.receipt):
            need(not args.export or start.startswith((b"exonode-export/", b'{"format":"exonode-export/', b"c2sp.org/")),
                 "the file is not an extract")
            parser.error("--previous, --follow, --json and the --expect flags are for an extract, and so is --trust without --checkpoint or --receipt")
        if not args.trust and (args.checkpoint or args.receipt):
            parser.error("use --trust with --checkpoint or --receipt")
        if args.trust:
            policy = Policy(read_text(args.trust))
        chain = check_export(file) if file else None
        if start.startswith(b"{"):
            print("warning: except for subject and actor, this script ignores the readable text of each line (`entry`), "
                  "which may be altered; `exonode verify --file` checks it")
        if args.checkpoint and chain:
            verify_checkpoint(Note(read_text(args.checkpoint)), policy, chain)
        if args.receipt:
            verify_receipt(read_text(args.receipt), policy, chain)
    except Inconclusive as err:
        print("verify.py: inconclusive: %s" % err, file=sys.stderr)
        return 5
    except (Bad, OSError) as err:
        print("verify.py: %s" % err, file=sys.stderr)
        return 1 if isinstance(err, Bad) else 2
    finally:
        opened.close()
    print(UNCHECKED)
    return 0


if __name__ == "__main__":
    sys.exit(main())
