"""Checks in a test what an application records, with a real ledger. It works in TestCase and under pytest.

    with audit_trail() as trail:
        self.client.post("/documents/1/rename", {"title": "Plan B"})
        [entry] = trail.entries()
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import Any

from django.db import connections

from .._client import Client
from .._entries import Entry
from .._errors import Error
from .._receipts import Receipt
from .._workspaces import ALL_WORKSPACES
from ..testing import LocalLedger, start_ledger
from ._config import aliases, outbox, setting, test_clients

__all__ = ["AuditTrail", "audit_trail"]

_CONNECTION_OPTIONS = ("addr", "token", "token_file", "tls_ca", "client_cert", "client_key")


@contextlib.contextmanager
def audit_trail(*, using: Sequence[str] | None = None, **options: Any) -> Iterator[AuditTrail]:
    """Starts an empty ledger for the events that the block records. In the block, client() leads to that ledger.

    At the end of the block, it raises the error of any event that the ledger refuses.

    using: the databases to follow, if the test may use only some. Default: all that have an outbox.
    options: those of exonode.testing.start_ledger, such as kinds.
    """
    outboxes = [_TestOutbox(alias) for alias in using or aliases()]
    own = {name: value for name, value in setting("CLIENT").items() if name not in _CONNECTION_OPTIONS}
    with start_ledger(**options) as ledger, ledger.client(**own) as client:
        trail = AuditTrail(ledger, client, outboxes)
        test_clients.append(client)
        try:
            yield trail
            trail.deliver()
        finally:
            test_clients.remove(client)


class AuditTrail:
    """The result of audit_trail."""

    def __init__(self, ledger: LocalLedger, client: Client, outboxes: Sequence[_TestOutbox]) -> None:
        self.ledger = ledger
        """The test's ledger. Its method run runs any command."""
        self._client = client
        self._outboxes = outboxes

    def deliver(self) -> None:
        """Delivers the events that have been recorded so far. It raises the error of the first one that the ledger refuses."""
        refusals = [error for source in self._outboxes for error in self._client.drain(source).postponed]
        if refusals:
            raise refusals[0]

    def entries(self, **filters: Any) -> list[Entry]:
        """Delivers, and returns the application's entries in all workspaces. It takes the arguments of Client.list."""
        self.deliver()
        filters.setdefault("workspace", ALL_WORKSPACES)
        found = self._client.list(**filters)
        return [entry for entry in found if entry.workspace != "system" or filters["workspace"] == "system"]

    def prove(self, entry: Entry) -> Receipt:
        """Verifies an entry's receipt, and returns what it proves."""
        return self.ledger.prove(entry.sequence)


class _TestOutbox:
    """The rows that are added to an outbox from now on. It uses the test's connection, since TestCase never commits."""

    def __init__(self, alias: str) -> None:
        self._alias = alias
        self._table = outbox(alias)._table
        [(self._last,)] = self._query(f"SELECT coalesce(max(id), 0) FROM {self._table}")

    def _query(self, statement: str, *values: object) -> list[Any]:
        with connections[self._alias].cursor() as cursor:
            cursor.execute(statement, values)
            return list(cursor.fetchall()) if cursor.description else []

    def due(self, limit: int, resting: Sequence[str]) -> list[tuple[int, str]]:
        return self._query(f"SELECT id, event FROM {self._table} WHERE id > %s ORDER BY id LIMIT %s", self._last, limit)

    def remove(self, keys: Sequence[int]) -> None:
        self._query(f"DELETE FROM {self._table} WHERE id = ANY (%s)", list(keys))

    def postpone(self, key: int, error: Error) -> None:
        self.remove([key])  # the test gets the error
