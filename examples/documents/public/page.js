// @ts-check
// The page. It talks only to the application's server, and inserts users' text as text, never as markup.

/**
 * @typedef {import("../app.js").App} App
 * @typedef {import("../app.js").User} User
 */

/**
 * Returns an element, typed as a field so that its value can be read.
 * @param {string} id
 */
const $ = (id) => /** @type {HTMLInputElement} */ (document.getElementById(id));

/** @param {string} tag @param {object} properties @param {(Node | string)[]} children */
function element(tag, properties, ...children) {
	const created = Object.assign(document.createElement(tag), properties);
	created.append(...children);
	return created;
}

/**
 * Gets a path, or posts a body to it.
 * @param {string} path @param {object} [body]
 */
async function request(path, body) {
	const post = body && { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
	const response = await fetch(`api/${path}`, post);
	if (response.status === 401) location.hash = "sign-in";
	if (!response.ok) throw new Error((await response.json()).message);
	return response;
}

/** @param {string} path @param {object} [body] */
const api = async (path, body) => (await request(path, body)).json();

/**
 * Returns a handler that runs an action, and shows its error.
 * @param {() => Promise<unknown>} action
 */
const handler = (action) => (/** @type {Event | void} */ event) => {
	event?.preventDefault();
	$("problem").textContent = "";
	action().catch((error) => ($("problem").textContent = error.message));
};

/** @param {string} title @param {string} detail @param {() => Promise<unknown>} action */
const item = (title, detail, action) =>
	element("li", {}, element("button", { onclick: handler(action) }, title), element("small", {}, detail));

/** @type {ReturnType<App["overview"]>} */
let overview;
/** The ID of the document in the editor. */
let opened = "";
/** Count the reads of the log and the verifications, so that a slow result can't replace a newer one. */
let reads = 0, checks = 0;

/**
 * The log has only IDs. Names come from the application, for as long as it knows the person.
 * @param {string} [id]
 */
const nameOf = (id) => overview.colleagues.find((user) => user.id === id)?.name ?? id ?? "Unknown";

async function show() {
	const view = location.hash.slice(1), signedIn = ["documents", "log", "verify"].includes(view);
	if (signedIn) {
		overview = await api("overview");
		$("who").textContent = `${overview.user.name}, ${overview.user.company}`;
		for (const place of document.querySelectorAll(".workspace")) place.textContent = overview.workspace;
		listDocuments();
		$("by-user").replaceChildren(new Option("Everyone", ""), ...overview.colleagues.map((user) => new Option(user.name, user.id)));
		$("by-document").replaceChildren(new Option("All documents", ""), ...overview.documents.map(({ id, title }) => new Option(title, id)));
	} else {
		const users = /** @type {User[]} */ (await api("users"));
		$("users").replaceChildren(...users.map(({ id, name, company }) => item(name, company, async () => {
			await api("sign-in", { id });
			history.replaceState(null, "", "#documents");
			location.reload(); // forgets the previous user's data
		})));
	}
	$("tabs").hidden = $("account").hidden = !signedIn;
	for (const link of document.querySelectorAll("a")) link.ariaCurrent = link.hash === location.hash ? "page" : null;
	for (const section of document.querySelectorAll("section")) section.hidden = section.dataset.view !== (signedIn ? view : "sign-in");
	if (view === "log") await showLog();
}

function listDocuments() {
	const items = overview.documents.map(({ id, title, assignee }) => item(title, nameOf(assignee), () => act("view", { id })));
	$("titles").replaceChildren(...items);
}

/**
 * Does something to a document, and shows it in the editor.
 * @param {string} action @param {object} input
 */
async function act(action, input) {
	$("saved").textContent = "";
	const { id, title, text, assignee } = await api(action, input);
	if (id !== opened || action === "view") $("text").value = text;
	opened = id;
	overview = await api("overview");
	listDocuments();
	$("heading").textContent = title;
	$("assignee").replaceChildren(...overview.colleagues.map((user) => new Option(user.name, user.id, false, user.id === assignee)));
	$("saved").textContent = action === "view" ? "" : "Saved.";
	$("editor").hidden = false;
	$("editor").scrollIntoView({ block: "nearest" });
}

/** Shows the newest entries, or appends an older page. */
async function showLog(page = "") {
	const read = ++reads;
	$("older").hidden = true;
	/** @type {Awaited<ReturnType<App["log"]>>} */
	const log = await api(`log?${new URLSearchParams({ user: $("by-user").value, document: $("by-document").value, page })}`);
	if (read !== reads) return;
	$("entries")[page ? "append" : "replaceChildren"](...log.entries.map(({ sequence, time, actor, kind, details, absent }) => {
		const when = new Date(time).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" });
		const cells = [when, nameOf(actor), element("code", {}, kind), absent ? element("em", {}, absent) : details, String(sequence)];
		return element("tr", {}, ...cells.map((cell) => element("td", {}, cell)));
	}));
	$("older").hidden = !log.next;
	$("older").onclick = handler(() => showLog(log.next));
	const empty = $("entries").childElementCount === 0 ? "No entries match." : "";
	$("notice").textContent = log.waiting > 0 ? `Recent events that aren't in the log yet: ${log.waiting}.` : empty;
	if (log.waiting > 0 && !page) setTimeout(() => read === reads && location.hash === "#log" && handler(showLog)(), 1000);
}

async function download() {
	const previous = await $("previous").files?.[0]?.text(), size = previous?.match(/^\{"size":(\d+)/m)?.[1] ?? "";
	if (previous !== undefined && !size) throw new Error("The previous file isn't a whole extract.");
	$("progress").textContent = "Preparing the proof. This can take a minute.";
	const response = await request(`extract?size=${size}`).finally(() => ($("progress").textContent = ""));
	const href = URL.createObjectURL(await response.blob());
	element("a", { href, download: "log.jsonl" }).click();
	setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

async function verify() {
	const check = ++checks;
	$("verdict").textContent = "";
	$("findings").textContent = "";
	const [extract, trust, previous] = ["extract", "trust", "previous"].map((id) => $(id).files?.[0]);
	if (!extract || !trust) return;
	const { good, text, findings } = await verdictOn(extract, trust, previous);
	if (check !== checks) return;
	$("verdict").className = good ? "note good" : "note bad";
	$("verdict").textContent = text;
	$("findings").append(...findings.map((finding) => element("p", {}, finding)));
}

/** @param {File} extract @param {File} trust @param {File | undefined} previous */
async function verdictOn(extract, trust, previous) {
	/** @type {typeof import("exonode/verify")} */
	const { verifyExtract, InvalidExtract } = await import(`${location.origin}/exonode/src/verify.js`);
	// Without this, an extract that is over an hour old would pass, and so would content that has expired too early.
	const expect = { workspace: overview.workspace, to: new Date(Date.now() - 3_600_000), kept: "13 months" };
	// With the memory of the last check, retired keys and a changed log are refused.
	const key = `checks with ${await trust.text()}`;
	try {
		// This blocks the page. For more than a few thousand entries, call it in a Web Worker.
		const { summary, memory } = await verifyExtract(extract, trust, { expect, previous, memory: localStorage.getItem(key) });
		localStorage.setItem(key, memory);
		return { good: true, text: `Verified.\n${summary[0]}`, findings: summary.slice(1) };
	} catch (error) {
		if (!(error instanceof InvalidExtract)) throw error;
		return { good: false, text: `Not verified.\n${error.message}`, findings: [] };
	}
}

$("create").onsubmit = handler(() => act("create", { title: $("title").value }).then(() => ($("title").value = "")));
$("editor").onsubmit = handler(() => act("edit", { id: opened, text: $("text").value }));
$("assignee").onchange = handler(() => act("assign", { id: opened, assignee: $("assignee").value }));
$("filters").onchange = handler(showLog);
$("download").onclick = handler(download);
$("files").onchange = handler(verify);
addEventListener("hashchange", handler(show));
handler(show)();

export {};
