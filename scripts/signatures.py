"""Verifies the signatures of events and checkpoints. Section numbers refer to docs/FORMAT.md."""

from __future__ import annotations

import base64
import contextlib
import copy
import hashlib
import re
import time
from typing import Any, NamedTuple, Optional, Union

from primitives import (Bad, base64_bytes, derive_key, ed25519_verify, encoded, json_object, need, need_secret, some,
                        utf8)

Fields = dict[str, Any]  # the fields of a header, an envelope or a JSON object


# --- Events (sections 4 and 9, people).

class Clients:
    """The client keys that the chain's entries register and revoke."""

    def __init__(self) -> None:
        self.keys: dict[str, tuple[str, bytes, bool]] = {}  # by id: principal, public key, is active
        self.asked: dict[int, tuple[str, int]] = {}  # by the sequence of a request: the id of its key, and its epoch

    def learn(self, kind: str, envelope: Fields) -> None:
        """Reads the keys in a genesis or recovery entry, or the key that an entry registers or revokes."""
        said = json_object(envelope["payload"])
        try:
            if kind == "auth.key.revoke":
                principal, public, _ = self.keys[said["key_id"]]
                self.keys[said["key_id"]] = (principal, public, False)
                return
            keys = [said]
            if kind == "chain.genesis":
                keys = json_object(said.get("document", "{}")).get("keys", [])
            elif kind == "chain.recover":
                keys = said.get("grants", [])
            for key in keys:
                if kind == "chain.recover":  # it revokes the principal's earlier keys
                    self.keys = {i: (who, public, good and who != key["principal"])
                                 for i, (who, public, good) in self.keys.items()}
                public = bytes.fromhex(key["public_key"])
                key_id = hashlib.sha256(b"exonode/key-id/1\n" + public).hexdigest()[:16]
                need_secret(public)
                self.keys[key_id] = (key["principal"], public, True)
        except (AttributeError, KeyError, TypeError, ValueError) as err:
            raise Bad("its payload does not identify a key and its owner: %r" % err)

    def signed(self, header: Fields, kind: Optional[str], envelope: Fields,
               beside: Optional[Fields]) -> bool:
        """Verifies the signature of an entry that names a key. Returns False if the signature was redacted."""
        key_id, verdict = header["client key id"], header["verdict"] or {}
        principal, public, good = self.keys.get(key_id, ("", b"", False))
        asked, epoch = self.asked.get(verdict.get(9, 0), ("", header["epoch"]))
        need(principal == header["principal"] and (good or asked == key_id),  # it may be revoked by now
             "it names key %s, which is not an active key of %s",
             key_id, header["principal"])
        if kind == "governance.escalate":
            self.asked[header["sequence"]] = key_id, epoch
        signed = beside if kind == "governance.escalate" else envelope
        if not signed:
            return False
        about = event_of(header, kind, envelope)
        if kind == "governance.deny":
            need(re.fullmatch("[0-9a-f]{64}", about.get("digest", "")), "it does not identify the event that it denies")
            digests = [bytes.fromhex(about["digest"])]
        else:
            epochs = range(epoch, max(epoch - 4, -1), -1)
            digests = [event_digest(header, epoch, about, signed) for epoch in epochs]
        need(any(ed25519_verify(public, digest, signed["client signature"] or b"") for digest in digests),
             "it names key %s, but has no valid signature of it", key_id)
        return True


def event_of(header: Fields, kind: Optional[str], envelope: Fields) -> Fields:
    """Returns the fields of an entry's event. For an approval request or a denial, that is the event in question."""
    if kind in ("governance.escalate", "governance.deny"):
        return {name: value for name, value in json_object(envelope["payload"]).items() if type(value) is str}
    return {**header, "content_type": header["envelope"].get(2), "data_schema": header["envelope"].get(3)}


