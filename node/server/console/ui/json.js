// Takes JSON apart as text. JSON.parse would round large numbers and drop repeated keys, and the console must show
// payloads as they were recorded.

/**
 * Yields the positions of brackets, commas and colons outside strings.
 * @param {string} text
 */
function* punctuation(text) {
	for (let i = 0; i < text.length; i++) {
		if (text[i] === '"') while (++i < text.length && text[i] !== '"') i += Number(text[i] === "\\");
		else if ("{}[],:".includes(text[i])) yield i;
	}
}

/**
 * Returns the texts of an array's elements, or of an object's keys and values in turn.
 * @param {string} text
 */
export function elements(text) {
	const parts = [];
	let [depth, start] = [0, 0];
	for (const i of punctuation(text)) {
		const [opens, closes] = ["{[".includes(text[i]), "}]".includes(text[i])];
		if (!opens && depth === 1) parts.push(text.slice(start, i).trim());
		if (depth === (opens ? 0 : 1)) start = i + 1;
		depth += Number(opens) - Number(closes);
	}
	return parts.filter(Boolean);
}

/**
 * Returns the texts of an object's values, by key.
 * @param {string} text @returns {Map<string, string>}
 */
export function members(text) {
	const parts = elements(text);
	return new Map(parts.flatMap((part, i) => (i % 2 ? [] : [[JSON.parse(part), parts[i + 1]]])));
}

/**
 * Indents compact JSON.
 * @param {string} text
 */
export function indent(text) {
	let [out, depth, start] = ["", 0, 0];
	const line = () => "\n" + "  ".repeat(Math.min(depth, 20));
	for (const i of punctuation(text)) {
		const c = text[i];
		out += text.slice(start, i);
		start = i + 1;
		if (c === "{" || c === "[") out += (depth++, "}]".includes(text[i + 1]) ? c : c + line());
		else if (c === "}" || c === "]") out += (depth--, "{[".includes(text[i - 1]) ? c : line() + c);
		else out += c === "," ? c + line() : ": ";
	}
	return out + text.slice(start);
}
