"""Uses a release's Python client as an application would. It runs in a directory with trust.txt."""

from pathlib import Path

import exonode

ledger = exonode.Client(workspace="acme")
ack = ledger.submit("order.place", {"cents": 1250}, id="python-1", actor="user/7")
assert ledger.get(ack.sequence).data == {"cents": 1250}
assert ledger.submit("order.place", {"cents": 1250}, id="python-1", actor="user/7").sequence == ack.sequence

everything = list(exonode.Client().list(stop=ack.sequence + 1))
assert [entry.sequence for entry in everything] == list(range(ack.sequence + 1))

Path("python.tlog-proof").write_bytes(ledger.receipt(ack.sequence))
assert exonode.verify_receipt(Path("python.tlog-proof"), Path("trust.txt")).id == "python-1"
ledger.extract("python.jsonl", workspace="acme", complete=True)
