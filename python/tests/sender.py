"""An application for the trials of test/kit/takeover: sender.py TABLE ADDRESSES KIND. It records an event for each number in its input."""

from __future__ import annotations

import os
import sys

import psycopg

import exonode

table, addresses, kind = sys.argv[1:]
ledger = exonode.Client(addresses)
outbox = exonode.PostgresOutbox(os.environ["TEST_DATABASE_URL"], table=table)
outbox.create()

with psycopg.connect(os.environ["TEST_DATABASE_URL"]) as db, ledger.keep_draining(outbox):
    for line in sys.stdin:
        outbox.add(db, ledger.prepare(kind, {"n": int(line)}))
        db.commit()
        print(int(line), flush=True)
