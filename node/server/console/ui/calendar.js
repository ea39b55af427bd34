// Divides time by the clocks of the reader's zone, whose days can have 23 or 25 hours.
//
// The bars of a histogram follow the rules of the node's histogram_calendar.go. Their times are in Unix seconds, and n is the length
// of an interval.

const hour = 3600;
/** Intervals count from here, so that weeks begin on Mondays. */
const firstMonday = 4 * 86400;

/**
 * Returns the start of a day, which is later than 00:00 if the clocks skip that.
 * @param {Date} d @param {number} daysLater
 */
export const dayStart = (d, daysLater = 0) => new Date(d.getFullYear(), d.getMonth(), d.getDate() + daysLater);

/**
 * Returns the zone's distance from UTC. getTimezoneOffset would lose the seconds of historical zones.
 * @param {number} t
 */
function offsetAt(t) {
	const d = new Date(t * 1000);
	return Date.UTC(d.getFullYear(), d.getMonth(), d.getDate(), d.getHours(), d.getMinutes(), d.getSeconds()) / 1000 - t;
}

/** @param {number} t @param {number} n */
const elapsed = (t, n) => (((t + offsetAt(t) - firstMonday) % n) + n) % n;

/**
 * Reports whether a bar continues across a change of the clocks.
 * @param {number} change @param {number} n
 */
function spans(change, n) {
	const interval = (/** @type {number} */ t) => t + offsetAt(t) - elapsed(t, n);
	return n > hour && interval(change - 1) === interval(change);
}

/**
 * Returns a time in [from, to] at which a condition becomes true. It must be true at to.
 * @param {number} from @param {number} to @param {(t: number) => boolean} holds
 */
function firstWith(from, to, holds) {
	while (from < to) {
		const middle = Math.floor((from + to) / 2);
		if (holds(middle)) to = middle;
		else from = middle + 1;
	}
	return from;
}

/**
 * Returns the first second of a time's bar.
 * @param {number} t @param {number} n @returns {number}
 */
export function barStart(t, n) {
	const offset = offsetAt(t);
	const start = t - elapsed(t, n);
	if (offsetAt(start - 1) === offset) return start;
	const change = firstWith(start, t, (at) => offsetAt(at) === offset);
	return spans(change, n) ? barStart(change - 1, n) : change;
}

/**
 * Returns the start of the bar after that of a time.
 * @param {number} t @param {number} n @returns {number}
 */
export function barEnd(t, n) {
	const offset = offsetAt(t);
	const end = t - elapsed(t, n) + n;
	if (offsetAt(end) === offset) return end;
	const change = firstWith(t + 1, end, (at) => offsetAt(at) !== offset);
	return spans(change, n) ? barEnd(change, n) : change;
}
