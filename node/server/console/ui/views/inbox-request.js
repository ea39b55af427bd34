// Shows one request. Payloads and policies come from the event whose digest the page has computed, and a call's
// arguments from the entry that this event names. The node's description only explains them.

import { followDeletions } from "../acts.js";
import { amendment, endedAmendment } from "../amendment.js";
import { local, rpc } from "../api.js";
import { deletionSection, previewDeletion } from "../deletion.js";
import { command, h, patch, prose } from "../dom.js";
import { readers } from "../entries.js";
import { followErasure } from "../erasure-result.js";
import { abridged } from "../erasure.js";
import { duration, entryLink, list, plural, sentence, time } from "../format.js";
import { elements } from "../json.js";
import { hasFullRole, hasRole, session } from "../session.js";
import { failure, loading, notAllowed, state } from "../states.js";
import { folded } from "../verdict.js";
import { reasonOf, titleOf, unseenOf } from "../wording.js";
import { decisionForm } from "./inbox-decide.js";
import { digest } from "./inbox-digest.js";
import { docket, governing, isMe, rivalsOf } from "./inbox-docket.js";
import { facts, heading, outcomeWord, section, unsettled } from "./inbox-parts.js";
import { block, commandLine, exact, payload, textOf } from "./inbox-text.js";
import { entriesDialog, sequencesIn } from "./records-entries.js";
import { restOffers } from "./records-erasures.js";

/** The kinds of the acts that can delete payloads, apart from erasures and amendments. */
const deleting = ["chain.release", "chain.loss", "chain.expire.resume"];

/**
 * Returns the function that updates the pane.
 * @param {HTMLElement} pane @param {string} sequence @param {AbortSignal} signal
 */
export function showRequest(pane, sequence, signal) {
	const form = decisionForm(sequence, signal);
	/**
	 * The request as it was listed when it was last described.
	 * @type {string | undefined}
	 */
	let described;
	/** @type {string | undefined} */
	let drawn;
	/** Whether the request has ended, and its outcome is still to come. */
	let running = false;
	/**
	 * The sections about the event. While the request is pending, they are built again only if a payload in them is deleted.
	 * @type {HTMLElement[] | undefined}
	 */
	let sections;
	let builtFrom = "";

	// The buttons stay on screen, so they say if the end of what they decide has not been there yet.
	const end = h("div", { "data-key": "end" });
	const more = h(
		"button",
		{ type: "button", class: "as-link more", hidden: true, onclick: () => end.scrollIntoView({ block: "center" }) },
		"There is more below. Show the end",
	);
	const watcher = new IntersectionObserver((seen) => (more.hidden = seen[seen.length - 1].isIntersecting), {
		rootMargin: "100000px 0px -140px",
	});
	watcher.observe(end);
	signal.addEventListener("abort", () => watcher.disconnect());
	form.element.prepend(more);

	/** @param {v1.Description} d @param {v1.Description[]} included */
	function draw(d, included) {
		const { request: r, event, ending } = d;
		const computed = event && !ending && digest(session.me?.chainId ?? "", d.epoch ?? "0", event);
		const named = !d.call || (event && actOf(event).args_hash === `entry ${d.call.sequence}`);
		const genuine = event && named && (ending || (computed === r.digest && (!d.policy || proposes(event, d.policy))));
		if (genuine && (!sections || ending || payloadsOf(d) !== builtFrom)) sections = eventSections(d, event, signal, end);
		builtFrom = payloadsOf(d);
		form.element.classList.toggle("pinned", !ending);
		patch(
			pane,
			heading(exact(titleOf(r)), lead({ ...d, event: genuine ? event : undefined }), genuine && claim(event, r.actor)),
			stuckNotice(r),
			d.outcome && requestHistory(d, d.outcome),
			includedSection(included),
			genuine
				? sections
				: section(
						"The event is not shown",
						h(
							"p",
							{ class: event && "alarm" },
							prose(
								sentence(unseenOf(d) ?? "the event that this node sent does not match the request. Check the node with `exonode verify`"),
							),
						),
					),
			!ending && standing(d),
			genuine && signedFields(d, event),
			form.element,
		);
		form.update(d, (genuine && !d.call?.redacted && computed) || "", included);
	}

	patch(pane, loading());
	followDeletions(signal, () => (described = undefined));
	// Describing reads the event, which may be large, and which the policy may record. So it waits for a change.
	return async () => {
		const pending = docket.requests.find((r) => r.sequence === sequence);
		const parts = docket.requests.filter((r) => pending?.includes?.includes(r.sequence));
		const listed = JSON.stringify([pending, pending && rivalsOf(pending).map((r) => r.sequence), parts]);
		if (!docket.loaded || (listed === described && !running)) return;
		[described, running] = [listed, false];
		try {
			const d = await rpc("GovernanceService/DescribeRequest", { sequence, ...local }, signal);
			const included = await describeIncluded(d.request, signal);
			running = d.mayRetract || unsettled.includes(d.outcome?.state ?? "");
			const now = JSON.stringify([listed, d.outcome, d.rejection, payloadsOf(d)]);
			if (listed === described && now !== drawn) (drawn = now), draw(d, included);
		} catch (error) {
			if (signal.aborted) return;
			const missing = Object(error).code === "not_found";
			if (!missing) described = drawn = undefined;
			patch(
				pane,
				missing
					? state(
							`There is no request ${sequence} that you may see`,
							"If a notification sent you here, someone else may have decided it already, or it may have expired. Nothing is left for you to do then.",
							"After its end, only its requester, those who decided it, and readers of its workspace see a request.",
						)
					: failure(error, "The request didn't load"),
			);
		}
	};
}

