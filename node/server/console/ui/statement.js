// Lays out the node's long sentences about what runs out, and about undelivered events.

import { prose } from "./dom.js";
import { sentence, time } from "./format.js";

/**
 * Splits a text at its first colon, semicolon or full stop, so that the claim can be a heading. Times become the reader's.
 * @param {string} text
 */
export function statement(text) {
	const [, claim = text, details = ""] = /^((?:[^(]|\([^)]*\))*?)[:;.] (.*)$/s.exec(text) ?? [];
	return { claim: withTimes(capitalised(claim)), details: details && withTimes(sentence(capitalised(details), false)) };
}

/**
 * Gives a sentence its capital letter, unless it may start with a name.
 * @param {string} text
 */
export function capitalised(text) {
	return text.replace(
		/^(the|no|nothing|another|an?|from|on|too|token|client|that|there|it|first,) /,
		(word) => word[0].toUpperCase() + word.slice(1),
	);
}

/**
 * Returns a text with its times in the reader's zone.
 * @param {string} text
 */
export function withTimes(text) {
	const parts = text.split(/(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z)/);
	return parts.flatMap((part, i) => (i % 2 && Date.parse(part) ? [time(part)] : prose(part)));
}