def event_digest(header: Fields, epoch: int, about: Fields, envelope: Fields) -> bytes:
    """Returns the digest that a client signs. about has the event's fields, as returned by event_of."""
    verdict = header["verdict"] or {}
    values = (
        header["chain id"], epoch, *map(about.get, ("workspace", "source", "id", "kind")), header["subject"],
        envelope["payload"], envelope["salt"], about.get("content_type"), about.get("data_schema"), verdict.get(4),
        header["causes"], header["priority"], header["client time"], header["extensions"], header["client key id"])
    return derive_key("exonode 2026 v1 event digest", encoded({i: v for i, v in enumerate(values) if v is not None}))


# --- Checkpoints (section 11), as specified at https://c2sp.org: signed-note, tlog-checkpoint, tlog-cosignature and
# tlog-policy. ML-DSA-44 signatures are ignored.

LOG, COSIGNER, ML_DSA = 1, 4, 6  # key types, and their lengths in bytes
LENGTH = {LOG: 32, COSIGNER: 32, ML_DSA: 1312}


class Key(NamedTuple):
    name: str
    id: bytes
    type: int
    public: bytes

    def vkey(self) -> str:
        return "%s+%s+%s" % (self.name, self.id.hex(), base64.b64encode(bytes([self.type]) + self.public).decode())


Group = tuple[int, list[str]]  # its threshold and members


def make_key(name: str, kind: int, public: bytes) -> Key:
    if kind != ML_DSA:
        need_secret(public)
    data = name.encode("utf-8", "surrogateescape") + b"\n" + bytes([kind]) + public
    return Key(name, hashlib.sha256(data).digest()[:4], kind, public)


def read_key(vkey: str) -> Key:
    match = some(re.fullmatch(r"([^\s+]+)\+([0-9a-fA-F]{8})\+(.+)", vkey), "%r is not a key (vkey)", vkey)
    name, data = match[1].encode("utf-8", "surrogateescape"), base64_bytes(match[3])
    need(len(name) <= 255 and len(data) == 1 + LENGTH.get(data[0], -1), "%r: the key has an unknown type", vkey)
    key = make_key(match[1], data[0], data[1:])
    need(key.id.hex() == match[2].lower(), "%r: the key's id is wrong", vkey)
    return key


NOTE = (r"(([^\n]+)\n(0|[1-9][0-9]{0,18})\n([^\n]+)\n(?:[^\n]+\n)*)"  # origin, size, root and extensions
        r"\n((?:\u2014 [^\s+]+ [^\s]+\n)+)")  # signatures, each with the name of its key


def read_signatures(lines: str) -> list[tuple[str, bytes, bytes]]:
    """Returns the name, key id and signature of each line. The caller has checked that there are three items."""
    need(lines.count("\n") <= 100, "there are more than 100 signatures")
    signatures = []
    for line in lines.split("\n")[:-1]:
        _, name, encoded_signature = line.split(" ")
        signature = base64_bytes(encoded_signature)
        need(len(name.encode()) <= 255 and len(signature) > 4, "%r is not a signature line", line)
        signatures.append((name, signature[:4], signature[4:]))
    return signatures


class Note:
    def __init__(self, data: bytes) -> None:
        need(len(data) <= 262144, "the note has %d bytes; the limit is 262,144", len(data))
        written = utf8(data, "the note")
        match = some(re.fullmatch(NOTE, written), "the note is not a checkpoint with signatures")
        need(not re.search("[\x00-\x09\x0b-\x1f]", written), "the note contains control characters")
        self.text, self.origin, self.size, self.root = match[1], match[2], int(match[3]), base64_bytes(match[4])
        need(len(self.origin.encode()) <= 255 and self.size < 2**63 and len(self.root) == 32,
             "the note's text is not a checkpoint")
        need(self.size > 0 or self.root == hashlib.sha256().digest(), "the root of the empty tree is wrong")
        self.signatures = read_signatures(match[5])
        self.ignored: set[Key] = set()

    def signed_by(self, key: Key) -> bool:
        """Reports whether the key signed the note. Any invalid signature of the key is an error."""
        signed = False
        for name, key_id, signature in self.signatures:
            if (name, key_id) != (key.name, key.id):
                continue
            if key.type == ML_DSA:
                if key not in self.ignored:
                    print("ignored: the ML-DSA-44 signature of %s, which this program can't verify" % name)
                self.ignored.add(key)
                continue
            message = self.text.encode()
            if key.type == COSIGNER:
                moment, signature = int.from_bytes(signature[:8], "big"), signature[8:]
                need(moment < 2**63, "the cosignature of %s has a time of 2^63 or more", name)
                message = b"cosignature/v1\ntime %d\n" % moment + message
            need(ed25519_verify(key.public, message, signature), "the signature of %s is invalid", name)
            signed = True
        return signed

    def time_of(self, key: Key) -> int:
        """Returns the newest time in the cosignatures of a key for which signed_by is true."""
        own = (signature for name, key_id, signature in self.signatures if (name, key_id) == (key.name, key.id))
        return max(int.from_bytes(signature[:8], "big") for signature in own)


