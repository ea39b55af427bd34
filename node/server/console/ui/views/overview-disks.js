// The Overview's part about space: what fills each node's disk, how fast, and what is in the archive.

import { h, svg, visible } from "../dom.js";
import { number, plural } from "../format.js";

const day = 86400;

/** @param {{name: string, storage?: Disk}[]} nodes */
export function disks(nodes) {
	const known = nodes.flatMap(({ name, storage }) => (storage?.usage ? [{ name, disk: storage, usage: storage.usage }] : []));
	const most = Math.max(1, ...known.map((n) => total(n.usage)));
	const archives = known.flatMap((n) => n.usage.archive ?? []).sort((a, b) => b.entries - a.entries);
	return (
		known.length > 0 &&
		h(
			"section",
			{ class: "disks" },
			h("h2", null, "Disks"),
			h(
				"ul",
				null,
				known.map(({ name, disk, usage }) =>
					h("li", null, h("b", null, visible(name)), used(usage, most), h("div", null, left(disk), h("small", null, growth(usage.growth)))),
				),
				archives.length > 0 &&
					h(
						"li",
						null,
						h("b", null, "Archive"),
						h(
							"div",
							null,
							`${plural(archives[0].entries, "entry")} in ${size(archives[0].bytes)}`,
							h("small", null, visible(archives[0].location)),
						),
						archiveState(archives.flatMap((a) => a.problems ?? [])),
					),
			),
		)
	);
}

/** @param {{kind: string}[]} problems */
function archiveState(problems) {
	if (problems.length === 0) return h("div", null, "no known problem");
	const disagrees = problems.some((p) => p.kind === "object" || p.kind === "history");
	return h("div", { class: "alarm" }, disagrees ? "disagrees with the chain; eviction has stopped" : "needs attention");
}

/** @param {Usage} u @returns {[string, number][]} */
const parts = (u) => [
	["compressed", u.compressed.bytes],
	["plain", u.plain.bytes],
	["indexes", u.index_bytes + u.archived.bytes],
	["Raft", u.raft_bytes],
];

/** @param {Usage} usage */
const total = (usage) => parts(usage).reduce((sum, [, bytes]) => sum + bytes, 0);

/** @param {Usage} usage @param {number} most the bytes that fill the bar */
function used(usage, most) {
	let before = 0;
	const percent = (/** @type {number} */ bytes) => `${((100 * bytes) / most).toFixed(2)}%`;
	return h(
		"div",
		null,
		`${size(total(usage))} used`,
		usage.archived.entries > 0 && `; ${plural(usage.archived.entries, "entry")} only in the archive`,
		svg(
			"svg",
			{ class: "bar", "aria-hidden": "true" },
			parts(usage).map(([name, bytes]) =>
				svg("rect", { class: name.toLowerCase(), x: percent((before += bytes) - bytes), width: percent(bytes), height: "100%" }),
			),
		),
		h(
			"ul",
			{ class: "parts" },
			parts(usage).map(([name, bytes]) => h("li", { class: name.toLowerCase() }, `${size(bytes)} ${name}`)),
		),
	);
}

/** @param {Disk} disk */
function left({ disk_free_bytes, disk_size_bytes, disk_full_seconds: seconds, usage }) {
	if (!disk_size_bytes) return "free space not known";
	const enough = seconds ? roughly(seconds) : (usage?.growth?.bytes_per_day ?? 0) > 0 && "over 10 years";
	return h(
		"span",
		{ class: seconds && seconds < 14 * day ? "alarm" : "" },
		`${size(disk_free_bytes)} free`,
		enough && `, enough for ${enough}`,
	);
}

/** @param {Growth | undefined} g */
function growth(g) {
	if (!g) return "growth not known yet; measuring takes a day";
	return `${g.bytes_per_day < 0 ? "shrank" : "grew"} by ${size(Math.abs(g.bytes_per_day))} per day over ${plural(g.days, "day")}`;
}

/**
 * Returns a size as `exonode status` shows it.
 * @param {number} bytes
 */
function size(bytes) {
	const power = [4, 3].find((p) => bytes >= 1024 ** p) ?? 2;
	const n = bytes / 1024 ** power;
	return `${n < 10 ? n.toFixed(1) : number(n.toFixed(0))} ${["MiB", "GiB", "TiB"][power - 2]}`;
}

/**
 * Returns a duration, rounded down as in `exonode status`.
 * @param {number} seconds
 */
function roughly(seconds) {
	const [unit, length] = Object.entries({ year: 365 * day, day, hour: 3600, minute: 60 }).find(([, length]) => seconds >= 2 * length) ?? [
		"second",
		1,
	];
	return plural(Math.floor(seconds / length), unit);
}
