"""An application with an outbox: sender.py TABLE ADDRESSES KIND. test/senders/doc.go describes its input and output."""

from __future__ import annotations

import functools
import json
import os
import sys
from typing import Any

import psycopg

import exonode

table, addresses, kind = sys.argv[1:]
url = os.environ["TEST_DATABASE_URL"]
ledger = exonode.Client(addresses)
outbox = exonode.PostgresOutbox(url, table=table)
outbox.create()


@functools.cache
def connection() -> psycopg.Connection[Any]:
    return psycopg.connect(url, autocommit=True, prepare_threshold=None)  # PgBouncer may not know a prepared statement


def handle(request: dict[str, Any]) -> None:
    events = [ledger.prepare(request.get("kind", kind), {"n": n}, causes=request.get("causes", ())) for n in request.get("numbers", ())]
    if request.get("retry"):
        ledger.drain(outbox, retry_refused=True)
    elif request.get("bare"):
        outbox.add(connection(), events[0])
    else:
        with connection().transaction():
            for event in events:
                outbox.add(connection(), event)


with ledger.keep_draining(exonode.PostgresOutbox(os.environ.get("DRAIN_DATABASE_URL", url), table=table)):
    for line in sys.stdin:
        request = json.loads(line)
        try:
            handle({"numbers": [request]} if isinstance(request, int) else request)
        except (exonode.Error, psycopg.Error) as error:
            connection.cache_clear()
            print(f"error: {error!r}", flush=True)
        else:
            print(line.strip(), flush=True)
