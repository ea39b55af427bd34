// Shows one principal: roles, tokens, keys and suspensions, with the buttons that change them.

import { h, patch } from "../dom.js";
import { date, entryLink, list, time } from "../format.js";
import { governsAs, hasFullRole, hasRole, session } from "../session.js";
import { state } from "../states.js";
import { tableHead } from "../table.js";
import { titleOf } from "../wording.js";
import { docket, governing, isMe } from "./inbox-docket.js";
import { keyLine } from "./inbox-key.js";
import { heading, section } from "./inbox-parts.js";
import { exact } from "./inbox-text.js";
import { actForm } from "./people-form.js";
import { readHistory } from "./people-history.js";
import { lockOut, lockOutReport, previewLockOut } from "./people-lockout.js";
import { allExpired, tokenExpiry } from "./people-tokens.js";

import * as acts from "./people-acts.js";

/**
 * The last form that was opened for each principal, and the section that it follows. One with a new token stays until it is closed,
 * even if the reader looks at other pages.
 * @type {Map<string, {after: string, element: HTMLElement}>}
 */
const forms = new Map();

/** @param {{element: HTMLElement} | undefined} form */
const hasToken = (form) => Boolean(form?.element.hasAttribute("data-token"));

addEventListener("beforeunload", (event) => {
	const unsaved = [...forms.values()].some(({ element }) => element.dataset.token === "unsaved");
	if (unsaved && session.state !== "signed-out") event.preventDefault();
});

/** @param {string[]} head @param {Child[][] | undefined} rows @param {string} none */
function table(head, rows, none) {
	if (!rows?.length) return h("p", { class: "aside" }, none);
	return h(
		"table",
		{ class: "holdings" },
		tableHead(
			head.map((name) => h("th", { scope: "col" }, name)),
			h("td"),
		),
		h(
			"tbody",
			null,
			rows.map(([key, ...cells]) =>
				h(
					"tr",
					{ "data-key": String(key) },
					cells.map((cell, i) => h("td", { "data-label": head[i] }, cell)),
				),
			),
		),
	);
}

/**
 * Reports whether the caller is an operator for all of a scope. In a scope, a kind stands for its family too.
 * @param {string} scope
 */
function operates(scope = "") {
	const parts = scope.split(" ");
	const covers = (/** @type {string} */ own) =>
		parts.some((part) => part === own || (own.startsWith("kind=") && part.startsWith(`${own}.`)));
	return Boolean(session.me?.principal.grants?.some((g) => g.role === "operator" && (!g.scope || g.scope.split(" ").every(covers))));
}

/** @param {string | undefined} when @returns {Child} */
const expiry = (when) => (!when ? "never" : [date(when) < new Date() && "expired ", time(when)]);

/** @param {v1.Token | undefined} t @returns {Child} */
function lastUse(t) {
	if (t?.lastUsedUnixNano) return time(t.lastUsedUnixNano);
	return !t ? "unknown" : t.useUnknownBeforeUnixNano ? ["not since ", time(t.useUnknownBeforeUnixNano)] : "never";
}

/**
 * Returns the function that updates the pane.
 * @param {HTMLElement} pane @param {string} name @param {People} people @param {AbortSignal} signal
 */
