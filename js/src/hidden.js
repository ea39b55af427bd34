// @ts-check
// Finds out whether an outbox may have events that its pool can't see. Those would never be delivered, and never be counted.

/** @import { Database } from "./database.js" */

import { SettingsError } from "./errors.js";

/** The rules by which the current role may read the table $1. The role 0 is PUBLIC. */
const policies = `SELECT polpermissive AS permissive, pg_get_expr(polqual, polrelid) = 'true' AS passes_all FROM pg_policy
	WHERE polrelid = $1::text::regclass AND polcmd IN ('r', '*')
	AND EXISTS (SELECT FROM unnest(polroles) holder WHERE CASE WHEN holder = 0 THEN true ELSE pg_has_role(holder, 'USAGE') END)`;

const query = `WITH policies AS (${policies}),
	others AS (SELECT relnamespace::regnamespace::text AS name FROM pg_class
		WHERE relname = $2::text::name AND oid <> $1::text::regclass AND relkind IN ('r', 'p') AND relpersistence <> 't')
	SELECT current_user::text AS role, (SELECT min(name) FROM others) AS other,
		(row_security_active($1::text) AND (NOT EXISTS (SELECT FROM policies WHERE permissive AND passes_all)
			OR EXISTS (SELECT FROM policies WHERE NOT permissive AND NOT passes_all)))::int AS filtered`;

const optOut = "If every event has a drainer that sees it, pass allowHidden: true";

/**
 * Returns the error to report, or undefined if the pool sees every event.
 * @param {Database} database @param {string} table  Its name, without quotes.
 */
export async function whyHidden(database, table) {
	const quoted = table.replace(/\w+/g, '"$&"');
	// With a schema in the name, every connection adds to the same table.
	const [{ role, other, filtered }] = await database.rows(query, quoted, table.includes(".") ? "" : table);
	if (filtered) {
		const remedy = `drain with a role that sees all rows, as after CREATE POLICY drain ON ${quoted} TO the_role USING (true)`;
		return new SettingsError(`row-level security may hide events in ${quoted} from the role ${role}: ${remedy}. ${optOut}`);
	}
	if (other) {
		const remedy = `drain each such table, and name its schema, as in table: "${other}.${table}"`;
		return new SettingsError(`the schema ${other} has a table ${quoted} too, whose events this outbox doesn't see: ${remedy}. ${optOut}`);
	}
	return undefined;
}
