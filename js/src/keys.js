// @ts-check
// A row's key is NUMBER:DIGEST. The number alone could mean another event: after a failover, a replica that lagged issues numbers again.

/** @typedef {{key: string, event: string}} Row */

const digest = "hashtextextended(event, 0)";

/** Selects a Row. */
export const rowColumns = `id::text || ':' || ${digest}::text AS key, event`;

/** Turns the parameter $1 into rows. It has keys with commas between them, and each may end with a colon and a sequence. */
export const listed = `(SELECT split_part(item, ':', 1)::bigint AS listed_id, split_part(item, ':', 2)::bigint AS listed_digest,
	nullif(split_part(item, ':', 3), '')::bigint AS listed_sequence FROM unnest(string_to_array($1, ',')) item) listed`;

/** Is like `listed`, for a JSON array of objects with a key, a sequence and an event. */
export const listedEvents = `(SELECT split_part(key, ':', 1)::bigint AS listed_id, split_part(key, ':', 2)::bigint AS listed_digest,
	sequence AS listed_sequence, event AS listed_event FROM json_to_recordset($1::text::json) AS item (key text, sequence bigint, event text)) listed`;

/** Joins a table with `listed`. With "=", PostgreSQL might compute the digest of every row in the table. */
export const isListed = `id = listed_id AND ${digest} IS NOT DISTINCT FROM listed_digest`;

/**
 * Returns a condition that rows have one of some numbers. With only `isListed`, PostgreSQL may read the whole table.
 * @param {string} parameter  Such as "$2". Its value has the numbers, with commas between them.
 */
export function hasNumber(parameter) {
	return `id = ANY (string_to_array(${parameter}, ',')::bigint[])`;
}

/** @param {string} key */
export function numberOf(key) {
	return key.slice(0, key.indexOf(":"));
}