/**
 * Returns the pending requests that a request includes. It leaves out any whose event doesn't match its digest.
 * @param {v1.Request} request @param {AbortSignal} signal
 */
async function describeIncluded({ includes = [] }, signal) {
	/** @param {unknown} error The caller may decide a token, but not see its roles. */
	const unlessHidden = (error) => {
		if (Object(error).code !== "not_found") throw error;
		return [];
	};
	const describing = includes.map((sequence) =>
		rpc("GovernanceService/DescribeRequest", { sequence, ...local }, signal).catch(unlessHidden),
	);
	/** @type {v1.Description[]} */
	const all = (await Promise.all(describing)).flat();
	return all.filter((d) => d.event && !d.ending && digest(session.me?.chainId ?? "", d.epoch ?? "0", d.event) === d.request.digest);
}

/**
 * Shows the roles that are decided with a token. The element is always there, so that the later ones keep their places.
 * @param {v1.Description[]} included
 */
function includedSection(included) {
	return h(
		"section",
		{ "data-key": "included", hidden: included.length === 0 },
		included.length > 0 && h("h3", null, "Decided with this request"),
		included.map(({ request: r, details = [], event }) => [
			detailList(details),
			h(
				"p",
				null,
				h("small", null, h("a", { href: `#inbox/${r.sequence}` }, `Request ${r.sequence}`), r.lacks && ` needs ${r.lacks}`, ". It records"),
			),
			payload(event?.data),
		]),
	);
}

/**
 * Returns a text that changes if one of a request's payloads is deleted.
 * @param {v1.Description} d
 */
const payloadsOf = (d) => JSON.stringify([Boolean(d.event), d.call, d.target]);

/**
 * Returns the payload of an act, or an empty object for other events.
 * @param {v1.Event} event
 */
const actOf = (event) => (event.workspace === "system" ? JSON.parse(textOf(event.data) || "{}") : {});

/**
 * Reports whether an amendment contains a policy.
 * @param {v1.Event} event @param {string} policy
 */
const proposes = (event, policy) => JSON.stringify(actOf(event).policy) === JSON.stringify(JSON.parse(textOf(policy) ?? "null"));

