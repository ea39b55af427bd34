// Says whether a token or a registered certificate still works, and until when.

import { h } from "../dom.js";
import { date, time } from "../format.js";

/** @param {v1.Token} t */
const isCertificate = (t) => /^cert[0-9a-f]{16}$/.test(t.id);

/**
 * Reports whether a token or its certificate has expired. Only the list with the tokens' use knows of certificates.
 * @param {v1.Token} t @param {People} people
 */
export function hasExpired(t, people) {
	return Boolean(t.expired || people.use.get(t.id)?.expired);
}

/**
 * Reports whether a principal has tokens, and all have expired.
 * @param {v1.Principal} p @param {People} people
 */
export const allExpired = (p, people) => Boolean(p.tokens?.every((t) => hasExpired(t, people)));

/**
 * Returns when a token ends, or its certificate if that ends first.
 * @param {v1.Token} t @param {People} people @returns {Child}
 */
export function tokenExpiry(t, people) {
	const own = t.expiresUnixNano ? date(t.expiresUnixNano) : undefined;
	const seconds = people.use.get(t.id)?.certificateExpiresUnix;
	const certificate = seconds ? new Date(Number(seconds) * 1000) : undefined;
	const end = certificate && (!own || certificate < own) ? certificate : own;
	if (!end) return isCertificate(t) ? "with its certificate" : "never";
	const byCertificate = end === certificate;
	if (hasExpired(t, people)) return h("span", { class: "alarm" }, byCertificate ? "certificate expired " : "expired ", time(end));
	const mayEndSooner = isCertificate(t) && !certificate;
	return h("span", null, time(end), byCertificate && ", with its certificate", mayEndSooner && ", or with its certificate");
}
