// Shows the lists of a policy: what it protects, overrides, approvals and rules.

import { h, visible } from "../dom.js";
import { list, plural } from "../format.js";
import { decimal } from "../scales.js";
import { tableHead } from "../table.js";
import { code, folded, severities } from "../verdict.js";

/**
 * Returns a duration in the largest unit that is exact.
 * @param {number} seconds
 */
function period(seconds) {
	const [unit, size] = Object.entries({ day: 86400, hour: 3600, minute: 60 }).find(([, n]) => seconds % n === 0) ?? ["second", 1];
	return plural(seconds / size, unit);
}

/** @param {string[]} columns @param {Child[][]} rows */
export function table(columns, rows) {
	return h(
		"table",
		{ class: "items" },
		tableHead(columns.map((name) => h("th", null, name))),
		h(
			"tbody",
			null,
			rows.map((cells) =>
				h(
					"tr",
					null,
					cells.map((cell) => h("td", null, cell)),
				),
			),
		),
	);
}

/** @param {Selector} s */
const selected = (s) => (s.gate ? ["gate ", code(s.gate)] : s.kind ? [code(s.kind), s.workspace && ` in ${s.workspace}`] : "any request");

/**
 * Returns what a policy adds to the built-in one or changes, and the built-in items that it keeps.
 * @param {Policy} p @param {Policy} builtIn @returns {Policy[]}
 */
export function split(p, builtIn) {
	return [false, true].map((kept) => {
		/** @template T @param {T[] | undefined} items @param {T[] | undefined} usual */
		const part = (items = [], usual = []) => items.filter((a) => usual.some((b) => same(a, b)) === kept);
		return {
			...p,
			overrides: part(p.overrides, builtIn.overrides),
			approvals: part(p.approvals, builtIn.approvals),
			rules: part(p.rules, builtIn.rules),
		};
	});
}

/** @param {unknown} a @param {unknown} b  Both are in the canonical form. */
const same = (a, b) => JSON.stringify(a) === JSON.stringify(b);

/** @param {Effect} e */
const limits = (e) =>
	new Set(Object.values(e)).size === 1
		? decimal(e.risk)
		: list(
				Object.entries(e).map(([name, n]) => `${name} ${decimal(n)}`),
				"or",
			);

/**
 * Lists the other ways in which a policy differs from the built-in one.
 * @param {Policy} p @param {Policy} builtIn
 */
export function settings(p, builtIn) {
	const removed = builtIn.rules?.filter((r) => !p.rules?.some(({ id }) => id === r.id)).map((r) => r.id) ?? [];
	const rows = [
		!same(p.elevate, builtIn.elevate) && ["elevate", `events need approval above ${limits(p.elevate)}`],
		p.norm !== builtIn.norm && ["norm", `events need approval above norm ${decimal(p.norm)}`],
		!same(p.reject, builtIn.reject) && ["reject", `events are denied above ${limits(p.reject)}`],
		p.separation !== builtIn.separation && ["separation", p.separation ?? "none"],
		p.read_logging?.length && ["read_logging", `the chain records reads of ${list(p.read_logging)}`],
		p.erasable_names && ["erasable_names", "actors and subjects are erased with their payloads"],
		removed.length && ["rules", `without the built-in ${list(removed)}`],
	].flatMap((row) => (row ? [[code(row[0]), visible(row[1])]] : []));
	return rows.length > 0 && h("section", null, h("h2", null, "Other settings"), table(["Setting", "Value"], rows));
}

/** @param {Policy} p @param {{name: string}[]} gaps */
export function protection(p, gaps = []) {
	const team = (/** @type {string} */ name) => `${name} (${visible(p.teams?.[name]?.join(", ") || "no listed members")})`;
	return h(
		"section",
		null,
		h("h2", null, "Protected events"),
		!p.protect
			? h("p", null, "None. To require approval, add a line such as ", code("protect: [{what: app.deploy}]"), ".")
			: table(
					["What", "When", "Needs"],
					p.protect.map((item) => [
						[code(item.what), gaps.some((g) => g.name === item.what) && h("div", { class: "alarm" }, "has a problem")],
						item.description ? [visible(item.description), folded(item.if)] : item.if ? ["if ", code(item.if)] : "always",
						item.deny
							? visible(`denied: “${item.deny}”`)
							: [
									`${plural(item.approvals, "approval")} by ${item.by ? list(item.by.map(team), "or") : "any approver or team member"}`,
									item.ttl ? `, within ${period(item.ttl)}` : "",
								],
					]),
				),
	);
}

/** @param {Policy} p @param {Record<string, string>} words  Its periods as people say them. */
export function retention(p, words = {}) {
	return (
		p.retain &&
		h(
			"section",
			null,
			h("h2", null, "Retention"),
			h(
				"p",
				null,
				"Payloads are erased after these periods; headers stay. A narrower item overrides a wider one. Otherwise, the longest period applies. ",
				h("a", { href: "#records" }, "See what expires next"),
			),
			table(
				["What", "Kept for"],
				p.retain.map((item) => [code(item.what), item.for === "forever" ? "ever" : words[item.what]]),
			),
		)
	);
}

/** @param {Policy} p */
export function overrides(p) {
	/** @type {Record<string, string>} */
	const least = { warn: "always warned", escalate: "always needs approval", deny: "always denied" };
	return (
		p.overrides.length > 0 &&
		h(
			"section",
			null,
			h("h2", null, "Overrides"),
			table(
				["For", "Change"],
				p.overrides.map((o) => [
					selected(o),
					[
						o.at_least && least[o.at_least],
						o.elevate && `needs approval above ${limits(o.elevate)}`,
						o.norm !== undefined && `needs approval above norm ${decimal(o.norm)}`,
						o.reject && `denied above ${limits(o.reject)}`,
						o.signed && "must be signed",
					]
						.filter(Boolean)
						.join("; "),
				]),
			),
		)
	);
}

/** @param {Policy} p */
export function approvals(p) {
	return (
		p.approvals &&
		p.approvals.length > 0 &&
		h(
			"section",
			null,
			h("h2", null, "Approvals by role"),
			h("p", null, "The most specific row applies."),
			table(
				["For", "Needs", "Takes effect"],
				p.approvals.map((a) => [
					selected(a),
					[
						`${plural(a.count, "approval")} by ${list(a.roles, "or")}, within ${period(a.ttl)}`,
						a.branches.length > 0 && h("small", null, `Each of these branches must approve: ${a.branches.join(", ")}`),
					],
					a.wait ? `${period(a.wait)} later` : "at once",
				]),
			),
		)
	);
}

/** @param {Policy} p */
export function rules(p) {
	const order = ["critical", "blocking", "warning", "shadow", "advisory"];
	const all = (p.rules ?? [])
		.map((r) => ({ ...r, severity: r.shadow ? "shadow" : r.severity }))
		.sort((a, b) => order.indexOf(a.severity) - order.indexOf(b.severity));
	return (
		all.length > 0 &&
		h(
			"section",
			null,
			h("h2", null, "Rules"),
			table(
				["Rule", "When", "What it does"],
				all.map((r) => [code(r.id), code(r.when), severities[r.severity]]),
			),
		)
	);
}