/** @param {v1.Description} d @returns {Child} */
function lead({ request: r, event, ending, outcome, eventSequence }) {
	const who = isMe(r.actor) ? "You" : r.actor;
	const reason = event && reasonOf(event.kind, actOf(event));
	if (ending) {
		return [
			reason ? [`${who} asked: “`, exact(reason), "” "] : `${who} asked. `,
			h(
				"strong",
				null,
				`Request ${r.sequence} `,
				eventSequence
					? outcome && r.kind === "governance.permit"
						? `was approved. The operation ${outcome.text}.`
						: ["was approved: its event is entry ", entryLink(eventSequence), "."]
					: exact(sentence(ending, false)),
			),
		];
	}
	if (reason) return [`${who} asked: “`, exact(reason), "”"];
	return r.kind === "governance.permit"
		? `${who} asked for a permit to run this operation.`
		: `${who} asked. Nothing takes effect without approval.`;
}

/**
 * Says that too few people can approve a request. The element is always there, so that the later ones keep their places.
 * @param {v1.Request} r
 */
function stuckNotice({ stuck }) {
	return h(
		"p",
		{ class: "stuck", "data-key": "stuck", hidden: !stuck },
		h("strong", null, "This request can't be approved now."),
		" Too few people are able to give the missing approvals. Tell an operator.",
	);
}

/** @param {v1.Event} event @param {string} sender */
function claim({ extensions }, sender) {
	const actor = Object.values(extensions?.authid ?? {}).join();
	return actor && [" The actor is ", h("strong", null, exact(actor)), `, as ${sender} claims.`];
}

/**
 * Lists the decisions about a request that has ended, and its outcome.
 * @param {v1.Description} d @param {v1.Outcome} o
 */
function requestHistory({ decisions = [], rejection }, o) {
	/** @param {{timeUnixNano: string}} at @param {Child} what */
	const step = (at, what) => h("li", null, time(at.timeUnixNano), h("span", null, what));
	return section(
		"What came of it",
		h(
			"ol",
			{ class: "steps" },
			decisions.map((x) =>
				step(
					x,
					exact(`${isMe(x.principal) ? "You" : x.principal} ${x.approved ? "approved" : "rejected"}${x.reason ? `: “${x.reason}”` : ""}`),
				),
			),
			o.state !== "rejected" && step(o, outcomeWord(o.state)),
		),
		rejection && h("p", null, prose(sentence(rejection))),
	);
}

/**
 * Shows a call's arguments in full: its command as text, then end, then the others.
 * @param {v1.Arguments} call @param {HTMLElement} end
 */
function callArguments(call, end) {
	if (call.lost) return h("p", null, "The call's arguments are lost.", end);
	if (call.redacted) return h("p", null, call.expired ? "The call's arguments have expired." : "The call's arguments were erased.", end);
	const parts = elements(textOf(call.arguments) ?? "");
	const pairs = parts.flatMap((name, i) => (i % 2 ? [] : [[JSON.parse(name), parts[i + 1]]]));
	const command = pairs.find(([name, value]) => name === "command" && value[0] === '"');
	/** @param {string[][]} list */
	const json = (list) => list.length > 0 && block(`{${list.map(([name, value]) => `${JSON.stringify(name)}:${value}`)}}`);
	const others = pairs.filter((pair) => pair !== command);
	// The guard derives these from the command.
	const parsed = others.filter(([name]) => command && /^(commands|paths|unresolved)$/.test(name) && pairs.some(([n]) => n === "tool"));
	return [
		command && h("pre", { class: "code whole runs" }, exact(JSON.parse(command[1]), true)),
		json(others.filter((pair) => !parsed.includes(pair))),
		end,
		parsed.length > 0 && h("details", null, h("summary", null, "How the guard read the command"), json(parsed)),
	];
}

/** The console's words for some of the API's details. */
const detailNames = new Map([
	["id", "ID"],
	["deletes", "Erases"],
]);

/** @param {v1.Detail[]} details */
const detailList = (details) =>
	facts(
		...details.map(({ name, value }) => [detailNames.get(name) ?? sentence(name).slice(0, -1), name === "data" ? block(value) : value]),
	);

