// Approves, rejects or vetoes a request.

import { ApiError, rpc } from "../api.js";
import { h, patch } from "../dom.js";
import { list, sentence } from "../format.js";
import { loadKey, sign } from "../keys.js";
import { askForToken, governsAs, session, tokenless } from "../session.js";
import { isMe } from "./inbox-docket.js";
import { reasonForm } from "./inbox-form.js";
import { keyLine } from "./inbox-key.js";

/** @param {string} sequence @param {AbortSignal} signal */
export function decisionForm(sequence, signal) {
	const key = keyLine(signal, () => draw());
	const note = h("p");
	const signIn = h("div", { class: "buttons" });
	const form = reasonForm(sequence, [signIn, note, key.element]);
	let draw = () => {};

	/**
	 * @param {v1.Description} d @param {string} digest  That of the event on screen, or "" if there is none.
	 * @param {v1.Description[]} included  The requests that d includes. Their events are on screen, and match their digests.
	 */
	function update(d, digest, included) {
		const r = d.request;
		/** @param {"approve" | "reject"} word @param {string | undefined} shown @param {string} reason */
		async function decideAll(word, shown, reason) {
			const others = included.filter((o) => (word === "approve" ? o.request.awaitsCaller : o.mayReject));
			for (const { request } of others) await decide(request, request.digest, word, reason);
			await decide(r, shown, word, reason);
			const done = word === "approve" ? "You approved the request" : "You rejected the request";
			return others.length > 0 ? `${done}, and ${list(others.map((o) => `request ${o.request.sequence}`))} with it.` : `${done}.`;
		}
		const mine = isMe(r.actor);
		const signs = !d.ending && Boolean(r.awaitsCaller || (d.mayReject && !mine));
		const withdraw = (/** @type {string} */ reason) =>
			rpc("GovernanceService/Withdraw", { sequence, reason }).then(() => `You withdrew the ${d.ending ? "rejection" : "request"}.`);
		draw = () =>
			form.offer(
				d.ending
					? [d.mayRetract && { verb: "Take back", run: withdraw }]
					: [
							r.awaitsCaller && {
								verb: "Approve",
								main: true,
								disabled: !digest || !key.ready(),
								run: (reason) => decideAll("approve", digest, reason),
							},
							signs && {
								verb: "Reject",
								needsReason: true,
								disabled: !key.ready(),
								run: (reason) => decideAll("reject", digest || r.digest, reason),
							},
							governsAs("judge") &&
								r.kind !== "governance.veto" &&
								!r.veto &&
								r.state !== "stayed" && { verb: "Veto", needsReason: true, run: (reason) => veto(sequence, reason) },
							mine && { verb: "Withdraw", run: withdraw },
						],
			);
		const stranger = !d.ending && r.state === "open" && !r.awaitsCaller && tokenless();
		patch(signIn, stranger && h("button", { type: "button", class: "main", onclick: askForToken }, "Sign in to approve"));
		patch(
			note,
			stranger
				? `You need the token of ${list(d.deciders?.slice(0, 3) ?? ["an approver"], "or")}.`
				: r.state === "open" && d.refusal && `You can't approve: ${sentence(d.refusal, false)}`,
		);
		key.element.hidden = !signs;
		draw();
	}
	return { element: form.element, update };
}

/**
 * Signs a decision, if the node's text names this cluster, this decision, and the request and event on screen.
 * @param {v1.Request} request @param {string | undefined} digest @param {"approve" | "reject"} word @param {string} reason
 */
export async function decide({ sequence, expiresUnixNano }, digest, word, reason) {
	if (word === "approve" && document.querySelector(".pane .amendment > .state")) {
		throw new ApiError("unseen", "The changes to the policy are not on screen, so nothing was signed", "wait for them, or reload the page");
	}
	if (word === "approve" && document.querySelector(".pane :is(.deletion, .report) > .loading")) {
		throw new ApiError(
			"unseen",
			"The node is still counting what this would erase, so nothing was signed",
			"wait for the count, and read it",
		);
	}
	const told = await rpc("GovernanceService/GetRequest", { sequence });
	const message = told[`${word}Message`];
	const [, ...named] =
		/^exonode\/decision\/v1\nchain (\w+)\nepoch \d+\nrequest (\d+) \w+\nevent (\w+)\npolicy \w+\ndecision (\w+)\nexpires (\d+)\n(?:after \d+\n)?$/.exec(
			message,
		) ?? [];
	const other = Object.entries({
		cluster: session.me?.chainId,
		request: sequence,
		event: digest,
		decision: word,
		deadline: expiresUnixNano,
	}).find(([, shown], i) => !shown || shown !== named[i]);
	if (other)
		throw new ApiError(
			"not_verified",
			`The node's text names another ${other[0]} than this page, so nothing was signed`,
			"check the node with `exonode verify`",
		);
	const key = session.me?.open ? undefined : await loadKey();
	const done = await rpc("GovernanceService/Decide", {
		sequence,
		reason,
		message,
		approve: word === "approve",
		branch: told.branch,
		keyId: key?.id,
		signature: key && (await sign(key, message)),
	});
	if (word === "reject") return done;
	// The approval stands even if this call fails. The page then shows the ending with its next update.
	const after = done.decided ? await rpc("GovernanceService/DescribeRequest", { sequence }).catch(() => undefined) : undefined;
	if (after?.ending && !after.eventSequence) {
		throw new ApiError(
			"denied",
			"Your approval is recorded, but the request has not taken effect",
			"if the change is still needed, its requester must ask again",
		);
	}
	return done;
}

/** @param {string} sequence @param {string} reason */
async function veto(sequence, reason) {
	const done = await rpc("GovernanceService/Veto", { sequence, reason });
	if (done.confirmed) return "You vetoed the request.";
	return [
		"Your veto blocks the request until another judge confirms it in ",
		h("a", { href: `#inbox/${done.sequence}` }, `request ${done.sequence}`),
		".",
	];
}
