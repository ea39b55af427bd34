"""Records 30 payments for `exonode chaos test`, with the bug that the first argument names.

It writes the IDs that it means to send to ids.txt. After a restart, it begins again with the first payment.
"""

import http.client
import itertools
import json
import os
import socket
import sys
import time
import uuid

BUG = sys.argv[1]
NODES = itertools.cycle(os.environ["EXONODE_ADDR"].split(","))


def post(connection: http.client.HTTPConnection, event_id: str, payment: int) -> int:
    event = {"specversion": "1.0", "id": event_id, "source": "pay", "type": "pay.made", "data": {"payment": payment}}
    connection.request("POST", "/v1/events", json.dumps(event), {"Content-Type": "application/cloudevents+json"})
    response = connection.getresponse()
    response.read()
    return response.status


def attempt(event_id: str, payment: int) -> str:
    """Sends an event once. Returns the HTTP status, or says why there is none."""
    connection = http.client.HTTPConnection(next(NODES), timeout=2)
    timeout = "no connection"
    try:
        connection.connect()
        timeout = "no answer"
        return str(post(connection, event_id, payment))
    except socket.timeout:
        return timeout
    except (OSError, http.client.HTTPException):
        return "reset"
    finally:
        connection.close()


def record(event_id: str, payment: int) -> None:
    while True:
        outcome = attempt(event_id, payment)
        if outcome.startswith("2") or BUG == f"gives up after {outcome}":
            return
        if BUG in ("new ID for each retry", f"new ID after {outcome}"):
            event_id = str(uuid.uuid4())
        time.sleep(0.1)


def main() -> None:
    prefix = str(uuid.uuid4()) if BUG == "new IDs after a restart" else "pay"
    ids = [f"{prefix}-{payment}" for payment in range(30)]
    with open("ids.txt", "w") as file:
        file.write("\n".join(ids))
    for payment, event_id in enumerate(ids):
        record(event_id, payment)
        time.sleep(0.2)


main()