/** @param {v1.Description} d @param {v1.Event} event @param {AbortSignal} signal @param {HTMLElement} end  It follows what is decided. */
function eventSections(d, event, signal, end) {
	const act = actOf(event);
	const details = d.details ?? [];
	const request = Number(d.request.sequence);
	if (d.policy) {
		if (d.ending) return [h("section", { "data-key": Math.random() }, endedAmendment(d.policy, signal, request))];
		return [h("section", { "data-key": "amendment" }, amendment(d.policy, signal, request), end)];
	}
	if (event.kind === "governance.permit") {
		return [
			section(
				d.ending ? "The operation" : "What would run",
				d.call
					? callArguments(d.call, end)
					: [
							act.command ? commandLine(act.command) : detailList(details.filter((x) => x.name === "runs")),
							act.data && block(act.data),
							end,
						],
				facts(
					["Kind", act.kind],
					["Subject", act.subject],
					["Workspace", act.workspace],
					["Source", act.source],
					["Start", details.find((x) => x.name === "start")?.value],
					[
						"Session",
						d.call?.session &&
							h(
								"a",
								{ href: `#agents/${encodeURIComponent(d.call.session)}?principal=${encodeURIComponent(d.request.actor)}` },
								exact(d.call.session),
							),
					],
					...attributes(event),
				),
			),
		];
	}
	if (erases(event)) return erasureSections(d, act, signal, end);
	if (event.workspace === "system") {
		const lines = [...details, ...(d.target ?? [])];
		const deletion = !d.ending && deleting.includes(event.kind) ? [deletionSection(previewDeletion({ request }, signal))] : [];
		const released = event.kind === "chain.release" && d.eventSequence && hasFullRole(...governing);
		return [
			...deletion,
			section(
				d.ending ? "The change" : "What would change",
				lines.length > 0 && [detailList(lines), h("p", null, h("small", null, "The chain records it as"))],
				payload(event.data),
				end,
				released && restOffers(signal),
				event.kind === "governance.veto" && h("p", null, h("a", { href: `#inbox/${act.target}` }, `Show request ${act.target}`)),
			),
		];
	}
	return [
		section(
			d.ending ? "The event" : "What would be recorded",
			event.data && payload(event.data),
			end,
			facts(
				["Kind", event.kind],
				["Subject", event.subject],
				["Workspace", event.workspace],
				["Source", event.source],
				["Payload", event.data ? event.contentType : "none"],
				...attributes(event),
			),
		),
	];
}

/** @param {v1.Event} event */
const erases = (event) => event.workspace === "system" && event.kind === "chain.erase";

/**
 * @param {v1.Description} d @param {{count: number, reason: string, private_reason?: string, entries: string}} act
 * @param {AbortSignal} signal @param {HTMLElement} end
 */
function erasureSections({ request, ending, eventSequence, target = [] }, act, signal, end) {
	const { count, entries } = act;
	const onclick = () => entriesDialog(`Entries of request ${request.sequence}`, () => sequencesIn(entries));
	const browse = hasRole(...readers)
		? [h("button", { type: "button", class: "as-link", onclick }, "Show all entries"), ", or run:"]
		: "To see all entries, run:";
	const all = [h("p", null, browse), command(`exonode list --erasure ${request.sequence} --limit 0`)];
	if (ending) {
		const result = !eventSequence
			? h("p", null, "This request erased nothing.")
			: hasRole(...governing)
				? followErasure(eventSequence, signal)
				: notAllowed("see the result", governing);
		return [section("The erasure", h("p", null, "Reason: “", exact(reasonOf("chain.erase", act)), "”"), result, all)];
	}
	const starts = target.flatMap(({ name }, i) => (/^(deletes|target)$/.test(name) ? [i] : []));
	return [
		section(
			"What would be erased",
			h("p", null, h("strong", null, `The payloads of ${plural(count, "entry")}, on every node. This can't be undone.`)),
			followErasure(request.sequence, signal),
		),
		section(
			"The first entries",
			starts.map((start, i) => h("div", { class: "sample" }, detailList(target.slice(start, starts[i + 1])))),
			all,
			end,
		),
	];
}

/**
 * Returns what else the submitter set. Consumers may act on it too.
 * @param {v1.Event} e @returns {[string, Child][]}
 */
