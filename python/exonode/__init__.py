"""The client of Exonode: submit events, ask before a function runs, read entries and verify receipts.

    ledger = exonode.Client()
    ledger.submit("refund.issue", {"cents": 1250}, id="refund-17")

docs/apps/PYTHON.md in Exonode's repository is the guide.
"""

from ._ack import Ack
from ._client import Client
from ._entries import Entry, Listing, Watch
from ._errors import (BatchError, Conflict, Denied, EncodingError, Error, InvalidReceipt, NotFound, Pending, Queued,
                      Refused, SettingsError, Taken, Unauthorized, Unavailable)
from ._events import Event
from ._history import Acknowledged, HistoryChange
from ._receipts import Receipt, verify_receipt

__all__ = [
    "Ack", "Acknowledged", "BatchError", "Client", "Conflict", "Denied", "EncodingError", "Entry", "Error", "Event",
    "HistoryChange", "InvalidReceipt", "Listing", "NotFound", "Pending", "Queued", "Receipt", "Refused",
    "SettingsError", "Taken", "Unauthorized", "Unavailable", "Watch", "verify_receipt",
]

for _name in __all__:  # tracebacks and pickles then have the public names
    globals()[_name].__module__ = __name__
