// Builds and updates elements. Strings always become text nodes or attribute values, never markup.

/**
 * The names of each element's handlers, which patch copies.
 * @type {WeakMap<Node, string[]>}
 */
const handlers = new WeakMap();

/** @param {Child[]} children @returns {Node[]} */
function nodes(children) {
	const leaves = /** @type {Leaf[]} */ (children.flat(3));
	return leaves.filter((c) => c || c === 0).map((c) => (c instanceof Node ? c : new Text(String(c))));
}

/** @template {Element} E @param {E} element @param {Attributes | null} attributes @param {Child[]} children */
function fill(element, attributes, children) {
	for (const [name, value] of Object.entries(attributes ?? {})) {
		if (typeof value === "function") {
			Reflect.set(element, name, (/** @type {Event} */ event) => void value(event)); // returning false would cancel the event
			handlers.set(element, [...(handlers.get(element) ?? []), name]);
		} else if (value || value === 0 || value === "") {
			element.setAttribute(name, value === true ? "" : String(value));
		}
	}
	for (const node of nodes(children)) element.append(node);
	return element;
}

/**
 * Creates an HTML element.
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} tag @param {Attributes | null} attributes @param {Child[]} children
 */
export function h(tag, attributes = null, ...children) {
	return fill(document.createElement(tag), attributes, children);
}

/**
 * Creates an SVG element.
 * @template {keyof SVGElementTagNameMap} T
 * @param {T} tag @param {Attributes | null} attributes @param {Child[]} children
 */
export function svg(tag, attributes = null, ...children) {
	return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

/**
 * Makes the children of parent equal to the given ones. Existing nodes are changed in place, so focus, selection
 * and typed text survive. New nodes may be discarded: don't keep references to them, and use event.currentTarget
 * in handlers. A node that is passed again is kept as it is. Elements with another data-key are replaced.
 * @param {Element} parent @param {Child[]} children
 */
export function patch(parent, ...children) {
	const wanted = nodes(children);
	const kept = new Set(wanted);
	wanted.forEach((next, i) => {
		const old = parent.childNodes[i];
		if (old === next) return;
		if (!old || kept.has(old) || next.parentNode === parent) parent.insertBefore(next, old ?? null);
		else if (old instanceof Element && next instanceof Element && alike(old, next)) update(old, next);
		else if (!(old instanceof Text && old.isEqualNode(next))) old.replaceWith(next);
	});
	while (parent.childNodes.length > wanted.length) parent.lastChild?.remove();
}

/** @param {Element} a @param {Element} b */
const alike = (a, b) => a.tagName === b.tagName && a.getAttribute("data-key") === b.getAttribute("data-key");

/** @param {Element} old @param {Element} next */
function update(old, next) {
	for (const name of old.getAttributeNames()) {
		if (!next.hasAttribute(name) && name !== "open") old.removeAttribute(name); // the reader opens details
	}
	for (const { name, value } of next.attributes) {
		if (old.getAttribute(name) !== value) old.setAttribute(name, value);
	}
	const names = handlers.get(next) ?? [];
	for (const name of [...(handlers.get(old) ?? []), ...names]) Reflect.set(old, name, Reflect.get(next, name));
	handlers.set(old, names);
	patch(old, [...next.childNodes]);
}

/** @param {Sign} name */
export function icon(name) {
	return svg("svg", { class: "icon", "aria-hidden": "true" }, svg("use", { href: `#${name}` }));
}

/**
 * Returns text with its invisible characters spelt out, since they can hide or reorder what surrounds them.
 * Line feeds and tabs remain. Use it for all text that callers of the API wrote.
 * @param {string} text
 */
export function visible(text) {
	return text.replace(/(?![\n\t\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (c) => `\\u{${c.codePointAt(0)?.toString(16)}}`);
}

/**
 * Returns a sentence of the API with its `quoted commands` in code type.
 * @param {string} text
 */
export function prose(text) {
	return visible(text)
		.split("`")
		.map((part, i) => (i % 2 ? h("code", null, part) : part));
}

/** @param {string} text @param {string} label */
export function copyButton(text, label = "Copy") {
	return h(
		"button",
		{
			type: "button",
			onclick: async (/** @type {Event} */ event) => {
				const button = /** @type {HTMLElement} */ (event.currentTarget);
				// Browsers offer the clipboard only over HTTPS and on localhost.
				const copied = await navigator.clipboard?.writeText(text).then(
					() => true,
					() => false,
				);
				if (!copied) return void prompt("Copy this text:", text);
				button.textContent = "Copied";
				setTimeout(() => (button.textContent = label), 1500);
			},
		},
		label,
	);
}

/**
 * Returns a shell command with a button that copies it.
 * @param {string} text
 */
export function command(text) {
	return h("p", { class: "command" }, h("code", null, text), copyButton(text));
}

/** @param {string} name @param {BlobPart[]} parts */
export function download(name, ...parts) {
	const url = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
	h("a", { href: url, download: name }).click();
	setTimeout(() => URL.revokeObjectURL(url), 60_000);
}

/**
 * Calls draw with an SVG's size in pixels whenever that changes, until signal ends. It returns a function that
 * draws again. One unit is one pixel, so text keeps its size.
 * @param {SVGSVGElement} element @param {AbortSignal} signal @param {(width: number, height: number) => Child} draw
 */
export function canvas(element, signal, draw) {
	const redraw = () => {
		const { width, height } = element.getBoundingClientRect();
		if (width > 0) patch(element, draw(width, height));
	};
	const observer = new ResizeObserver(redraw);
	observer.observe(element);
	signal.addEventListener("abort", () => observer.disconnect());
	return redraw;
}
