// The example page: index.html's one script.

import { load } from "./exonode.js";

const policy = document.getElementById("policy");
const file = document.getElementById("file");
const previousFile = document.getElementById("previous");
const selection = document.getElementById("selection");
const drop = document.getElementById("drop");
const verdict = document.getElementById("verdict");
const facts = document.getElementById("facts");

/** The receipt or extract chosen last, and the previous extract, as bytes. */
let chosen = null;
let previous = null;
let verifier = null;

function show(text, kind, rows = []) {
	verdict.textContent = text;
	verdict.className = kind;
	facts.replaceChildren(...rows.flatMap(([name, value]) => {
		const dt = document.createElement("dt");
		const dd = document.createElement("dd");
		dt.textContent = name;
		dd.textContent = value; // as text, since entries may contain markup
		return [dt, dd];
	}));
}

function payload(bytes) {
	if (bytes === null) return "not in this receipt";
	try {
		return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
	} catch {
		return `${bytes.length} bytes that are not text`;
	}
}

/** Verifies the chosen extract. The browser remembers each success, per trust file. */
function verifyExtract(trust) {
	const key = `checks with ${trust}`;
	const r = verifier.verifyExtract(chosen, trust, { previous, allowIncomplete: selection.checked, memory: localStorage.getItem(key) });
	if (r.ok) localStorage.setItem(key, r.memory);
	return r;
}

function verify() {
	if (verifier === null) return;
	const text = policy.value.trim();
	if (chosen === null || text === "") {
		show("Paste a trust file, and choose a receipt or an extract.", "");
		return;
	}
	const isReceipt = new TextDecoder().decode(chosen.subarray(0, 64)).includes("tlog-proof");
	const r = isReceipt ? verifier.verifyReceipt(chosen, text + "\n") : verifyExtract(text + "\n");
	if (r.code === "inconclusive") {
		show(r.result.summary.join("\n"), "refused", [["details", r.result.details.join(" ")]]);
		return;
	}
	if (!r.ok) {
		show(`Refused (${r.code}): ${r.message}`, "refused");
		return;
	}
	const checkpoint = [
		["entries in the tree", String(r.size)], ["root", r.root],
		...r.cosigned.map((c) => ["cosigned by", `${c.witness}, ${new Date(c.time * 1000).toUTCString()}`]),
	];
	if (!isReceipt) {
		show(r.summary.join("\n"), "ok", [
			["details", r.details.join(" ")], ["log", r.origin], ["selection, as the exporter says", JSON.stringify(r.selection)], ...checkpoint,
		]);
		return;
	}
	const unnamed = r.namesUnknown ? "(none in the receipt)" : "";
	const opening = r.warning ? `${r.warning}\nBy those keys, it is genuine` : "Genuine";
	show(`${opening}: entry ${r.sequence} of ${r.origin}`, "ok", [
		["kind", r.kind], ["time", r.time], ["source", r.source], ["id", r.id], ["subject", r.subject || unnamed],
		["actor, as the sender claims", r.actor || unnamed], ["principal", r.principal],
		["decision", r.decision ?? "none (no gate)"], ["hash", r.hash], ["payload", payload(r.payload)],
		...checkpoint,
	]);
}

async function take(files) {
	if (files.length === 0) return;
	chosen = new Uint8Array(await files[0].arrayBuffer());
	verify();
}

policy.addEventListener("input", verify);
selection.addEventListener("change", verify);
file.addEventListener("change", () => take(file.files));
previousFile.addEventListener("change", async () => {
	previous = (await previousFile.files[0]?.arrayBuffer()) ?? null;
	verify();
});
drop.addEventListener("dragover", (event) => event.preventDefault());
drop.addEventListener("drop", (event) => {
	event.preventDefault();
	take(event.dataTransfer.files);
});

load().then((loaded) => {
	verifier = loaded;
	verify();
}, (error) => show(`Failed to load the verifier: ${error.message}`, "refused"));
