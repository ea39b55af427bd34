"""Submits an event for each ID on standard input, and fails unless one watch delivers them all, in order."""

import sys
from concurrent.futures import ThreadPoolExecutor

import exonode

ledger = exonode.Client(source="python")
watch = ledger.watch(source="python")


def watched() -> list[str]:
    ids = []
    for entry in watch:
        ids.append(entry.id)
        if entry.id == "last":
            break
    return ids


with ThreadPoolExecutor() as pool, watch:
    seen = pool.submit(watched)
    sent = []
    for line in sys.stdin:
        sent.append(ledger.submit("app.tick", {}, id=line.strip()).id)
    assert seen.result(60) == sent
