"""Answers questions about verify.py: one JSON array [function, argument...] a line; text that begins with "hex:" is bytes."""

import contextlib
import copy
import copyreg
import io
import json
import sys

sys.path.insert(0, sys.argv[1])
import primitives
import verify


def plain(value):
    return value.hex() if isinstance(value, bytes) else value


def verified(data):
    return verify.verify_chain(verify.read_export(io.BytesIO(data)))


def chain(data):
    done = verified(data)
    return {"size": done.size, "head": done.head.hex(), "redacted": done.redacted}


def policy(data, note):
    verify.Policy(data).judge(verify.Note(note))


def checkpoint(export, note, policy):
    done = verified(export)
    verify.verify_checkpoint(verify.Note(note), verify.Policy(policy), done)


def receipt(data, policy, export):
    done = verified(export) if export else None
    verify.verify_receipt(data, verify.Policy(policy), done)


def command(*arguments):
    sys.argv[1:] = arguments
    with contextlib.redirect_stderr(sys.stdout):
        return verify.main()


def root(size):
    subtrees = []
    for i in range(size):
        verify.append_subtree(subtrees, 1, verify.leaf_hash(b"leaf " + i.to_bytes(8, "big")))
    return verify.root_of_subtrees(subtrees)


def header(data):
    verify.decode_header(data)


def envelope(data):
    verify.decode_envelope(data)


before = []  # the state of the chain before each entry
copyreg.pickle(primitives.Stored, lambda stored: (primitives.Stored, (), None, None, stored.items()))  # for deepcopy


def add(state, record):
    with verify.entry(state.size):
        verify.verify_entry(state, record, verify.Hashes(verify.header_hash(record.header), verify.envelope_hash(record.envelope or b"")))


def remember(data):
    """Verifies an export, and keeps what it was before each entry, for instead()."""
    export = verify.read_export(io.BytesIO(data))
    state = verify.Chain(export.chain)
    before.clear()
    for record in verify.records_of(export):
        before.append(copy.deepcopy(state))
        add(state, record)


def instead(sequence, header, envelope, beside):
    """Verifies another record in an entry's place, the last one of its chain."""
    add(copy.deepcopy(before[sequence]), verify.Record(sequence, header, envelope or None, beside or None))


class Said(io.StringIO):
    def reconfigure(self, **settings):
        pass


OWN = {f.__name__: f for f in (remember, instead, chain, policy, checkpoint, receipt, command, root, header, envelope)}

for line in sys.stdin:
    name, *arguments = json.loads(line)
    arguments = [bytes.fromhex(a[4:]) if isinstance(a, str) and a.startswith("hex:") else a for a in arguments]
    if name == "root_of_proof":
        arguments[3] = [bytes.fromhex(h) for h in arguments[3]]
    answer, said = {}, Said()
    try:
        with contextlib.redirect_stdout(said):
            answer["value"] = plain((OWN.get(name) or getattr(verify, name, None) or getattr(primitives, name))(*arguments))
    except verify.Bad as bad:
        answer = {"bad": str(bad), "entry": bad.entry}
    except Exception as crash:
        answer = {"bad": "", "entry": None, "crash": repr(crash)}
    answer["said"] = said.getvalue()
    print(json.dumps(answer), flush=True)