DECIMAL = "(0|[1-9][0-9]{0,18})"
STEP = (r"(exonode key step v1\nafter %s\nsize %s\ntime %s\nlog (\S+)\n((?:voter \S+(?: \S+)?\n)+))"
        r"\n((?:\u2014 [^\s+]+ [^\s]+\n)*)" % (DECIMAL, DECIMAL, DECIMAL))
NODE = "exonode/node/"  # the start of a voter's name
CLUSTER = "cluster"  # the voters' group in a trust file


class Step:
    """The previous keys' announcement of the next ones."""

    def __init__(self, written: str) -> None:
        need(len(written.encode()) <= 262144, "a step has more than 262,144 bytes")
        need(not re.search("[\x00-\x09\x0b-\x1f]", written), "a step contains control characters")
        match = some(re.fullmatch(STEP, written), "a step is malformed")
        self.written, self.text = written, match[1]
        self.after, self.size, self.time = int(match[2]), int(match[3]), int(match[4])
        need(self.after < self.size < 2**63 and self.time < 2**63, "a step has wrong numbers")
        self.log = self.key(match[5])
        need(self.log.type == LOG, "a step's log key has the wrong type")
        self.origin = self.log.name
        self.voters = [[self.key(vkey) for vkey in line.split(" ")[1:]] for line in match[6].split("\n")[:-1]]
        previous = NODE
        for keys in self.voters:
            name = keys[0].name
            need([(k.name, k.type) for k in keys] == [(name, COSIGNER), (name, ML_DSA)][:len(keys)],
                 "a step's voter %r has the wrong keys", name)
            need(name.startswith(NODE) and name > previous, "a step's voter %r is no node, or out of order", name)
            previous = name
        self.signatures = read_signatures(match[7])

    @staticmethod
    def key(vkey: str) -> Key:
        key = read_key(vkey)
        need(key.vkey() == vkey, "a step's key %r has the wrong form", vkey)
        return key

    def signed_by(self, key: Key) -> bool:
        """Is like Note.signed_by."""
        if key.type == ML_DSA:
            return False
        own = [signature for name, key_id, signature in self.signatures if (name, key_id) == (key.name, key.id)]
        for signature in own:
            need(ed25519_verify(key.public, self.text.encode(), signature),
                 "a change of keys is not proven: the signature of %s is invalid", key.name)
        return bool(own)


class SignedByRetired(Bad):
    """Retired keys have signed something that is later than their step."""


class Retired(NamedTuple):
    """Keys that a step has replaced. They vouch only up to its size and time."""

    size: int
    time: int
    threshold: int
    keys: list[Key]

    def log(self) -> list[Key]:
        return [key for key in self.keys if key.type != COSIGNER]

    def voters(self) -> list[list[Key]]:
        return [[key] for key in self.keys if key.type == COSIGNER]


def read_retired(items: list[str]) -> Retired:
    numbers = [int(item) for item in items[:3] if re.fullmatch(DECIMAL, item) and int(item) < 2**63]
    need(len(numbers) == 3, "policy: a line of retired keys lacks its size, time or threshold")
    retired = Retired(numbers[0], numbers[1], numbers[2], [read_key(vkey) for vkey in items[3:]])
    need(len({key.name for key in retired.log()}) == 1, "policy: a line of retired keys must have the keys of one log")
    need(len({keys[0].name for keys in retired.voters()}) == len(retired.voters()), "policy: a retired voter is listed twice")
    need(1 <= retired.threshold <= len(retired.voters()), "policy: a line of retired keys has a wrong threshold")
    return retired


