// The sign-in form, and the choice to stay signed in.

import { ApiError } from "./api.js";
import { keepToken, keptToken } from "./device.js";
import { h, patch, prose, visible } from "./dom.js";
import { sentence } from "./format.js";
import { check, session, signIn } from "./session.js";
import { failure } from "./states.js";

/**
 * Returns the choice to stay signed in. Browsers encrypt only over HTTPS and on localhost.
 * @param {boolean} signedIn  The choice is about the current token, and takes effect at once.
 */
export function stayBox(signedIn) {
	const box = h("input", { type: "checkbox", name: "stay" });
	if (signedIn) {
		const show = () => keptToken().then((kept) => (box.checked = kept === session.token));
		box.onchange = () => keepToken(box.checked ? session.token : "").then(show, show);
		show();
	}
	return h("label", { class: "stay", hidden: !crypto.subtle || (signedIn && !session.token) }, box, "Stay signed in on this device");
}

/**
 * Returns the token in pasted text, which may have a header's name or quotes around it.
 * @param {string} text
 */
export const tokenIn = (text) => text.match(/exo_[\w.~-]*/)?.[0] ?? "";

/** Returns the sign-in form. */
export function signInForm() {
	const input = h("input", { type: "password", autocomplete: "off", required: true });
	const [result, stay] = [h("div"), stayBox(false)];
	/** @param {Event} event */
	const onsubmit = async (event) => {
		event.preventDefault();
		const token = tokenIn(input.value);
		// If the node refuses the token, signOut forgets it again.
		if (token) await keepToken(stay.querySelector(":checked") ? token : "").catch(() => {}), await signIn(token);
		const error = token ? session.error : new ApiError("unauthorized", "A token begins with exo_");
		patch(result, error && failure(error, "You are not signed in"));
	};
	const { me, error } = session;
	const expired = error?.reason === "credential_expired";
	return h(
		"section",
		{ class: "view page" },
		h(
			"form",
			{ class: "sign-in", onsubmit },
			h(
				"header",
				{ class: "lead" },
				h("h1", null, !error ? "Sign in" : expired ? "Your token has expired" : "Your token is not valid"),
				h(
					"p",
					null,
					error && !expired && prose(`${sentence(error.message)} `),
					me && error
						? visible(`Sign in again to continue. What you typed is still there, but only for ${me.principal.name}.`)
						: location.hash.startsWith("#inbox/")
							? `Paste your token to ${me ? "decide" : "see"} the request.`
							: "Paste your token.",
				),
			),
			h("label", null, "Token", input),
			stay,
			h(
				"div",
				{ class: "buttons" },
				h("button", { class: "main" }, "Sign in"),
				me && !error && h("button", { type: "button", onclick: check }, "Cancel"),
			),
			me &&
				!error &&
				h("p", null, prose("In a trial cluster, your token is in the file `credentials/NAME.token` of the cluster's directory.")),
			h("p", null, prose("`exonode ui` opens this page with the token that the command line uses, also after `exonode login`.")),
			h("p", null, result),
		),
	);
}
