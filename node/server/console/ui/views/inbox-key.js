// The line that imports, names and removes the caller's key. Inbox and People show it.

import { h, patch, prose } from "../dom.js";
import { importKey, loadKey, noCrypto, registered, removeKey } from "../keys.js";
import { changes, session } from "../session.js";
import { failure } from "../states.js";

/** @param {AbortSignal} signal @param {() => void} changed  Is called when the result of ready may have changed. */
export function keyLine(signal, changed = () => {}) {
	const element = h("div", { class: "key-line" });
	/** @type {Key | undefined} */
	let key;
	/** @type {unknown} */
	let problem;
	const ready = () => Boolean(session.me?.open || (key && registered(key)));

	/** @param {() => Promise<unknown>} change */
	async function apply(change) {
		try {
			await change();
			[key, problem] = [await loadKey(), null];
		} catch (error) {
			problem = error;
		}
		draw();
		if (problem) element.scrollIntoView({ block: "nearest" });
	}

	/** @param {Event} event */
	function onchange(event) {
		const input = /** @type {HTMLInputElement} */ (event.currentTarget);
		const file = input.files?.[0];
		if (file) apply(() => importKey(file)).then(() => (input.value = ""));
	}

	function draw() {
		const { name, keys } = session.me?.principal ?? {};
		const remove = h("button", { type: "button", class: "as-link", onclick: () => apply(removeKey) }, "Remove key");
		const choose = [
			h("button", { type: "button", onclick: () => element.querySelector("input")?.click() }, "Import key"),
			h("input", { type: "file", hidden: true, onchange }),
		];
		patch(
			element,
			h(
				"p",
				null,
				key && ready()
					? h("span", null, "Decisions are signed with your key ", h("code", null, key.id), ", which never leaves this browser. ", remove)
					: key
						? h("span", { class: "alarm" }, "The key in this browser was revoked. Remove it, and import your current key. ", remove)
						: keys?.some((k) => !k.revoked)
							? [choose, h("span", null, `To sign decisions, import your key file (${name}.key) once. It stays in this browser.`)]
							: h(
									"span",
									{ class: "alarm" },
									prose(`Decisions are signed, but no key is registered to ${name}. Run \`exonode key new\` and \`exonode key register\`.`),
								),
			),
			Boolean(problem) && failure(problem, "The key can't be used"),
		);
		changed();
	}

	if (noCrypto && !session.me?.open) {
		element.append(
			h(
				"p",
				{ class: "alarm" },
				h("span", null, prose(`This page can't sign. ${noCrypto} Use HTTPS, an SSH tunnel or \`exonode request\`.`)),
			),
		);
	} else if (!session.me?.open) {
		apply(async () => {}).then(() => changes.addEventListener("change", draw, { signal }));
	}
	return { element, ready };
}
