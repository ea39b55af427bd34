"""Finds out if an outbox may have events that its own connections can't see. Those would be neither delivered nor counted."""

from __future__ import annotations

from ._database import Database
from ._drivers import quoted, sql_state
from ._errors import SettingsError

_NOT_PERMITTED = "42501"  # an SQLSTATE. A role that can't read the catalog must still deliver.

# The policies under which the current role reads the table $1. The role 0 is PUBLIC.
_POLICIES = """SELECT polpermissive AS permissive, pg_get_expr(polqual, polrelid) = 'true' AS passes_all FROM pg_policy
    WHERE polrelid = to_regclass($1::text) AND polcmd IN ('r', '*')
    AND EXISTS (SELECT FROM unnest(polroles) holder WHERE CASE WHEN holder = 0 THEN true ELSE pg_has_role(holder, 'USAGE') END)"""

_FILTERED_ROLE = f"""WITH policies AS ({_POLICIES})
    SELECT current_user::text WHERE row_security_active(to_regclass($1::text)::oid)
    AND (NOT EXISTS (SELECT FROM policies WHERE permissive AND passes_all)
        OR EXISTS (SELECT FROM policies WHERE NOT permissive AND NOT passes_all))"""

_OTHER_SCHEMA = """SELECT relnamespace::regnamespace::text FROM pg_class WHERE relname = $1::text::name
    AND oid IS DISTINCT FROM to_regclass($2::text) AND relkind IN ('r', 'p') AND relpersistence <> 't' ORDER BY 1 LIMIT 1"""


def why_hidden(database: Database, table: str) -> SettingsError | None:
    """Returns the error to report, or None if the connections see every event."""
    try:
        problem = _row_security(database, table) or _row_security(database, table + "_kept") or _other_schema(database, table)
    except Exception as error:
        if sql_state(error) != _NOT_PERMITTED:
            raise
        problem = f"the outbox can't check that it sees all events ({error}): grant that right"
    if not problem:
        return None
    return SettingsError(f"{problem}; if every event has a drainer that sees it, set allow_hidden instead")


def _row_security(database: Database, table: str) -> str:
    for (role,) in database.query(_FILTERED_ROLE, quoted(table)):
        return (f"row-level security may hide events in {table} from the role {role}: drain with a role that sees all rows, "
                f"as after CREATE POLICY drain ON {quoted(table)} TO the_role USING (true)")
    return ""


def _other_schema(database: Database, table: str) -> str:
    if "." in table:  # every connection adds to the same table, whatever its search path
        return ""
    for (schema,) in database.query(_OTHER_SCHEMA, table, quoted(table)):
        return (f"the schema {schema} has a table {table} whose events this outbox doesn't see: "
                f"name the schema, as in {schema}.{table}, and drain each table that has events")
    return ""
