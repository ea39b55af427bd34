// People lists the principals, beside a summary or the chosen one: #people/NAME.

import { poll, rpc } from "../api.js";
import { h, patch } from "../dom.js";
import { list as inWords, plural } from "../format.js";
import { permanentNote } from "../permanent.js";
import { hasRole, session } from "../session.js";
import { failure, loading, notAllowed, state } from "../states.js";
import { governing, isMe, refresh, updates } from "./inbox-docket.js";
import { facts, heading, panes, row, section } from "./inbox-parts.js";
import { showPerson } from "./people-person.js";
import { allExpired, hasExpired } from "./people-tokens.js";

/** @type {Show} */
export function show(root, route, signal) {
	if (session.me?.open) {
		return root.append(
			state(
				"This cluster has no principals",
				"It is open: every caller may do everything, without a token or key. To try roles and approvals, start a new cluster with a policy.",
				h("pre", { class: "code" }, "exonode dev --policy policy.yaml"),
			),
		);
	}
	const { list, pane } = panes(root, "People");
	const seesAll = Boolean(session.status) && hasRole(...governing);
	/** @type {People} */
	const people = { all: [], partial: false, use: new Map(), reload };
	/** @type {unknown} */
	let problem;
	let chosen = "";
	let end = new AbortController();
	let update = () => {};

	async function reload() {
		const answer = await rpc(seesAll ? "AccessService/ListPrincipals" : "AccessService/WhoAmI", {}, signal);
		people.all = answer.principals ?? [answer.principal];
		people.partial = Boolean(answer.partial);
		problem = null;
		draw();
	}

	/** The node asks all members for this, so it is read rarely, and doesn't delay the list. */
	async function reloadUse() {
		/** @type {{principals: v1.Principal[]}} */
		const { principals } = await rpc("AccessService/ListPrincipals", { tokenUse: true }, signal);
		people.use = new Map(principals.flatMap((p) => p.tokens ?? []).map((t) => [t.id, t]));
		draw();
	}

	function draw() {
		patch(
			list,
			h("h2", null, "Principals"),
			h(
				"ul",
				null,
				people.all.map((p) =>
					row(
						`#people/${p.name}`,
						p.name === chosen,
						isMe(p.name) ? `${p.name} (you)` : p.name,
						rolesOf(p)
							.map((role) => role.replace(":", " "))
							.join(", ") || "no role",
						mark(p, people),
					),
				),
			),
			!seesAll &&
				(session.status || !hasRole(...governing)
					? notAllowed("see other people", governing)
					: state("You are suspended", "A judge can restore your rights.")),
			Boolean(problem) && failure(problem, "The list didn't load"),
		);
		people.all.length ? update() : patch(pane, loading());
	}

	/** @param {Route} to */
	function navigate(to) {
		root.classList.toggle("has-item", Boolean(to.item));
		root.classList.toggle("with-summary", seesAll && !to.item);
		chosen = seesAll ? to.item : (session.me?.principal.name ?? "");
		end.abort();
		end = new AbortController();
		pane.replaceChildren();
		pane.scrollTop = root.scrollTop = 0;
		update = chosen ? showPerson(pane, chosen, people, end.signal) : () => patch(pane, summary(people));
		draw();
	}

	/** @param {unknown} error */
	const failed = (error) => {
		problem = error;
		draw();
	};
	navigate(route);
	poll(3000, signal, reload, failed);
	if (seesAll) poll(30_000, signal, reloadUse, failed);
	updates.addEventListener("change", draw, { signal });
	signal.addEventListener("abort", () => end.abort());
	refresh();
	return navigate;
}

/**
 * Returns a principal's roles, with teams as "team:NAME".
 * @param {v1.Principal} p
 */
const rolesOf = (p) => [...new Set([...(p.grants ?? []).map((g) => g.role), ...(p.teams ?? []).map((team) => `team:${team}`)])];

/**
 * Says why a principal can't act. An expired token beside a valid one has usually been replaced.
 * @param {v1.Principal} p @param {People} people
 */
function mark(p, people) {
	if (p.suspensions) return h("span", { class: "alarm" }, "suspended");
	if (!p.tokens) return !people.partial && "no token";
	if (!allExpired(p, people)) return "";
	return h("span", { class: "alarm" }, rolesOf(p).length > 0 ? "token expired" : "access expired");
}

/** @param {People} people */
function summary(people) {
	const { all } = people;
	const suspended = all.filter((p) => p.suspensions).map((p) => p.name);
	const tokens = all.flatMap((p) => p.tokens ?? []);
	const expired = tokens.filter((t) => hasExpired(t, people));
	const roles = [...new Set(all.flatMap(rolesOf))].sort();
	/** @param {string[]} names */
	const holders = (names) =>
		facts(
			...names.map((role) => [
				role.replace("team:", ""),
				h(
					"span",
					null,
					all.filter((p) => rolesOf(p).includes(role)).map((p, i) => [i > 0 && ", ", h("a", { href: `#people/${p.name}` }, p.name)]),
				),
			]),
		);
	const teams = roles.filter((role) => role.startsWith("team:"));
	const name = h("input", { name: "name", required: true, autocomplete: "off", autocapitalize: "none" });
	/** @param {SubmitEvent} event */
	const onsubmit = (event) => {
		event.preventDefault();
		location.hash = `#people/${String(new FormData(/** @type {HTMLFormElement} */ (event.target)).get("name")).trim()}`;
	};
	return [
		heading(
			`${plural(all.length, "principal")}. ${suspended.length ? `${suspended.length > 3 ? suspended.length : inWords(suspended)} ${suspended.length > 1 ? "are" : "is"}` : "None is"} suspended.`,
			`They hold ${plural(tokens.length, "token")} and ${plural(all.flatMap((p) => p.keys ?? []).filter((k) => !k.revoked).length, "signing key")}.`,
			expired.length > 0 && ` ${plural(expired.length, "token has", "tokens have")} expired.`,
		),
		section("Roles", holders(roles.filter((role) => !teams.includes(role)))),
		teams.length > 0 && section("Teams", holders(teams)),
		section(
			"Add a principal",
			hasRole("operator")
				? h(
						"form",
						{ class: "act-fields", onsubmit },
						h("label", null, "Name", name),
						h("button", null, "Continue"),
						permanentNote([name], "The chain keeps this name for ever."),
					)
				: h("p", { class: "aside" }, "To add a principal, you need the role operator."),
		),
	];
}
