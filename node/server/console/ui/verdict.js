// Explains an entry's verdict under the policy that was in force for it.

import { get } from "./api.js";
import { h, patch, visible } from "./dom.js";
import { entryLink, list, number } from "./format.js";
import { decimal, exceeded, scales, value } from "./scales.js";
import { limited } from "./session.js";
import { failure, loading } from "./states.js";

/**
 * Returns an element that fills itself with the explanation of an entry's verdict.
 * @param {number | string} sequence @param {AbortSignal} signal
 */
export function verdict(sequence, signal) {
	const root = h("section", { class: "explained" }, loading("Loading the verdict"));
	get(`/v1/entries/${sequence}/verdict`, { consistency: "session", at_least: sequence }, signal).then(
		(v) => patch(root, h("h3", null, heading(v)), h("p", null, summary(v)), scales(v.scores), grounds(v)),
		(error) => patch(root, failure(error, "The verdict didn't load")),
	);
	return root;
}

/** @param {Verdict} v */
function heading(v) {
	/** @type {Record<string, string>} */
	const words = {
		permit: "Permitted",
		warn: "Permitted, with a warning",
		escalate: "Needed approval",
		deny: "Denied",
		emergency: "Permitted as an emergency",
	};
	return (words[v.decision] ?? v.decision) + (v.request ? ", after approval" : v.permit && v.decision === "permit" ? ", by a permit" : "");
}

/** @param {Verdict} v */
function summary(v) {
	const gate = limited()
		? code(v.gate)
		: h("a", { href: `#policy/${encodeURIComponent(v.gate)}?at=${v.policy_sequence}` }, h("code", null, v.gate));
	return [
		`Under policy ${v.policy_revision}, the gate `,
		gate,
		" ",
		...reasoning(v),
		v.emergency ? [" Entry ", entryLink(v.emergency), " declared the emergency."] : "",
	];
}

/**
 * Says what the gate did, and why.
 * @param {Verdict} v
 */
function reasoning(v) {
	if (v.permit) return ["decided in advance, in entry ", entryLink(v.permit), v.decision === "warn" ? ". That permit had expired." : "."];
	if (v.request && v.decision === "deny") return ["denied this event, because it could no longer take effect."];
	const denied = v.decision === "deny";
	const score = v.scores.find((s) => s.value > (denied ? (s.reject ?? Infinity) : s.elevate));
	if (score) {
		const rule = denied ? "denies an event" : "requires approval";
		return [
			`${rule} if the ${score.name} is above ${decimal(exceeded(score) ?? 0)}${v.overridden ? " (an override applies)" : ""}. Here it was ${value(score)}.`,
		];
	}
	if (!v.why) return ["allowed this event."];
	return [`${denied ? "denied this event" : v.decision === "warn" ? "warned" : "required approval"}: ${v.why}.`];
}

export const code = (/** @type {string} */ text) => h("code", null, visible(text));

/** Shows a condition on demand. */
export const folded = (text = "") => text && h("details", null, h("summary", null, "Condition"), code(text));

/** @type {Record<string, string>} */
export const severities = {
	advisory: "is only recorded",
	warning: "warns",
	blocking: "denies",
	critical: "denies and suspends",
	shadow: "runs in shadow mode",
};

/**
 * Lists the protect items and rules behind a verdict, and the values that they read.
 * @param {Verdict} v
 */
function grounds(v) {
	const read = [
		...Object.entries(v.facts ?? {}).map(([name, fact]) => `${name} was ${fact || "missing or unreadable"}`),
		...Object.entries(v.counts ?? {})
			.filter(([name]) => v.rules?.some((rule) => rule.when.includes(name)))
			.map(([name, n]) => `${name} was ${name === "first_time" ? n === 1 : number(n)}`),
	];
	const rows = [
		...(v.at_least ? [["Override", code(`at_least: ${v.at_least}`)]] : []),
		...(v.protect ?? []).map((item) => [
			item.deny ? "Forbidden" : "Protected",
			code(item.what),
			item.description ? visible(` for “${item.description}”`) : item.if && [" if ", code(item.if)],
			item.applies === "no"
				? ", which was false"
				: visible(
						`${item.applies !== "yes" ? ", which couldn't be ruled out" : item.if ? ", which was true" : ""}: ${item.deny ?? item.needs}`,
					),
			item.description && folded(item.if),
		]),
		...(v.rules ?? []).map((rule) => [
			"Rule",
			code(rule.id),
			` ${rule.failed ? "couldn't be evaluated" : severities[rule.severity]}`,
			h("small", null, code(rule.when)),
		]),
		...(read.length ? [["Values", visible(list(read))]] : []),
	];
	return (
		rows.length > 0 &&
		h(
			"dl",
			{ class: "facts" },
			rows.map(([name, ...rest]) => [h("dt", null, name), h("dd", null, rest)]),
		)
	);
}
