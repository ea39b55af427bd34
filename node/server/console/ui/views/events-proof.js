// Verifies an entry in the browser: the WebAssembly verifier checks its receipt, and this file checks that the
// entry on screen is the one in the receipt.

import { getText, rpc } from "../api.js";
import { download, h, icon, patch, prose } from "../dom.js";
import { number, plural, sentence, short, time } from "../format.js";
import { members } from "../json.js";
import { limited, session } from "../session.js";
import { failure } from "../states.js";

/**
 * Plain words for the verifier's codes.
 * @type {Record<string, string>}
 */
const refusals = {
	policy: "the text under “Trusted keys” is not a trust file, so paste the whole output of `exonode trust export` there",
	proof: "its proof doesn't lead to the tree that the voters signed",
	entry: "it doesn't have the hash that the voters signed",
	signature: "a signature on the checkpoint is false",
	quorum: "the trusted keys didn't sign the checkpoint, or too few of them did",
};

/** @type {Promise<any> | undefined} */
let verifier;

// Scripts can only come from the node that served the page, so they are loaded at once.
const scripts = Promise.all(["exonode.js", "wasm_exec.js"].map((name) => import(`../verifier/${name}`)));
scripts.catch(() => {}); // reported by verify

/** Loads the large WebAssembly file when it is first needed, from the node that answers then. */
function loadVerifier() {
	verifier ??= scripts.then(([{ load }]) => load(`${session.base}/ui/verifier/verify.wasm`));
	verifier.catch(() => (verifier = undefined));
	return verifier;
}

/** The name under which the reader's own trust file for this chain is stored. */
const pinned = () => `trust ${session.me?.chainId}`;

/**
 * Returns a box that verifies an entry, and says what it checked.
 * @param {number} sequence @param {string} shown  The entry's JSON. @param {AbortSignal} signal
 * @param {(refuted: boolean) => void} onresult
 */
export function proof(sequence, shown, signal, onresult) {
	const box = h("section", { class: "proof", "aria-live": "polite" });
	const keys = h("details", { hidden: true });
	const again = (/** @type {string} */ label) => h("button", { type: "button", onclick: verify }, label);
	/** @param {string} kind @param {Child[]} content */
	const draw = (kind, ...content) => {
		box.className = `proof ${kind}`;
		patch(box, content.flat(2), keys);
	};

	/** @returns {Promise<void>} */
	async function verify() {
		const final = limited() || sequence < Number(session.status?.checkpoint?.finalSize ?? 0);
		draw("open", h("h3", null, icon("wait"), final ? "Verifying" : "Waiting for the voters to sign a checkpoint"));
		try {
			const [tool, receipt] = await Promise.all([
				loadVerifier(),
				getText(`/v1/entries/${sequence}/receipt`, { consistency: "stale" }, signal),
			]);
			const own = localStorage.getItem(pinned());
			const policy = own ?? (await rpc("LedgerService/GetTrustPolicy", {}, signal)).policy;
			const result = tool.verifyReceipt(receipt, policy);
			const wrong = result.ok ? difference(sequence, shown, result) : (refusals[result.code] ?? result.message);
			keys.hidden = false;
			patch(keys, trust(policy, own !== null, verify));
			const actions = h(
				"p",
				{ class: "buttons" },
				h("button", { type: "button", onclick: () => download(`entry-${sequence}.tlog-proof`, receipt) }, "Download receipt"),
				wrong ? again("Verify") : result.payload && h("small", null, "It includes the payload."),
			);
			onresult(Boolean(wrong));
			if (!wrong) return draw("", h("h3", null, icon("check"), "Verified in this browser"), steps(result, own !== null), actions);
			// A missing signature proves nothing: the reader's keys may be out of date.
			const unproven = ["policy", "quorum"].includes(result.code);
			const advice = unproven ? " Check that the trusted keys are current." : " Keep the receipt: it is evidence.";
			draw(
				"refuted",
				h("h3", null, icon("cross"), unproven ? "Not verified" : "Don't trust this entry"),
				h("p", null, prose(sentence(wrong)), result.code !== "policy" && advice),
				actions,
			);
		} catch (error) {
			draw(
				"open",
				failure(error instanceof TypeError ? Object.assign(error, { hint: "reload the page" }) : error, "Not verified yet"),
				h("p", { class: "buttons" }, again("Verify")),
			);
		}
	}

	verify();
	return box;
}

/**
 * Says how the entry on screen differs from the proven one, or returns "".
 * @param {number} sequence @param {string} shown @param {{sequence: number, json: string}} proven
 */
function difference(sequence, shown, proven) {
	if (proven.sequence !== sequence) return `the receipt is for entry ${number(proven.sequence)}`;
	const [a, b] = [members(shown), members(proven.json)];
	const fields = [...new Set([...a.keys(), ...b.keys()])].filter((name) => name !== "beside" && a.get(name) !== b.get(name));
	return fields.length ? `the node sent another ${fields.join(", ")} than the voters signed` : "";
}

/** @param {{hash: string, size: number, payload: Uint8Array | null, cosigned: {time: number}[]}} proven @param {boolean} own */
function steps({ hash, size, payload, cosigned }, own) {
	const signed = Math.max(...cosigned.map((c) => c.time));
	return h(
		"ol",
		null,
		h(
			"li",
			null,
			payload ? "The entry and its payload have the hash " : "The entry, without its payload, has the hash ",
			h("code", { title: hash }, short(hash)),
		),
		h("li", null, `That entry is in the tree of ${plural(size, "entry")}`),
		h(
			"li",
			null,
			`The log and ${plural(cosigned.length, "cosigner")} signed that tree`,
			signed > 0 && [" at ", time(new Date(signed * 1000))],
		),
		h("li", null, own ? "Their keys are those that you gave this browser" : "Their keys are those that this node names"),
	);
}

/**
 * Returns a form with the trusted keys, in which the reader can paste their own.
 * @param {string} policy @param {boolean} own @param {() => void} changed
 */
function trust(policy, own, changed) {
	/** @param {SubmitEvent} event */
	const onsubmit = (event) => {
		event.preventDefault();
		localStorage.setItem(pinned(), String(new FormData(/** @type {HTMLFormElement} */ (event.currentTarget)).get("policy")));
		changed();
	};
	return [
		h("summary", null, "Trusted keys"),
		h(
			"form",
			{ onsubmit, "data-key": policy },
			h(
				"label",
				null,
				h(
					"span",
					null,
					prose("To verify without relying on this node's word, paste the output of `exonode trust export` from a source that you trust."),
				),
				h("textarea", { name: "policy", rows: 6, wrap: "off", spellcheck: "false" }, policy),
			),
			h(
				"p",
				{ class: "buttons" },
				h("button", null, "Trust these keys"),
				own && h("button", { type: "button", onclick: () => (localStorage.removeItem(pinned()), changed()) }, "Forget them"),
			),
		),
	];
}
