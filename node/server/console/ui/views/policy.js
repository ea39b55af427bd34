// The Policy view: #policy shows the policy in force, #policy/GATE selects a gate, and #policy/change tries another
// policy. With ?at=SEQUENCE, it shows the policy that was in force after that entry.

import { get, local, poll, rpc } from "../api.js";
import { copyButton, download, h, patch, visible } from "../dom.js";
import { entryLink, list, number, plural, time } from "../format.js";
import { session } from "../session.js";
import { failure, loading, state } from "../states.js";
import { unusedKinds } from "../suggest.js";
import { editor } from "./policy-editor.js";
import { gatePanel, gateTable } from "./policy-gates.js";
import { approvals, overrides, protection, retention, rules, settings, split } from "./policy-lists.js";
import { dependsOnMembers, gaps, operations } from "./policy-operations.js";

/** @type {Show} */
export function show(root, route, signal) {
	if (!session.status) return root.append(state("To see the policy, you need a role or a team", "An operator can grant you one."));
	const body = root.appendChild(h("div", { class: "policy" }, loading()));
	/** @type {DescribedPolicy | undefined} */
	let shown;
	/** The revision in force, and the key of what shown describes. */
	let [revision, loaded] = [0, ""];
	/** The gate for which the built-in part was last opened. */
	let unfolded = "";
	/** @type {{gate: string, kinds: string[]}} */
	let unused = { gate: "", kinds: [] };
	/** @type {Proposal[]} */
	let proposals = [];
	/** @type {{element: HTMLElement, end: AbortController} | undefined} */
	let editing;
	signal.addEventListener("abort", () => editing?.end.abort());

	const draw = () => {
		if (!shown) return;
		const waiting = proposals.map((r) =>
			h(
				"p",
				{ class: "proposed" },
				`${visible(r.actor)} has proposed a change, which waits as `,
				h("a", { href: `#inbox/${r.sequence}` }, `request ${number(r.sequence)}`),
				route.item === "change" ? ". Only one change of this policy can take effect." : ".",
			),
		);
		if (route.item === "change") {
			const end = editing?.end ?? new AbortController();
			editing ??= { element: editor(shown, end.signal), end };
			body.className = "policy editing";
			return patch(
				body,
				h(
					"header",
					{ class: "lead" },
					h("a", { href: "#policy" }, "Back to the policy"),
					h("h1", null, "Try a change"),
					h("p", null, "Edit the policy in force, or paste another. The cluster stays as it is until you propose it."),
					waiting,
				),
				editing.element,
			);
		}
		editing?.end.abort();
		editing = undefined;
		const query = shown.revision < revision ? `?at=${shown.sequence}` : "";
		body.className = route.item ? "policy has-item" : "policy";
		const [own, builtIn] = split(shown.policy, shown.built_in);
		// The reader may fold the gates away again while one is chosen.
		const open = route.item !== unfolded && Boolean(route.item);
		unfolded = route.item;
		patch(
			body,
			h(
				"div",
				{ class: "sections" },
				lead(shown, own, revision, waiting),
				gaps(shown),
				protection(shown.policy, shown.gaps),
				retention(shown.policy, shown.periods),
				approvals(own),
				rules(own),
				overrides(own),
				settings(shown.policy, shown.built_in),
				operations(shown),
				h(
					"details",
					{ class: "built-in", "data-key": "built-in", open },
					h("summary", null, "Built-in gates and rules"),
					h(
						"p",
						null,
						`Every ${shown.policy.environment} policy starts with these. The gates show what results together with your own rules.`,
					),
					gateTable(shown.gates, route.item, query),
					approvals(builtIn),
					rules(builtIn),
					overrides(builtIn),
				),
			),
			h("aside", { "data-key": route.item }, route.item ? gatePanel(shown.gates, route.item, query, unused.kinds) : file(shown)),
		);
	};

	const load = async () => {
		const wanted = () => `${revision} ${route.query.get("at") ?? ""}`;
		const key = wanted();
		if (key !== loaded || dependsOnMembers(shown)) {
			const described = await get("/v1/policy", { at: route.query.get("at") ?? "", consistency: "stale" }, signal);
			if (key !== wanted()) return;
			[shown, loaded] = [described, key];
		}
		const gate = route.item;
		if (gate !== unused.gate) {
			const all = shown?.gates.find((g) => g.name === gate)?.kinds.map((k) => k.kind);
			const kinds = await unusedKinds(all ?? [], signal).catch(() => []); // then all are shown
			if (gate !== route.item || signal.aborted) return;
			unused = { gate, kinds };
		}
		draw();
	};
	// An error must not discard what the reader has typed.
	const failed = (/** @type {unknown} */ error) => editing || patch(body, failure(error, "The policy didn't load"));

	poll(
		3000,
		signal,
		async () => {
			const [policy, docket] = await Promise.all([
				rpc("PolicyService/GetPolicy", local, signal),
				rpc("GovernanceService/ListRequests", local, signal),
			]);
			revision = Number(policy.revision);
			proposals = (docket.requests ?? []).filter(
				(/** @type {Proposal} */ r) => r.workspace === "system" && r.gate === "governance.amend" && r.state !== "over",
			);
			await load();
		},
		failed,
	);

	return (next) => {
		route = next;
		if (revision) load().catch(failed);
	};
}

/** @param {DescribedPolicy} p @param {Policy} own  What it adds to the built-in one. @param {number} revision  The one in force. @param {HTMLElement[]} waiting */
function lead(p, own, revision, waiting) {
	const past = p.revision < revision;
	const kept = (/** @type {string} */ what) => !p.gaps?.some((g) => g.name === what);
	const protectedKinds = [...new Set(p.policy.protect?.map((item) => item.what))].filter(kept);
	const added = own.overrides.length + (own.approvals?.length ?? 0) + (own.rules?.length ?? 0);
	let title = `${past ? "added" : "adds"} ${added ? plural(added, "rule") : "no rules"} to the built-in ones`;
	if (protectedKinds.length) {
		const names = protectedKinds.map((what) => (what === "*" ? "all events" : what));
		title = `${past ? "protected" : "protects"} ${list(names.length > 3 ? [...names.slice(0, 2), `${names.length - 2} more`] : names)}`;
	}
	return h(
		"header",
		{ class: "lead" },
		h("h1", null, `Policy ${p.revision} ${title}.`),
		past
			? h("a", { href: "#policy" }, `Show policy ${revision}`)
			: h("button", { type: "button", class: "main", onclick: () => (location.hash = "#policy/change") }, "Try a change"),
		h(
			"p",
			null,
			`This ${p.policy.environment} policy took effect at `,
			p.time ? time(p.time) : "an unknown time",
			", in entry ",
			entryLink(p.sequence),
			p.revision > 1 && [", and replaced ", h("a", { href: `#policy?at=${p.sequence - 1}` }, `policy ${p.revision - 1}`)],
			". ",
			past ? h("b", null, "It is no longer in force.") : `It ${p.policy.unknown_kinds}s events of unknown kinds.`,
		),
		!past && waiting,
	);
}

/** @param {DescribedPolicy} p */
function file(p) {
	return [
		h(
			"header",
			null,
			h("h2", null, "As a file"),
			h(
				"div",
				{ class: "buttons" },
				copyButton(p.document),
				h("button", { type: "button", onclick: () => download("policy.yaml", p.document) }, "Download"),
			),
		),
		h(
			"pre",
			{ class: "code" },
			p.document.split(/^/m).map((line) => line[0] !== "#" && h("span", null, visible(line))),
		),
	];
}
