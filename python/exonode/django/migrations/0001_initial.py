"""Creates the outbox's tables. They have no models, so dumpdata doesn't copy their payloads, and flush deletes no event."""

from __future__ import annotations

from typing import Any

from django.db import migrations, router
from django.db.migrations.operations.base import Operation

from .._config import aliases, outbox_in


def _belongs(connection: Any) -> bool:
    """Unless a router objects, every PostgreSQL database gets the tables, so that it can be listed later."""
    if connection.alias in aliases():
        return True
    return bool(connection.vendor == "postgresql" and router.allow_migrate(connection.alias, "exonode"))


class CreateOutbox(Operation):
    def state_forwards(self, app_label: str, state: Any) -> None:
        pass

    def database_forwards(self, app_label: str, schema_editor: Any, from_state: Any, to_state: Any) -> None:
        if _belongs(schema_editor.connection):
            outbox = outbox_in(schema_editor.connection.alias)
            schema_editor.execute(outbox.schema, None)
            schema_editor.execute(outbox.kept_schema, None)

    def database_backwards(self, app_label: str, schema_editor: Any, from_state: Any, to_state: Any) -> None:
        if _belongs(schema_editor.connection):
            schema_editor.execute(outbox_in(schema_editor.connection.alias)._drop_if_empty(), None)

    def describe(self) -> str:
        return "Create the outbox's tables"


class Migration(migrations.Migration):
    initial = True
    operations = [CreateOutbox()]
