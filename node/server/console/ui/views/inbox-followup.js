// Shows what was let through and still needs attention: the review of an emergency, or a permit without an outcome.

import { followDeletions } from "../acts.js";
import { ApiError, rpc } from "../api.js";
import { h, patch } from "../dom.js";
import { entryLink, time } from "../format.js";
import { hasRole } from "../session.js";
import { failure, notAllowed } from "../states.js";
import { docket, governing, isMe, mayClose } from "./inbox-docket.js";
import { reasonForm } from "./inbox-form.js";
import { facts, heading, section } from "./inbox-parts.js";
import { block, commandLine, exact, payload } from "./inbox-text.js";

/**
 * Returns a section about an act's payload, which fills once the entry is read.
 * @param {string} title @param {string} sequence @param {AbortSignal} signal @param {(act: any) => Promise<Child> | Child} describe
 */
function actSection(title, sequence, signal, describe) {
	if (!hasRole(...governing)) return section(title, notAllowed("see the details", governing));
	const element = section(title);
	const load = () =>
		rpc("LedgerService/Get", { sequence, form: "ENTRY_FORM_READABLE" }, signal)
			.then(({ entry }) => describe(JSON.parse(entry.readable.event.text)))
			.catch((error) => failure(error, "The details didn't load"))
			.then((content) => patch(element, element.firstChild, content));
	load();
	followDeletions(signal, load);
	return element;
}

/**
 * Returns the event that an emergency let through.
 * @param {any} act @param {AbortSignal} signal @returns {Promise<Child>}
 */
async function letThrough({ workspace, source, id }, signal) {
	if (!hasRole("reader", "auditor")) return notAllowed("see the event itself", ["reader", "auditor"]);
	const { entry } = await rpc("LedgerService/Lookup", { workspace, source, id, form: "ENTRY_FORM_READABLE" }, signal);
	if (!entry) return h("p", null, "The event has not arrived, or you may not read its workspace.");
	const { subject, text, data } = entry.readable.event;
	return [facts(["Entry", entryLink(entry.sequence)], ["Subject", subject]), text ? block(text) : data && payload(data)];
}

/**
 * Returns the function that updates the pane.
 * @param {HTMLElement} pane @param {string} sequence @param {AbortSignal} signal
 */
export function showReview(pane, sequence, signal) {
	const verdict = h("input", { name: "verdict", autocomplete: "off", placeholder: "justified, abuse, …" });
	const note = h("p");
	const form = reasonForm(`review/${sequence}`, [note], h("label", { class: "short" }, h("span", null, "Verdict"), verdict));
	/** @type {HTMLElement | undefined} */
	let declared;
	/** @param {string} reviewId @param {string} reason */
	const close = async (reviewId, reason) => {
		if (!verdict.value.trim()) throw new ApiError("bad_field", "Give your verdict, such as justified or abuse");
		const done = await rpc("GovernanceService/CloseReview", { reviewId, verdict: verdict.value.trim(), reason });
		return ["You closed the review with entry ", entryLink(done.sequence), "."];
	};
	return () => {
		if (!docket.loaded) return;
		const r = docket.reviews.find((r) => r.sequence === sequence);
		form.offer([r && mayClose(r) && { verb: "Close review", main: true, needsReason: true, run: (reason) => close(r.reviewId, reason) }]);
		patch(
			note,
			r &&
				!mayClose(r) &&
				(isMe(r.principal)
					? "Another person, with the role judge, must close this review."
					: "To close this review, you need the role judge."),
		);
		if (!r)
			return patch(
				pane,
				heading("This review is not open", "It was closed, or you may not see it. See entry ", entryLink(sequence), "."),
				form.element,
			);
		const recovery = r.operation === "chain.recover";
		declared ??= actSection("What happened", sequence, signal, async (act) =>
			recovery
				? block(JSON.stringify(act))
				: [
						facts(["Reason", act.reason], ["Kind", act.kind], ["Workspace", act.workspace], ["Source", act.source], ["ID", act.id]),
						h("div", null, await letThrough(act, signal).catch((error) => failure(error, "The event didn't load"))),
					],
		);
		patch(
			pane,
			heading(
				`Review: ${r.operation}`,
				exact(r.principal),
				recovery
					? " recovered the cluster after it lost its quorum."
					: " declared an emergency, which lets one event commit without approval.",
			),
			declared,
			section(
				"Who decides",
				facts(
					["Needs", "the verdict of another person, who was a judge at the time"],
					["Declared in", ["entry ", entryLink(sequence)]],
					[
						"Due",
						[time(r.deadlineUnixNano), r.overdue && h("span", { class: "alarm" }, ". It is overdue, which blocks further emergencies.")],
					],
				),
			),
			form.element,
		);
	};
}

/**
 * Returns the command and data of a permit, or the arguments of its call.
 * @param {any} act @param {AbortSignal} signal @returns {Promise<Child>}
 */
async function permitted(act, signal) {
	const call = /^entry (\d+)$/.exec(act.args_hash)?.[1];
	if (!call) {
		if (act.command || act.data) return [act.command && commandLine(act.command), act.data && block(act.data)];
		return h("p", null, "The permit records no command. The chain keeps only commands that someone approved.");
	}
	if (!hasRole("reader", "auditor")) return notAllowed("see the arguments", ["reader", "auditor"]);
	const { entry } = await rpc("LedgerService/Get", { sequence: call, form: "ENTRY_FORM_READABLE" }, signal);
	const text = entry.readable.event?.text;
	if (!text) return h("p", null, "The arguments in entry ", entryLink(call), " were erased, have expired or are lost.");
	const { command } = JSON.parse(text);
	return [typeof command === "string" && h("pre", { class: "code whole runs" }, exact(command, true)), block(text)];
}

/**
 * Returns the function that updates the pane.
 * @param {HTMLElement} pane @param {string} sequence @param {AbortSignal} signal
 */
export function showPermit(pane, sequence, signal) {
	/** @type {HTMLElement | undefined} */
	let allowed;
	return () => {
		if (!docket.loaded) return;
		const p = docket.permits.find((p) => p.sequence === sequence);
		if (!p)
			return patch(
				pane,
				heading(
					"This permit is not open",
					"Its outcome was reported, it has ended, or you may not see it. See entry ",
					entryLink(sequence),
					".",
				),
			);
		allowed ??= actSection("What was permitted", sequence, signal, (act) => permitted(act, signal));
		patch(
			pane,
			heading(
				exact(p.subject ? `${p.kind}: ${p.subject}` : p.kind),
				p.dangling
					? h("span", { class: "alarm" }, `The permit has expired without a report. Ask ${p.principal} whether the operation ran.`)
					: `${p.principal} may run this operation, and has not yet reported the outcome.`,
			),
			allowed,
			section(
				"The permit",
				facts(
					["Entry", entryLink(sequence)],
					["Workspace", p.workspace],
					["Basis", p.emergency && h("a", { href: `#inbox/review/${sequence}` }, "an emergency")],
					[p.dangling ? "Expired" : "Expires", time(p.expiresUnixNano)],
				),
			),
		);
	};
}
