// Starts the console, and shows the view that the address names: #VIEW/ITEM?QUERY.
//
// A view is the module views/VIEW.js. It exports show(root, route, signal), which fills root, an empty section
// with the class "view". signal ends when the reader leaves the view. show may return a function, which then gets
// the view's later routes; otherwise the view is shown anew for each. A view starts only once session.me is known.
// While no node answers, controls with the attribute data-writes are disabled.

import { get } from "./api.js";
import { h, visible } from "./dom.js";
import { drawFrame } from "./frame.js";
import { claimTab } from "./owner.js";
import { changes, connect, hasRole, limited, roles, session, signIn, workspaces } from "./session.js";
import { signInForm, tokenIn } from "./signin.js";
import { failure, loading, state } from "./states.js";

const main = /** @type {HTMLElement} */ (document.querySelector("main"));
const links = [...document.querySelectorAll(".top nav a")].map((a) => /** @type {HTMLAnchorElement} */ (a));

/**
 * The view on screen.
 * @type {{name: string, root: HTMLElement, end: AbortController, update?: ((route: Route) => void) | void} | undefined}
 */
let shown;
/** The caller and roles for which it was built. */
let shownFor = "";
/** @type {HTMLElement | undefined} */
let form;

/** @returns {Route} */
function route() {
	const [, view, item = "", query = ""] = /^#?([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/s.exec(location.hash) ?? [];
	// Unlike decodeURIComponent, this accepts a stray percent sign.
	const decoded = new URLSearchParams(`i=${item.replace(/[+&]/g, encodeURIComponent)}`).get("i") ?? "";
	return { view: view || "overview", item: decoded, query: new URLSearchParams(query) };
}

/** The views that the menu doesn't list, and the views that lead to them. */
const tasks = new Map([["access", { title: "Access request", under: "records" }]]);

/** The views that are closed to a caller with limited roles. */
const ofCluster = ["overview", "records", "policy", "lab"];

/**
 * Reports whether the menu has a view. A limited caller who only reads needs no other than Events.
 * @param {string} view
 */
function offered(view) {
	if (!limited()) return true;
	if (view === "events") return hasRole("reader", "auditor");
	return !ofCluster.includes(view) && (Boolean(session.me?.principal.teams) || roles().some((role) => role !== "reader"));
}

/** Returns the address at which a limited caller starts. */
function home() {
	const own = workspaces();
	return !offered("events") ? "#inbox" : own?.length === 1 ? `#events?workspace=${own[0]}` : "#events";
}

/** Moves a token from the address (#token=TOKEN&to=VIEW) to the session. */
function takeToken() {
	const given = new URLSearchParams(location.hash.slice(1));
	if (!location.hash.startsWith("#token=")) return;
	history.replaceState(null, "", `#${given.get("to") ?? "overview"}`);
	signIn(tokenIn(given.get("token") ?? ""));
}

/**
 * Refuses a search whose address has a blank filter, as the node would. A link that lacks its customer must not list all customers.
 * @param {Route} to
 */
function emptyFilter({ view, query }) {
	if (view !== "events" && view !== "access") return undefined;
	const isBlank = (/** @type {string[]} */ [name, value]) => name !== "all" && !value.trim();
	const blank = [...query].find(isBlank);
	if (!blank) return undefined;
	const filled = [...query].filter((pair) => !isBlank(pair));
	const wider = h("a", { href: `#${view}?${new URLSearchParams(filled)}` }, "Search without it");
	return state(visible(`The filter “${blank[0]}” in this address is empty`), wider);
}

/** @type {Promise<unknown> | undefined} */
let styles;

/** Loads the styles of the views other than the Overview, which doesn't wait for them. */
function loadStyles() {
	return (styles ??= Promise.all(
		["events", "inbox", "people", "records", "access", "policy", "lab"].map(
			(view) =>
				new Promise((resolve) => {
					document.head.append(h("link", { rel: "stylesheet", href: `views/${view}.css`, onload: resolve, onerror: resolve }));
				}),
		),
	));
}

