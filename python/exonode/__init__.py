"""The client of Exonode: submit events, ask before a function runs, read entries and verify receipts.

    ledger = exonode.Client()
    ledger.submit("refund.issue", {"cents": 1250}, id="refund-17")

docs/apps/PYTHON.md in Exonode's repository is the guide.
"""

from ._ack import Ack
from ._client import Client
from ._draining import Draining
from ._entries import Entry, Listing, Watch
from ._errors import (BatchError, Conflict, Denied, EncodingError, Error, InvalidReceipt, NotFound, NoTransaction,
                      Pending, Queued, Refused, SettingsError, Taken, Unauthorized, Unavailable)
from ._events import Event
from ._history import Acknowledged, HistoryChange
from ._outbox import Drained, Outbox, Restored
from ._postgres import Backlog, PostgresOutbox
from ._receipts import Receipt, verify_receipt
from ._workspaces import ALL_WORKSPACES, workspace_of

__all__ = [
    "ALL_WORKSPACES", "Ack", "Acknowledged", "Backlog", "BatchError", "Client", "Conflict", "Denied", "Drained",
    "Draining", "EncodingError", "Entry", "Error", "Event", "HistoryChange", "InvalidReceipt", "Listing", "NoTransaction",
    "NotFound", "Outbox", "Pending", "PostgresOutbox", "Queued", "Receipt", "Refused", "Restored", "SettingsError",
    "Taken", "Unauthorized", "Unavailable", "Watch", "verify_receipt", "workspace_of",
]

for _name in __all__:  # tracebacks and pickles then have the public names
    globals()[_name].__module__ = __name__