class Voters:
    """The voters whose signatures make the chain's own checkpoints final (section 11)."""

    def __init__(self) -> None:
        self.origin = ""
        self.log: Optional[bytes] = None
        self.trusted: list[Any] = []  # the voters of the previous checkpoint

    def learn(self, kind: str, said: Fields) -> None:
        """Reads the log's key from the entries that set it."""
        if kind == "chain.genesis":
            need(type(said.get("origin", "")) is str, "it does not contain the log's origin")
            self.origin = said.get("origin", "").rpartition("/")[0]
        if kind == "chain.recover":
            self.trusted = []  # no previous voter is left to confirm the new ones
        key = said.get("new_key" if kind == "chain.rotate" else "log_key")
        need(key is None or re.fullmatch("[0-9a-f]{64}", str(key)), "it does not contain the log's key")
        self.log = self.log if key is None else bytes.fromhex(key)

    def final(self, note: Note, epoch: int, voters: Any) -> None:
        """Requires signatures of the log, of a majority of the voters, and of a majority of the previous voters."""
        log = some(self.log, "no earlier entry contains the log's key")
        need(note.origin == "%s/%d" % (self.origin, epoch), "its checkpoint belongs to another log")
        need(note.signed_by(make_key(note.origin, LOG, log)), "the log did not sign its checkpoint")
        need(type(voters) is list and voters, "it names no voters")
        for among in (voters, self.trusted):
            keys = [read_key(vkey) for voter in among for vkey in str(voter).split(" ")[1:2]]  # the second is ML-DSA-44
            signed = sum(note.signed_by(key) for key in set(keys))
            need(2 * signed > len(among) or not among, "%d of %d voters signed its checkpoint", signed, len(among))
        if all(" " in str(voter) for voter in voters):  # a voter without a key can't confirm others
            self.trusted = voters