async function navigate() {
	takeToken();
	if (!claimTab()) return;
	if (limited() && ofCluster.includes(route().view)) history.replaceState(history.state, "", home());
	const to = route();
	const task = tasks.get(to.view);
	const link = links.find((a) => a.hash === `#${task?.under ?? to.view}`);
	for (const a of links) a.ariaCurrent = a === link ? "page" : null;
	document.title = link ? `${task?.title ?? link.firstChild?.textContent} · Exonode` : "Exonode";
	const module = link && Promise.all([import(`./views/${to.view}.js`), to.view !== "overview" && loadStyles()]);
	module?.catch(() => {}); // shown below
	if (!session.me) return;
	const empty = emptyFilter(to);
	if (shown?.name === to.view && shown.update && !empty) return shown.update(to);
	shown?.end.abort();
	shown?.root.remove();
	const view = (shown = {
		name: to.view,
		root: h("section", { class: "view", hidden: Boolean(form) }, module && !empty && loading()),
		end: new AbortController(),
		update: undefined,
	});
	main.append(view.root);
	if (!module) return view.root.append(state("There is no such view", h("a", { href: "#overview" }, "Go to the overview")));
	if (empty) return view.root.append(empty);
	try {
		const [{ show }] = await module;
		view.root.replaceChildren();
		if (view === shown) view.update = show(view.root, to, view.end.signal);
	} catch (error) {
		view.root.replaceChildren(failure(error, "This view didn't load. Reload the page.") ?? "");
	}
}

/** Loads all views while the node that serves them runs, so that they work after a failover. */
function prepare() {
	loadStyles();
	for (const view of [...links.map((a) => a.hash.slice(1)), ...tasks.keys()]) import(`./views/${view}.js`).catch(() => {});
	if (session.status && offered("lab"))
		get("/v1/lab").then(
			() => links.forEach((a) => (a.hidden = !offered(a.hash.slice(1)))),
			() => {},
		);
}

function refresh() {
	if (!claimTab()) return;
	drawFrame();
	const out = session.state === "signed-out";
	if (out !== Boolean(form)) {
		form?.remove();
		for (const dialog of main.querySelectorAll("dialog")) dialog.dispatchEvent(new Event("close")); // it would block the form
		form = out ? main.appendChild(signInForm()) : undefined;
		(form?.querySelector("input") ?? main).focus();
		if (shown) shown.root.hidden = out;
	}
	if (session.state !== "connecting") waiting.remove();
	for (const control of main.querySelectorAll("[data-writes]")) {
		if (session.state === "lost" || control.hasAttribute("data-lost")) {
			for (const name of ["disabled", "data-lost"]) control.toggleAttribute(name, session.state === "lost");
		}
	}
	const { name, grants, teams } = session.me?.principal ?? {};
	const caller = JSON.stringify([name, grants, teams, !session.status, limited()]);
	if (session.state === "connected" && caller !== shownFor) {
		shownFor = caller;
		for (const a of links) a.hidden = a.hash === "#lab" || !offered(a.hash.slice(1));
		if (shown) shown.update = undefined;
		import("./features.js").catch(() => document.body.classList.add("with-agents", "with-approvals"));
		navigate().then(() => setTimeout(prepare, 200));
	}
}

/**
 * Makes a double click, or a held Enter, press a button once. The second press would repeat a change, or hit the button that has
 * taken the first one's place.
 * @param {MouseEvent | KeyboardEvent} event
 */
function pressOnce(event) {
	const repeats = event instanceof KeyboardEvent ? event.repeat && event.key === "Enter" : event.detail > 1;
	if (!repeats || !(event.target instanceof Element) || !event.target.closest("button, [role=button]")) return;
	event.preventDefault();
	event.stopPropagation();
}

addEventListener("click", pressOnce, true);
addEventListener("keydown", pressOnce, true);
const waiting = main.appendChild(h("section", { class: "view" }, loading("Connecting")));
document.querySelector(".skip")?.addEventListener("click", () => main.focus());
addEventListener("hashchange", navigate);
changes.addEventListener("change", refresh);
const tokenGiven = location.hash.startsWith("#token=");
navigate();
connect(tokenGiven);
