// @ts-check
// The errors that callers see. Browsers load this file too. Names are spelt out, since bundlers rename classes.

export class ExonodeError extends Error {
	name = "ExonodeError";
	code = "";
	reason = "";
	hint = "";
	field = "";
	/** @type {number | undefined} */
	sequence;
	/** @type {string | undefined} */
	id;
	retryAfterMs = 0;
}

export class Refused extends ExonodeError {
	/** @type {"Refused" | "Denied" | "Conflict" | "Unauthorized" | "NotFound"} */
	name = "Refused";
}

export class Denied extends Refused {
	name = /** @type {const} */ ("Denied");
}

export class Conflict extends Refused {
	name = /** @type {const} */ ("Conflict");
}

export class Unauthorized extends Refused {
	name = /** @type {const} */ ("Unauthorized");
}

export class NotFound extends Refused {
	name = /** @type {const} */ ("NotFound");
}

export class SettingsError extends ExonodeError {
	name = /** @type {const} */ ("SettingsError");
}

export class EncodingError extends ExonodeError {
	name = /** @type {const} */ ("EncodingError");
}

export class Unavailable extends ExonodeError {
	name = /** @type {const} */ ("Unavailable");
}

export class Pending extends ExonodeError {
	name = /** @type {const} */ ("Pending");
}

export class Queued extends ExonodeError {
	name = /** @type {const} */ ("Queued");
}

export class InvalidReceipt extends ExonodeError {
	name = /** @type {const} */ ("InvalidReceipt");
}

export class InvalidExtract extends ExonodeError {
	name = /** @type {const} */ ("InvalidExtract");
	/** @type {import("../types/verify.js").Extract | undefined} */
	result;
}

export class BatchError extends ExonodeError {
	name = /** @type {const} */ ("BatchError");
	/** @type {(import("../types/index.js").Ack | ExonodeError)[]} */
	results = [];
}
