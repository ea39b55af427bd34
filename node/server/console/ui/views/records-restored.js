// The Records view's warning after a restore or a recovery. The node reports each one until its review is closed.

import { h, icon, patch } from "../dom.js";
import { fullTime } from "../format.js";
import { changes, session } from "../session.js";

/**
 * Warns of a restore or a recovery. The node reports each one until its review is closed.
 * @param {AbortSignal} signal
 */
export function restoredBanner(signal) {
	const root = h("div", { role: "status" });
	const draw = () => patch(root, session.status?.recoveries?.map(warning));
	changes.addEventListener("change", draw, { signal });
	draw();
	return root;
}

/** @param {{sequence: string, backTo: string}} recovery */
function warning({ sequence, backTo }) {
	return h(
		"div",
		{ class: "restored" },
		icon("warn"),
		h("b", null, "A restore or recovery took the cluster back to ", fullTime(backTo)),
		h(
			"p",
			null,
			"Erased data may be back. Repeat all later erasures, holds and lock-outs. Then ask a judge to ",
			h("a", { href: `#inbox/review/${sequence}` }, "close the review"),
			".",
		),
	);
}