export function showPerson(pane, name, people, signal) {
	if (!/^[a-z0-9][a-z0-9._@-]{0,63}$/.test(name)) {
		return () =>
			patch(
				pane,
				state(
					"That is not a principal's name",
					h("p", null, "“", exact(name), "” must have 1 to 64 lower-case letters, digits or . _ - @, and start with a letter or digit."),
				),
			);
	}
	const me = isMe(name);
	const key = me && keyLine(signal).element;
	if (!hasToken(forms.get(name))) forms.delete(name);
	let form = forms.get(name);
	/** @type {HTMLElement} */
	let opener = pane;
	pane.addEventListener("close", closeForm, { signal });

	function closeForm() {
		forms.delete(name);
		form = undefined;
		draw();
		opener.focus();
	}

	/**
	 * It is read only for someone who has lost their roles or tokens, or has none yet.
	 * @type {ReturnType<typeof readHistory> | undefined}
	 */
	let history;

	/**
	 * Returns a button that opens the form of an act.
	 * @param {string} after @param {Act} act
	 */
	function button(after, act) {
		/** @param {Event} event */
		const onclick = (event) => {
			if (hasToken(form)) return form?.element.focus(); // the token would be lost
			opener = /** @type {HTMLElement} */ (event.currentTarget);
			form = { after, element: actForm(act, people.reload) };
			forms.set(name, form);
			draw();
			/** @type {HTMLElement} */ (form.element.querySelector("input, select") ?? form.element).focus();
		};
		return h("button", { type: "button", class: "as-link", "data-writes": true, "aria-label": act.title, onclick }, act.verb);
	}

	/**
	 * Returns a section with the button that adds to it, or with the roles that the caller lacks for that.
	 * @param {string} title @param {Child} content @param {Child} footer
	 */
	const part = (title, content, footer) => [
		section(title, content, h("p", { class: "aside", hidden: form?.after === title }, footer)),
		form?.after === title ? form.element : h("div", { "data-key": title, hidden: true }),
	];
	/** @param {string} what @param {string[]} roles */
	const needs = (what, ...roles) => `To ${what}, you need the role ${list(roles, "or")}.`;

	/**
	 * What is left of a suspended principal's access, and the data for which the node was last asked.
	 * @type {v1.LockOut | undefined}
	 */
	let left;
	let askedFor = "";

	/** @param {v1.Principal | undefined} person */
	async function followLockOut(person) {
		const suspended = person?.suspensions?.some((s) => !s.scope);
		const now =
			suspended && !me && hasFullRole("operator", "judge") ? JSON.stringify([person, docket.requests.map((r) => r.sequence)]) : "";
		if (now === askedFor) return;
		askedFor = now;
		left = undefined;
		if (!now) return;
		const answer = await previewLockOut(name, signal).catch(() => undefined); // the button then stays, and reports errors
		if (now !== askedFor || signal.aborted) return;
		left = answer;
		draw();
	}

	function leaving() {
		const reported = form?.after === "Leaving";
		return part(
			"Leaving",
			left && !reported
				? [h("p", null, `${left.summary}.`), lockOutReport(left)]
				: h("p", { class: "aside" }, `If ${name} has left, end all their access in one step.`),
			!left?.lockedOut &&
				(hasFullRole("operator", "judge") ? button("Leaving", lockOut(name)) : needs("lock someone out", "judge", "operator")),
		);
	}

	/** @param {v1.Principal | undefined} person @param {boolean} expired */
	function standing(person, expired) {
		if (!person)
			return history && !history.empty ? `${name} has no role or token now. ` : "This name is not in use. A role or a token adds it.";
		if (person.suspensions) return h("span", { class: "alarm" }, `${me ? "You are" : `${name} is`} suspended. `);
		if (expired) return h("span", { class: "alarm" }, `The access of ${name} has expired. `);
		return me && "This is you. ";
	}

	function draw() {
		const found = people.all.find((p) => p.name === name);
		const { grants, teams, tokens, keys, suspensions } = found ?? {};
		const [operator, judge] = [hasRole("operator"), governsAs("judge")];
		const expired = found && allExpired(found, people);
		const lacksAccess = expired || !(grants || teams);
		if (lacksAccess && hasFullRole(...governing) && session.status) history ??= readHistory(name, signal, draw);
		const hasAccess = Boolean(grants || keys || (tokens && !expired)); // the cluster suspends nobody else
		const mayIssue = found ? found.mayIssueToken : operator;
		const about = new Set([name, ...(tokens ?? []).map((t) => t.id)]);
		const pending = docket.requests.filter(
			(r) => r.workspace === "system" && r.kind.startsWith("auth.") && about.has(r.subject?.split(" ")[1] ?? ""),
		);
		followLockOut(found);
		const allTeams = people.all.flatMap((p) => p.teams ?? []);
		patch(
			pane,
			heading(
				name,
				standing(found, Boolean(expired)),
				(found || history?.empty === false) &&
					hasRole("reader", ...governing) &&
					h("a", { href: `#events?principal=${name}` }, `Show what ${me ? "you" : name} did`),
			),
			h(
				"section",
				{ "data-key": "pending", hidden: !pending.length },
				h("h3", null, "Waiting for approval"),
				h(
					"ul",
					null,
					pending.map((r) =>
						h("li", null, h("a", { href: `#inbox/${r.sequence}` }, exact(titleOf(r))), h("small", null, r.lacks && ` needs ${r.lacks}`)),
					),
				),
			),
			part(
				"Roles and teams",
				table(
					["Role", "Scope", "Granted by", "Expires"],
					[
						...(grants ?? []).map((g) => [
							`${g.role} ${g.scope}`,
							g.role.replace(":", " "),
							g.scope ? h("code", null, exact(g.scope)) : "everything",
							g.grantedBy ?? "initial setup",
							expiry(g.expiresUnixNano),
							(me || operates(g.scope)) && button("Roles and teams", acts.revoke(name, g)),
						]),
						...(teams ?? []).map((team) => [team, `team ${team}`, "everything", h("a", { href: "#policy" }, "the policy"), "never", null]),
					],
					"No role, and no team.",
				),
				operator ? button("Roles and teams", acts.grant(name, allTeams)) : needs("grant roles", "operator"),
			),
			part(
				"Tokens",
				table(
					["Token", "Issued by", "Last used", "Expires"],
					tokens?.map((t) => [
						t.id,
						[h("code", null, t.id), " ", exact(t.name)],
						t.issuedBy ?? "initial setup",
						lastUse(people.use.get(t.id)),
						tokenExpiry(t, people),
						found?.mayRevokeToken && button("Tokens", acts.revokeToken(name, t.id)),
					]),
					"No token.",
				),
				mayIssue
					? button("Tokens", acts.issue(name))
					: operator
						? `To issue tokens, you must be an operator for all roles of ${name}.`
						: needs("issue tokens", "operator"),
			),
			part(
				"Signing keys",
				table(
					["Key", "State", "Recorded in"],
					keys?.map((k) => [
						k.id,
						h("code", null, k.id),
						k.revoked ? "revoked" : "valid",
						k.sequence ? ["entry ", entryLink(k.sequence)] : "initial setup",
						!k.revoked && (judge || me) && button("Signing keys", acts.revokeKey(name, k.id)),
					]),
					"No key. Only approvers need one.",
				),
				keys && !judge && !me && needs("revoke another person's key", "judge"),
			),
			key,
			part(
				"Suspensions",
				table(
					["Scope", "Cause", "Until"],
					suspensions?.map((s) => [
						s.scope ?? "",
						s.scope ? h("code", null, exact(s.scope)) : "everything",
						s.rule ? `rule ${s.rule}` : "a judge",
						s.untilUnixNano ? time(s.untilUnixNano) : "a judge lifts it",
						judge && button("Suspensions", acts.restore(name, s.scope)),
					]),
					"Not suspended.",
				),
				judge ? hasAccess && !me && button("Suspensions", acts.suspend(name)) : needs("suspend or restore", "judge"),
			),
			!me && Boolean(hasAccess || teams || suspensions || pending.length > 0 || form?.after === "Leaving") && leaving(),
			lacksAccess && history && !history.empty && section("History", history.content()),
		);
	}
	return draw;
}
