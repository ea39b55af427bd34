// Finds IDs in a person's entries that may be another person's.
//
// A prefix shows what an ID such as patient/7 stands for. A UUID or a number can just as well be an order or an amount, so its label
// decides: the field's name, or the words before it in a text. A UUID may be a person's unless its label names a thing. Numbers are
// everywhere, so one counts only if its label names a person.

import { literal } from "./events-marks.js";

/**
 * The IDs without a prefix. Each pattern finds whole values in a text.
 * @type {Record<IDForm, RegExp>}
 */
const patterns = {
	email: /(?<![\p{L}\p{N}][._+-]?)[\p{L}\p{N}][\p{L}\p{N}._+'-]{0,63}(?:@|%40)(?:[\p{L}\p{N}-]+\.)+\p{L}{2,}/gu,
	uuid: /(?<![\p{L}\p{N}])[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}(?![\p{L}\p{N}])/giu,
	number: /(?<![\p{L}\p{N}]|\p{N}[-.:/])\d+(?![\p{L}\p{N}]|[-.:/]\p{N})/gu,
};
const forms = /** @type {IDForm[]} */ (Object.keys(patterns));

/** Matches what an ID shares with others of its sort: "patient/" in patient/7, or "MRN-" in MRN-0042. */
const idPrefix = /^(?:(?<path>.*\p{L}[/:#])|\p{L}+[-_]?(?=\d))/u;

/**
 * Returns a pattern for one of some words, or its plural.
 * @param {string} words  With spaces between them.
 */
const oneOf = (words) => new RegExp(`^(?:${words.trim().replace(/y\b/g, "(?:y|ies)").split(/\s+/).join("|")})(?:e?s)?$`);

const idWord = /^(?:id|uuid|guid|no|nr|num|number|ref|reference|key)s?$/;

const personWord = oneOf(`
	patient customer user enduser person people member account debtor creditor subscriber student citizen resident applicant guest
	attendee participant owner holder cardholder policyholder sender recipient payer payee buyer borrower beneficiary guarantor
	counterparty referrer spouse partner husband wife mother father child children son daughter sibling relative guardian dependant
	dependent carer merge merged duplicate linked related other client employee colleague coworker worker staff contractor
	candidate contact neighbour neighbor friend family kin parent brother sister twin caregiver roommate occupant landlord lodger
	passenger traveller traveler visitor invitee pupil learner player donor voter claimant insured cosigner signer signatory witness
	caller requester receiver referee individual subject consumer shopper purchaser seller lender prospect follower`);

const thingWord = oneOf(`
	order invoice payment transaction refund booking appointment ticket shipment product item cart document file message event job
	request session trace correlation token device tenant organisation organization workspace amount total price quantity count status`);

/** These words name a thing only before a word such as "id". A field "note" or "batch" can hold anything. */
const thingBeforeID = oneOf(`
	address line sku variant category catalogue catalog basket checkout offer quote coupon voucher discount promotion campaign plan
	subscription contract policy claim case charge receipt bill statement transfer payout purchase sale return method card delivery
	parcel package tracking carrier warehouse store shop site branch location room ward clinic facility department company org team
	project slot calendar schedule reservation visit encounter episode prescription medication test result sample report service
	course lesson form template attachment image upload export import note comment thread conversation call notification reminder
	consent task run batch workflow process operation span causation idempotency app application installation version revision`);

/** These words don't say what an ID stands for, as in "merged with" or target_id. */
const vagueWord = oneOf(
	"from to of with into for source target old new previous before after primary secondary record profile data object",
);

/** Matches the addresses that belong to a function, and not to a person. */
const roleAddress = /^(?:no[-_.]?reply|do[-_.]?not[-_.]?reply|support|help|info|billing|sales|orders|notifications?|mailer-daemon)@/;

/**
 * Returns the form of a value that is an ID without a prefix.
 * @param {string} value
 */
const formOf = (value) => forms.find((form) => value.match(patterns[form])?.[0] === value);

/**
 * Returns the 7 of patient/7. A payload often has only that part.
 * @param {string} value
 */
const withoutPath = (value) => value.slice(idPrefix.exec(value)?.groups?.path?.length ?? 0);

/**
 * Returns one spelling for all those of an ID: ann+shop@example.com is Ann@example.com, and 0042 is 42.
 * @param {string} id
 */
const canonical = (id) =>
	id
		.toLowerCase()
		.replace("%40", "@")
		.replace(/\+[^@]*(?=@)/, "")
		.replace(/^0+(?=\d+$)/, "");

/** @param {string} value */
const spellings = (value) => [canonical(value), canonical(withoutPath(value))];

/**
 * Returns two IDs of the same sort, if there are any. They may be two people's.
 * @param {string[]} values
 */
export function rivalIDs(values) {
	/** @type {Map<string, string>} */
	const bySort = new Map();
	for (const id of values) {
		const sort = formOf(id) ?? idPrefix.exec(id)?.[0].toLowerCase();
		if (!sort) continue;
		const first = bySort.get(sort) ?? id;
		if (canonical(first) !== canonical(id)) return [first, id];
		bySort.set(sort, first);
	}
	return undefined;
}

/** @param {string} word */
const isNoun = (word) => [personWord, thingWord, thingBeforeID].some((nouns) => nouns.test(word));

/** @param {string} text  Such as "payer.customerId: ". */
const wordsIn = (text) =>
	text
		.replace(/(\p{Ll})(\p{Lu})/gu, "$1 $2")
		.toLowerCase()
		.replace(/(?<!\p{L})(\p{L}+)(?=ids?(?!\p{L}))/gu, (stem) => (isNoun(stem) ? `${stem} ` : stem))
		.replace(/contact[\s_.-](?:number|no)\b/g, "phone")
		.match(/\p{L}+/gu) ?? [];

/** @param {string[]} words */
const lastNoun = (words) => words.filter((word) => !vagueWord.test(word)).at(-1);

/**
 * Reads the text before an ID.
 * @param {string} text @param {string} kind  That of the entry. @param {boolean} inName  The text is a field's name. @returns {IDLabel}
 */
function labelOf(text, kind, inName) {
	const terms = wordsIn(text);
	let saysID = false;
	while (idWord.test(terms.at(-1) ?? "")) {
		saysID = true;
		terms.pop();
	}
	const last = terms.at(-1) ?? "";
	const noun = lastNoun(terms) ?? lastNoun(wordsIn(kind)) ?? "";
	// A field such as "id" has another meaning in each kind. "from" and "to" share theirs.
	let role = last;
	if (last === "") role = `${kind} itself`;
	if (vagueWord.test(last)) role = `${kind} side`;
	const idField = saysID && inName;
	const thingsID = (saysID && thingBeforeID.test(last)) || (idField && last === "");
	return { role, person: personWord.test(noun), thing: thingWord.test(last), thingsID, idField };
}

/**
 * Returns a labelOf that reads each text once. Entries of one kind repeat their labels.
 * @returns {typeof labelOf}
 */
function labelCache() {
	/** @type {Map<string, IDLabel>} */
	const labels = new Map();
	return (text, kind, inName) => {
		const key = `${kind} ${inName} ${text}`;
		const label = labels.get(key) ?? labelOf(text, kind, inName);
		labels.set(key, label);
		return label;
	};
}

/**
 * Returns the IDs of one form in a field's name and text.
 * @param {ItemField} field @param {string} kind @param {IDForm} form @param {typeof labelOf} readLabel @returns {Mention[]}
 */
function mentionsIn({ path, text }, kind, form, readLabel) {
	const name = `${path.replace(/\[\d+\]/g, "")}: [`;
	const line = name + text.replace(/^\[/, "");
	const mentions = [];
	/** @type {IDLabel | undefined} */
	let label;
	let end = 0;
	for (const { 0: id, index = 0 } of line.matchAll(patterns[form])) {
		const before = line.slice(end, index);
		const continuesList = /^[\s,;]*(?:and )?$/.test(before);
		const startsText = index <= name.length + 1; // after any "<" or "#"
		if (!label || !continuesList) label = readLabel(before.slice(-80), kind, startsText);
		mentions.push({ id, canonicalID: canonical(id), ...label });
		end = index + id.length;
	}
	return mentions;
}

/**
 * Returns the roles in which the person's own ID appears. Another ID in such a role is probably a person's too.
 * @param {Mention[]} mentions @param {IDForm} form @param {Set<string>} known
 */
function personRoles(mentions, form, known) {
	const own = mentions.filter(({ canonicalID }) => known.has(canonicalID));
	if (form !== "number") return new Set(own.map(({ role }) => role));
	// An amount or an order's number can equal the person's by chance.
	const [ownCounts, counts] = [countRoles(own), countRoles(mentions)];
	const usual = (/** @type {string} */ role) => 2 * (ownCounts.get(role) ?? 0) >= (counts.get(role) ?? 0);
	const telling = own.filter(({ role, thing, idField }) => !thing && (idField || usual(role)));
	return new Set(telling.map(({ role }) => role));
}

/** @param {Mention[]} mentions */
function countRoles(mentions) {
	/** @type {Map<string, number>} */
	const counts = new Map();
	for (const { role } of mentions) counts.set(role, (counts.get(role) ?? 0) + 1);
	return counts;
}

/**
 * Returns the account that the person's entries keep naming, if they name no other. It is theirs, or their organisation's.
 * @param {Mention[]} mentions
 */
function soleAccount(mentions) {
	const ids = mentions.filter(({ role }) => role === "account").map(({ canonicalID }) => canonicalID);
	return ids.length > 1 && new Set(ids).size === 1 ? ids[0] : undefined;
}

/**
 * Reports whether an ID that isn't the person's may be somebody else's.
 * @param {Mention} mention @param {IDForm} form @param {Set<string>} roles  Those of the person's ID. @param {string[]} ownIDs
 */
function mayBePerson({ id, role, person, thing, thingsID, idField }, form, roles, ownIDs) {
	if (form === "email") return !roleAddress.test(canonical(id)) && !(role === "message" && idField);
	const labelledAsPerson = person || roles.has(role);
	if (form === "uuid") return labelledAsPerson || !(thing || thingsID);
	const similarLength = ownIDs.some((own) => Math.abs(own.length - id.length) <= 1);
	return labelledAsPerson && Number(id) !== 0 && (idField || similarLength);
}

/**
 * Returns an ID in the payload that has the subject's prefix, but isn't the person's.
 * @param {Item} item @param {Set<string>} known
 */
function otherWithPrefix({ subject, fields }, known) {
	const prefix = !formOf(subject) && idPrefix.exec(subject);
	if (!prefix) return undefined;
	const letter = "[\\p{L}\\p{N}]";
	const first = prefix.groups?.path ? letter : "\\d";
	const similar = new RegExp(`(?<!${letter})${literal(prefix[0])}${first}(?:[-_.@+]?${letter})*`, "giu");
	return fields.flatMap(({ path, text }) => `${path} ${text}`.match(similar) ?? []).find((id) => !known.has(canonical(id)));
}

/** How many fields are read before the page may draw and handle input. */
const fieldsPerTask = 2000;

/** Waits for a task of its own. A timer would wait a second or more in a hidden tab. */
function nextTask() {
	const { port1, port2 } = new MessageChannel();
	return new Promise((resolve) => {
		port1.onmessage = () => resolve(port1.close());
		port2.postMessage(null);
	});
}

/**
 * Visits each entry, without blocking the page.
 * @param {Item[]} items @param {AbortSignal | undefined} signal @param {(item: Item, i: number) => void} visit
 */
async function visitAll(items, signal, visit) {
	let fields = 0;
	for (const [i, item] of items.entries()) {
		visit(item, i);
		fields += 1 + item.fields.length;
		if (fields < fieldsPerTask) continue;
		fields = 0;
		await nextTask();
		signal?.throwIfAborted();
	}
}

/**
 * Returns an ID that may be another person's for each entry that has one, by sequence. A merge of two charts does.
 * @param {Item[]} items  The entries whose subject is the person. @param {string[]} sought  The person's IDs and names.
 * @param {AbortSignal} [signal]
 */
export async function similarIDs(items, sought, signal) {
	const known = new Set(sought.flatMap(spellings));
	const readLabel = labelCache();
	/** @type {Map<number, string>} */
	const similar = new Map();
	for (const form of forms) {
		const ownIDs = sought.map(withoutPath).filter((id) => formOf(id) === form);
		if (ownIDs.length === 0) continue;
		/** @type {Mention[][]} */
		const byItem = [];
		await visitAll(items, signal, ({ fields, kind }) => byItem.push(fields.flatMap((field) => mentionsIn(field, kind, form, readLabel))));
		const mentions = byItem.flat();
		const roles = personRoles(mentions, form, known);
		const account = soleAccount(mentions);
		await visitAll(items, signal, (item, i) => {
			const explained = [account, canonical(item.id), ...spellings(item.by)];
			const unknown = byItem[i].filter(({ canonicalID }) => !known.has(canonicalID) && !explained.includes(canonicalID));
			const other = unknown.find((mention) => mayBePerson(mention, form, roles, ownIDs));
			if (other) similar.set(item.sequence, other.id);
		});
	}
	await visitAll(items, signal, (item) => {
		const other = otherWithPrefix(item, known);
		if (other) similar.set(item.sequence, other);
	});
	return similar;
}
