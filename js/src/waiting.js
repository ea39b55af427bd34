// @ts-check
// Waits that a signal can end.

import { setMaxListeners } from "node:events";
import * as timers from "node:timers";
import { setTimeout } from "node:timers/promises";
import { Unavailable } from "./errors.js";

/**
 * Calls a function once a signal has aborted, and returns a function that cancels this.
 * @param {AbortSignal | undefined} signal @param {() => void} listener
 */
export function onAbort(signal, listener) {
	if (signal instanceof EventTarget) setMaxListeners(0, signal); // any number of calls may share a signal
	if (signal?.aborted) listener();
	signal?.addEventListener("abort", listener);
	return () => signal?.removeEventListener("abort", listener);
}

/**
 * Waits for a promise, but rejects once the signal aborts.
 * @template T
 * @param {T | Promise<T>} promise @param {AbortSignal | undefined} signal
 * @returns {Promise<T>}
 */
export function abortable(promise, signal) {
	return new Promise((resolve, reject) => {
		const forget = onAbort(signal, () => reject(signal?.reason));
		Promise.resolve(promise).then(resolve, reject).finally(forget);
	});
}

/**
 * Runs a task, but rejects once its time is over. The task gets a promise that rejects then, so that it can clean up.
 * @template T
 * @param {number} timeoutMs @param {string} subject  What the task waits for. @param {(expired: Promise<never>) => T | Promise<T>} task
 * @returns {Promise<T>}
 */
export async function within(timeoutMs, subject, task) {
	let timer;
	/** @type {Promise<never>} */
	const expired = new Promise((_, reject) => {
		timer = timers.setTimeout(() => reject(new Unavailable(`${subject} has not answered for ${timeoutMs} ms`)), timeoutMs);
	});
	try {
		return await Promise.race([task(expired), expired]);
	} finally {
		timers.clearTimeout(timer);
	}
}

/**
 * Waits for some milliseconds, or until the signal aborts. It never rejects.
 * @param {number} duration @param {AbortSignal | undefined} signal
 */
export async function pause(duration, signal) {
	await setTimeout(Math.min(duration, 2 ** 31 - 1), undefined, { signal }).catch(() => {});
}

/**
 * Returns a pause that doubles with each failure. It is random, so that clients don't retry in step.
 * @param {number} failures @param {number} longest
 */
export function backoff(failures, longest) {
	return (Math.min(50 * 2 ** failures, longest) * (1 + Math.random())) / 2;
}

/** Limits how many tasks run at once. The others wait in lines, which take turns. */
export class Slots {
	#free;
	/** @type {Map<string, Set<(value?: unknown) => void>>} In the order of their next turns. None is empty. */
	#lines = new Map();

	/** @param {number} count */
	constructor(count) {
		this.#free = count;
	}

	/** @template T @param {() => Promise<T>} task @param {string} name  The task's line. */
	async run(task, name) {
		if (this.#free > 0) this.#free--;
		else await this.#wait(name);
		try {
			return await task();
		} finally {
			this.#release();
		}
	}

	/** @param {string} name */
	#wait(name) {
		const line = this.#lines.get(name) ?? new Set();
		this.#lines.set(name, line);
		return new Promise((resolve) => line.add(resolve));
	}

	#release() {
		for (const [name, line] of this.#lines) {
			for (const next of line) {
				line.delete(next);
				this.#lines.delete(name);
				if (line.size > 0) this.#lines.set(name, line);
				next();
				return;
			}
		}
		this.#free++;
	}
}