function attributes(e) {
	const extensions = Object.entries(e.extensions ?? {}).map(([name, value]) =>
		h("div", null, exact(`${name} = ${JSON.stringify(Object.values(value)[0])}`)),
	);
	return [
		["Schema", e.dataSchema],
		["Time", e.clientTimeUnixNano && time(e.clientTimeUnixNano)],
		["Priority", e.priority && "elevated"],
		["Extensions", e.extensions && extensions],
		["Causes", e.causes?.map((c) => [entryLink(c), " "])],
	];
}

/**
 * Says why the request waits, and for whom.
 * @param {v1.Description} d
 */
function standing({ request: r, held, findings = [], conditions = [], deciders = [], waitSeconds }) {
	const others = deciders.filter((name) => !isMe(name));
	const can = [...(r.awaitsCaller ? ["you"] : []), ...others.slice(0, 10), ...(others.length > 10 ? [`${others.length - 10} others`] : [])];
	const blocker = r.veto ?? docket.requests.find((o) => o.workspace === "system" && o.subject === r.sequence)?.sequence;
	const states = {
		open: blocker && [
			h("a", { href: `#inbox/${blocker}` }, `Request ${blocker}`),
			r.vetoBy ? ` by ${r.vetoBy} would veto this one.` : " would veto this one or erase its event's payload.",
		],
		ready: "Approved. It commits now.",
		over: "It can no longer take effect: it expired, or circumstances changed.",
		waiting: ["Approved. It commits after ", time(r.commitsUnixNano ?? "0"), ", unless it is rejected or vetoed."],
		stayed: [
			"Blocked until ",
			h("a", { href: `#inbox/${blocker ?? ""}` }, "another request"),
			" is decided, which would veto it or erase its event's payload.",
		],
	};
	const open = r.state === "open";
	const read = Object.entries(r.facts ?? {}).map(([name, value]) =>
		h("div", null, h("code", null, exact(value ? `${name} = ${value}` : `${name} is unknown`))),
	);
	const approvals = r.approvals?.map((a) =>
		h(
			"div",
			null,
			a.principal,
			a.reason && [": “", exact(a.reason), "”"],
			a.void && " (no longer counts)",
			h("small", null, "entry ", entryLink(a.sequence)),
		),
	);
	const rivals = rivalsOf(r).map((o) =>
		h(
			"p",
			{ class: "alarm" },
			h("a", { href: `#inbox/${o.sequence}` }, `Request ${o.sequence}`),
			" also changes the policy, and only one of the two can take effect.",
		),
	);
	const whole = docket.requests.find((o) => o.includes?.includes(r.sequence));
	return section(
		"Who decides",
		rivals,
		whole &&
			h("p", null, h("a", { href: `#inbox/${whole.sequence}` }, `Request ${whole.sequence}`), " includes this one. Decide both there."),
		facts(
			["Waits because", held && [exact(held), findings.map((f) => h("div", null, exact(f))), conditions.map(folded)]],
			["Fields read", r.facts && read],
			["State", states[r.state ?? "open"]],
			["Approved by", approvals],
			["Still needs", r.lacks],
			["Can approve", open && deciders.length > 0 && list(can, "or")],
			["Then", open && waitSeconds && `it waits ${duration(Number(waitSeconds) * 1000)}, during which a judge can veto it`],
			["Expires", (open || r.state === "stayed") && time(r.expiresUnixNano)],
		),
	);
}

/**
 * Returns the remaining fields that a signature covers.
 * @param {v1.Description} d @param {v1.Event} e
 */
function signedFields(d, e) {
	const effect = Object.entries(e.effect ?? {})
		.map(([name, n]) => `${name} ${n / 10000}`)
		.join(", ");
	return h(
		"details",
		{ "data-key": "signed" },
		h("summary", null, "Technical details"),
		facts(
			["Request", entryLink(d.request.sequence)],
			["Kind", e.kind],
			["Subject", e.subject],
			["Source", e.source],
			["ID", e.id],
			["Declared effect", effect],
			["Signed by key", e.clientKeyId],
			["Digest", d.request.digest && h("code", null, d.request.digest)],
		),
		(d.policy || e.kind === "governance.permit") && payload(e.data),
		erases(e) && block(abridged(textOf(e.data) ?? "")),
	);
}
