// Lines that divide the map.

/**
 * Returns a point's distance from a line: positive on one side, negative on the other.
 * @param {Line} line @param {Point} p
 */
export const distance = (line, p) => line.x * p.x + line.y * p.y - line.offset;

/** @param {Point} a @param {Point} b @param {number} part  0 is a, and 1 is b. @returns {Point} */
export const between = (a, b, part) => ({ x: a.x + (b.x - a.x) * part, y: a.y + (b.y - a.y) * part });

/** @param {Point} a @param {Point} b */
export const length = (a, b) => Math.hypot(b.x - a.x, b.y - a.y);

/** @param {Point} a @param {Point} b @returns {Line} */
export function through(a, b) {
	const [x, y] = [(b.y - a.y) / length(a, b), (a.x - b.x) / length(a, b)];
	return { x, y, offset: x * a.x + y * a.y };
}

/**
 * Returns the line with the most room between two groups, with inside on its positive side. There may be none.
 * @param {Point[]} inside @param {Point[]} outside
 */
export function divide(inside, outside) {
	/** @type {Line | undefined} */
	let best;
	for (let degrees = 0, most = 48; degrees < 360; degrees += 5) {
		const line = { x: Math.cos((degrees * Math.PI) / 180), y: Math.sin((degrees * Math.PI) / 180), offset: 0 };
		const [near, far] = [Math.min(...inside.map((p) => distance(line, p))), Math.max(...outside.map((p) => distance(line, p)))];
		if (near - far > most) [most, best] = [near - far, { ...line, offset: (near + far) / 2 }];
	}
	return best;
}

/**
 * Returns the part of a map on the positive side of a line, and the points at which the line leaves the map.
 * @param {Line} line @param {Point[]} corners
 */
export function clip(line, corners) {
	/** @type {{area: Point[], ends: Point[]}} */
	const { area, ends } = { area: [], ends: [] };
	corners.forEach((a, i) => {
		const b = corners[(i + 1) % corners.length];
		const [da, db] = [distance(line, a), distance(line, b)];
		if (da > 0) area.push(a);
		if (da > 0 !== db > 0) for (const points of [area, ends]) points.push(between(a, b, da / (da - db)));
	});
	return { area, ends };
}
