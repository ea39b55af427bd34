// Reads a response that begins with signs of life. docs/API.md has the format, under "Behind a proxy".

export const delayedType = "application/vnd.exonode.delayed";

const newline = 10;

/**
 * Returns the response that follows the signs, or the given one if it has none. It throws if that is cut off.
 * @param {Response} response
 */
export async function unwrap(response) {
	const mediaType = response.headers.get("Content-Type")?.split(";")[0]; // a proxy may add a charset
	if (mediaType !== delayedType || !response.body) return response;
	const reader = response.body.getReader();
	const { line, rest } = await afterSigns(reader);
	/** @type {{status?: number, header?: Record<string, string[]>}} */
	const { status, header } = JSON.parse(line);
	if (!status) throw new Error("the delayed response has no status");
	const headers = new Headers(
		Object.entries(header ?? {}).map(([name, values]) => /** @type {[string, string]} */ ([name, values.join(", ")])),
	);
	if (status === 204 || status === 304) return new Response(null, { status, headers });
	let body = remainder(rest, reader, Number(headers.get("Content-Length")));
	if (headers.get("Content-Encoding") === "gzip") body = body.pipeThrough(new DecompressionStream("gzip"));
	return new Response(body, { status, headers });
}

/**
 * Returns the first line that isn't empty, and the bytes that were read beyond it.
 * @param {ReadableStreamDefaultReader<Uint8Array>} reader
 */
async function afterSigns(reader) {
	const decoder = new TextDecoder();
	let line = "";
	for (;;) {
		const { value: chunk } = await reader.read();
		if (!chunk) throw new Error("the delayed response is cut off");
		const start = line ? 0 : chunk.findIndex((byte) => byte !== newline);
		if (start < 0) continue;
		const end = chunk.indexOf(newline, start);
		line += decoder.decode(chunk.subarray(start, end < 0 ? chunk.length : end), { stream: true });
		if (end >= 0) return { line, rest: chunk.subarray(end + 1) };
	}
}

/**
 * Returns a stream of first and of what reader has left. It fails if that has fewer than length bytes.
 * @param {Uint8Array} first @param {ReadableStreamDefaultReader<Uint8Array>} reader @param {number} length
 * @returns {ReadableStream}
 */
function remainder(first, reader, length) {
	let missing = length - first.length;
	return new ReadableStream({
		start: (stream) => stream.enqueue(first),
		async pull(stream) {
			const { value: chunk } = await reader.read();
			if (!chunk && missing > 0) throw new Error("the delayed response is cut off");
			if (!chunk) return stream.close();
			missing -= chunk.length;
			stream.enqueue(chunk);
		},
		cancel: (reason) => reader.cancel(reason),
	});
}
