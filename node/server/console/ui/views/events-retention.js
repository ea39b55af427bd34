// Says whether an entry is held, and when its payload expires.

import { followActs, retentionActs } from "../acts.js";
import { get } from "../api.js";
import { h, patch } from "../dom.js";
import { localProse } from "../format.js";
import { hasFullRole } from "../session.js";
import { failure } from "../states.js";
import { governing } from "./inbox-docket.js";

/**
 * Says whether an entry is held, and when its payload expires. It follows holds and amendments.
 * @param {number} sequence @param {AbortSignal} signal
 */
export function retention(sequence, signal) {
	const section = h("section", { class: "retention" });
	async function load() {
		try {
			/** @type {v1.EntryRetention} */
			const { summary, holds } = await get(`/v1/entries/${sequence}/retention`, { consistency: "stale" }, signal);
			patch(
				section,
				h("h3", null, holds?.length ? "On legal hold" : "Retention"),
				h("p", null, localProse(summary), " ", hasFullRole(...governing) && h("a", { href: "#records" }, "Show holds and periods")),
			);
		} catch (error) {
			patch(section, failure(error, "The entry's holds and expiry didn't load"));
		}
	}
	load();
	followActs(retentionActs, signal, load);
	return section;
}
