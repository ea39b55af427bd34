// What browsers have, but the declarations of Debian's TypeScript lack.

interface AbortSignal {
	readonly reason: any;
	throwIfAborted(): void;
}

interface Element {
	checkVisibility(): boolean;
}

declare class DecompressionStream extends TransformStream<Uint8Array, Uint8Array> {
	constructor(format: "gzip");
}
