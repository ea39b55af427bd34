// Names downloads after what they hold.

/** The most characters that describe a file. With the rest of its name, they fit in 255 bytes. */
const maxDescription = 52;

/**
 * Returns a name such as "entries-patient-71-2027-01-05.csv". The words may be any text.
 * @param {string} what @param {(string | undefined)[]} words @param {string} extension
 */
export function fileName(what, words, extension) {
	const text = words.join(" ").normalize().toLowerCase();
	const runs = text.match(/[\p{L}\p{M}\p{N}]+/gu) ?? [];
	const description = [...runs.join("-")].slice(0, maxDescription).join("").replace(/-$/, "");
	return `${[what, description, localDay(new Date())].filter(Boolean).join("-")}.${extension}`;
}

/**
 * Returns "2027-01-05", in the reader's zone.
 * @param {Date} d
 */
export const localDay = (d) => new Date(d.getTime() - d.getTimezoneOffset() * 60_000).toISOString().slice(0, 10);
