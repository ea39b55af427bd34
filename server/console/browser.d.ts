// What browsers have, but the declarations of Debian's TypeScript lack.

interface AbortSignal {
	readonly reason: any;
	throwIfAborted(): void;
}

interface Element {
	checkVisibility(): boolean;
}
