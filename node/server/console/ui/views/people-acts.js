// The changes that People offers.

import { rpc } from "../api.js";
import { h } from "../dom.js";
import { base64, noCrypto, utf8 } from "../keys.js";
import { hasRole } from "../session.js";
import { isMe } from "./inbox-docket.js";

const roles = ["submitter", "reader", "auditor", "approver", "operator", "legislator", "judge", "emergency"];

/** @param {string} label @param {string} name @param {Attributes} more */
const field = (label, name, more = {}) =>
	h("label", null, label, h("input", { name, autocomplete: "off", autocapitalize: "none", ...more }));

/** @param {string} label @param {number} hours  The default. @param {string} forever */
function period(label, hours, forever) {
	const choices = { "1 hour": 1, "8 hours": 8, "1 day": 24, "7 days": 168, "30 days": 720, "90 days": 2160, "1 year": 8760, [forever]: 0 };
	return h(
		"label",
		null,
		label,
		h(
			"select",
			{ name: "seconds" },
			Object.entries(choices).map(([text, n]) => h("option", { value: n * 3600, selected: n === hours }, text)),
		),
	);
}

/** @param {string} name @param {object} body */
const call = (name, body) => rpc(`AccessService/${name}`, body);

/** @param {string} role */
const named = (role) => (role.startsWith("team:") ? `membership of team ${role.slice(5)}` : `the role ${role}`);

/** @param {string} principal @param {string[]} teams @returns {Act} */
export const grant = (principal, teams) => ({
	verb: "Grant a role",
	title: `Grant a role to ${principal}`,
	effect: "A scope restricts the role, such as workspace=prod kind=agent source=ci.",
	fields: () => [
		h(
			"label",
			null,
			"Role",
			h(
				"select",
				{ name: "role" },
				[...roles, ...new Set(teams.map((t) => `team:${t}`))].map((role) => h("option", { value: role }, role.replace(":", " "))),
			),
		),
		field("Scope", "scope", { placeholder: "everything" }),
		period("Lasts", 0, "until revoked"),
	],
	run: ({ role, scope, seconds }) => call("Grant", { principal, role, scope, ttlSeconds: seconds }),
	done: "The role is granted",
});

/** @param {string} principal @param {{role: string, scope?: string}} grant @returns {Act} */
export const revoke = (principal, { role, scope }) => ({
	verb: "Revoke",
	title: `Revoke ${named(role)} from ${principal}`,
	effect: "Approvals of pending requests that rest on it stop counting.",
	run: () => call("Revoke", { principal, role, scope }),
	done: "The role is revoked",
});

/** @param {string} principal @returns {Act} */
export const issue = (principal) => ({
	verb: "Issue a token",
	title: `Issue a token to ${principal}`,
	effect: `Its holder acts as ${principal}. ${hasRole("operator") ? "The cluster stores only its hash." : "A token from a judge ends all earlier tokens of that person."}`,
	unavailable: noCrypto && `This page can't hash a token. ${noCrypto} Use HTTPS, an SSH tunnel or \`exonode token issue\`.`,
	fields: () => [field("Purpose", "name", { placeholder: "such as build farm" }), period("Lasts", 720, "until revoked")],
	run: async ({ name, seconds }, reveal) => {
		const [tokenId, secret] = [random(10), random(52)];
		const tokenHash = base64(await crypto.subtle.digest("SHA-256", utf8(`exonode/token/1\n${tokenId}\n${secret}`)));
		reveal(`exo_${tokenId}_${secret}`, `${principal}.token`);
		return call("IssueToken", { principal, name, tokenId, tokenHash, ttlSeconds: seconds });
	},
	done: "The token is issued",
});

/**
 * Returns random characters, with five bits each.
 * @param {number} length
 */
const random = (length) =>
	[...crypto.getRandomValues(new Uint8Array(length))].map((b) => "abcdefghijklmnopqrstuvwxyz234567"[b % 32]).join("");

/** @param {string} principal @param {string} tokenId @returns {Act} */
export const revokeToken = (principal, tokenId) => ({
	verb: "Revoke",
	title: `Revoke token ${tokenId}`,
	effect: `Programs that use it are refused.${isMe(principal) ? " If you signed in with it, you are signed out." : ""} This can't be undone. To replace it without a gap, run \`exonode token replace\`.`,
	run: () => call("RevokeToken", { tokenId }),
	done: "The token is revoked",
});

/** @param {string} principal @param {string} keyId @returns {Act} */
export const revokeKey = (principal, keyId) => ({
	verb: "Revoke",
	title: `Revoke key ${keyId}`,
	effect: "Its approvals of pending requests stop counting, and a new key needs a voucher. This can't be undone.",
	fields: () => [field("Reason", "reason", { required: true })],
	run: ({ reason }) => call("RevokeKey", { principal, keyId, reason }),
	done: "The key is revoked",
});

/** @param {string} principal @returns {Act} */
export const suspend = (principal) => ({
	verb: "Suspend",
	title: `Suspend ${principal}`,
	effect: "A suspended principal reads nothing, and its permits and approvals end. A scope restricts this, such as workspace=prod.",
	fields: () => [field("Scope", "scope", { placeholder: "everything" }), period("Lasts", 0, "until restored")],
	run: ({ scope, seconds }) =>
		call("Suspend", { principal, scope, untilUnixNano: Number(seconds) && `${Date.now() + Number(seconds) * 1000}000000` }),
	done: `${principal} is suspended`,
});

/** @param {string} principal @param {string | undefined} scope @returns {Act} */
export const restore = (principal, scope) => ({
	verb: "Restore",
	title: `Restore ${principal}`,
	effect: "This lifts the suspension. Permits and approvals that it ended don't return.",
	run: () => call("Restore", { principal, scope }),
	done: "The suspension is lifted",
});