class Policy:
    def __init__(self, data: bytes) -> None:
        self.logs: list[Key] = []
        self.quorum = ""
        self.named: dict[str, Union[Key, Group]] = {}  # witnesses' keys, and groups
        self.urls: dict[Key, str] = {}
        self.size = 0
        self.retired: list[Retired] = []
        need(len(data) <= 1 << 20, "policy: it has %d bytes; the limit is 1,048,576", len(data))
        need(data.endswith(b"\n"), "policy: the last line has no newline")
        need(not re.search(b"[\x00-\x08\x0b-\x1f\x7f]", data), "policy: it contains control characters")
        for line in data.decode("utf-8", "surrogateescape").split("\n"):
            what, *items = re.findall("[^ \t]+", line) or ["#"]
            size = re.fullmatch("# exonode size " + DECIMAL, line)
            if size and int(size[1]) < 2**63:
                self.size = max(self.size, int(size[1]))
            elif line.startswith("# exonode retired "):
                self.retired.append(read_retired(items[2:]))
            elif not what.startswith("#"):
                need(self.takes(what, items), "policy: the line %r is invalid, or conflicts with an earlier line", line)
        need(self.quorum, "policy: the quorum line is missing")

    def takes(self, what: str, items: list[str]) -> bool:
        """Reads a line. Returns False if the line is invalid."""
        if what == "log" and len(items) in (1, 2):
            key, known = read_key(items[0]), [k.public for k in self.logs]
            self.logs.append(key)
            self.urls[key] = "".join(items[1:])
            return key.type != COSIGNER and key.public not in known and len(known) < 1024
        if what == "witness" and len(items) in (2, 3):
            key, known = read_key(items[1]), [k.public for k in self.witnesses().values()]
            self.urls[key] = "".join(items[2:])
            return (key.type != LOG and key.public not in known and len(known) < 1024
                    and self.define(items[0], key))
        if what == "group" and len(items) >= 3:
            name, wanted, *members = items
            need(re.fullmatch("any|all|[1-9][0-9]{0,4}", wanted), "policy: group %s has no threshold", name)
            threshold = {"any": 1, "all": len(members)}.get(wanted) or int(wanted)
            taken = [m for value in self.named.values() if not isinstance(value, Key) for m in value[1]]
            groups = len(self.named) - len(self.witnesses())
            return (groups < 1024 and threshold <= len(members) <= 1024 and len(members) == len(set(members))
                    and all(m in self.named for m in members) and not set(members) & set(taken)
                    and self.define(name, (threshold, members)))
        if what == "quorum" and len(items) == 1 and not self.quorum:
            self.quorum = items[0]
            return self.quorum == "none" or self.quorum in self.named
        return False

    def define(self, name: str, value: Union[Key, Group]) -> bool:
        fine = name != "none" and name not in self.named
        self.named[name] = value
        return fine

    def witnesses(self) -> dict[str, Key]:
        return {name: value for name, value in self.named.items() if isinstance(value, Key)}

    def reached(self, name: str, cosigned: list[str]) -> bool:
        value = self.named[name]
        if isinstance(value, Key):
            return name in cosigned
        threshold, members = value
        return sum(self.reached(m, cosigned) for m in members) >= threshold

    def lacks(self, signed: Union[Note, Step], quorum: str) -> str:
        """Says which signatures a note or a step lacks, or returns "". An invalid signature is an error."""
        by_log = [signed.signed_by(key) for key in self.logs if key.name == signed.origin]
        cosigned = self.cosigners(signed)
        if not any(by_log):
            return "of %s has no Ed25519 signature of a log in the trust file" % signed.origin
        if quorum != "none" and not self.reached(quorum, cosigned):
            return "lacks cosignatures for the policy's quorum; it has those of %s" % (", ".join(cosigned) or "nobody")
        return ""

    def cosigners(self, signed: Union[Note, Step]) -> list[str]:
        return [name for name, key in self.witnesses().items() if signed.signed_by(key)]

    def judge(self, note: Note) -> list[int]:
        """Requires the signatures that the policy asks for, and prints the signers. Returns their cosignatures' times."""
        lacks = self.lacks(note, self.quorum)
        need(not lacks, "the checkpoint %s", lacks)
        cosigned = self.cosigners(note)
        print("checkpoint of %s, %d entries, root %s: signed by the log, cosigned by %s"
              % (note.origin, note.size, note.root.hex(), ", ".join(cosigned) or "nobody"))
        return [note.time_of(self.witnesses()[name]) for name in cosigned]

    def at_time_of(self, note: Note, newest: int) -> tuple[Policy, Optional[Retired]]:
        """Returns the policy that should judge a kept proof whose latest entry has the time newest.

        That is this one, unless only retired keys have signed. Those are returned too."""
        if not self.lacks(note, self.quorum):
            return self, None
        exceeded = None
        for retired in reversed(self.retired):
            if retired.log()[0].name != note.origin:
                continue
            before = self.replaced(retired.log(), retired.voters(), retired.threshold)
            with contextlib.suppress(Bad):  # an invalid signature rules out only these keys
                if before.lacks(note, self.quorum):
                    continue
                if note.size <= retired.size and newest <= retired.time:
                    return before, retired
                exceeded = exceeded or retired
        if exceeded:
            until = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(exceeded.time // 10**9))
            raise SignedByRetired("retired keys have signed it, but they were enough only until %s, and for the first %d entries; "
                                  "it may be forged, so keep your trust file" % (until, exceeded.size))
        return self, None

    def follow(self, step: Step) -> Policy:
        """Verifies a step, and returns the policy with its keys. Returns this one if it ignores the step."""
        log = [key for key in self.logs if key.name == step.origin]
        cluster = self.named.get(CLUSTER)
        if not self.size or cluster is None or isinstance(cluster, Key) or not log or step.size <= self.size:
            return self
        need(step.after <= self.size, "a change of keys is not proven: the step at size %d is missing", step.after)
        lacks = self.lacks(step, CLUSTER)
        need(not lacks, "a change of keys is not proven: the step %s", lacks)
        within = self.within(CLUSTER)
        known = {key for name, key in self.witnesses().items() if name in within}
        unchanged = log == [step.log] and known == {key for keys in step.voters for key in keys}
        followed = copy.copy(self) if unchanged else self.changed(step, log, cluster)
        followed.size = step.size
        return followed

    def changed(self, step: Step, log: list[Key], cluster: Group) -> Policy:
        """Returns the policy with a step's keys. log and cluster are this one's."""
        required, members = cluster
        voters = [self.voter(member) for member in members]
        need(len({key.name for key in voters}) == len(voters), "the trust file's group cluster has a voter twice")
        threshold = len(step.voters) // 2 + 1
        if required > len(voters) // 2 + 1:
            threshold = max(threshold, len(step.voters) - (len(voters) - required))
        unchecked = self.replaced([step.log], step.voters, threshold)
        followed = Policy(unchecked.current_lines().encode("utf-8", "surrogateescape"))
        followed.retired = list(self.retired)
        if {*log, *voters} != {step.log, *(keys[0] for keys in step.voters)}:
            followed.retired.append(Retired(step.size, step.time, required, log + voters))
        return followed

    def voter(self, name: str) -> Key:
        """Returns the Ed25519 key of a member of the voters' group, which must be as it was exported."""
        value = self.named[name]
        members = [name] if isinstance(value, Key) or value[0] != 1 else value[1]
        keys = [key for member, key in self.witnesses().items() if member in members]
        ed25519 = [key for key in keys if key.type == COSIGNER]
        one_node = len({key.name for key in keys}) == 1 and keys[0].name.startswith(NODE)
        need(one_node and len(keys) == len(members) and len(ed25519) == 1,
             "a change of keys is not proven: in the trust file's group cluster, %r is not one voter as it was exported", name)
        return ed25519[0]

    def within(self, name: str) -> set[str]:
        """Returns a name, and those of all that it contains."""
        value = self.named.get(name)
        members = [] if value is None or isinstance(value, Key) else value[1]
        return {name}.union(*map(self.within, members))

    def replaced(self, log: list[Key], voters: list[list[Key]], threshold: int) -> Policy:
        """Returns a copy with other keys for one log, and other voters."""
        other = copy.copy(self)
        other.logs = []
        other.urls = dict(self.urls)
        for key in self.logs:
            if key.name != log[0].name:
                other.logs.append(key)
            elif log[0] not in other.logs:
                other.logs += log
                other.urls.update({new: self.urls.get(key, "") for new in log})
        other.named = {}
        nodes = [keys[0].name.removeprefix(NODE) for keys in voters]
        definitions: list[tuple[str, Union[Key, Group]]] = []
        for node, keys in zip(nodes, voters):
            names = [node + ("/ed25519" if key.type == COSIGNER else "/ml-dsa-44") for key in keys]
            definitions += zip(names, keys)
            definitions.append((node, (1, names)))
            other.urls.update({key: "" for key in keys})
        definitions.append((CLUSTER, (threshold, nodes)))
        within = self.within(CLUSTER)
        definitions += [(name, value) for name, value in self.named.items() if name not in within]
        for name, value in definitions:
            need(other.define(name, value), "a change of keys is not proven: the trust file already has the name %r", name)
        return other

    def current_lines(self) -> str:
        """Returns the file without its comments."""
        lines = ["log %s %s" % (key.vkey(), self.urls.get(key, "")) for key in self.logs]
        lines += ["witness %s %s %s" % (name, key.vkey(), self.urls.get(key, "")) for name, key in self.witnesses().items()]
        lines += ["group %s %d %s" % (name, value[0], " ".join(value[1]))
                  for name, value in self.named.items() if not isinstance(value, Key)]
        lines.append("quorum " + self.quorum)
        return "".join(line.rstrip(" ") + "\n" for line in lines)

    def text(self) -> str:
        """Returns the whole file."""
        size = "# exonode size %d\n" % self.size if self.size else ""
        retired = ["# exonode retired %d %d %d %s\n" % (r.size, r.time, r.threshold, " ".join(key.vkey() for key in r.keys))
                   for r in self.retired]
        return size + self.current_lines() + "".join(retired)
