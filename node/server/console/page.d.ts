// The types that all views share: routes, elements, dialogs and requests. Only tsc reads this file.

/** Empty values are left out. */
type Query = Record<string, string | number | boolean | undefined>;

type Route = { view: string; item: string; query: URLSearchParams };

type Show = (root: HTMLElement, route: Route, signal: AbortSignal) => ((route: Route) => void) | void;

/** signal ends when its body is discarded. */
type Dialog = { body: HTMLElement; signal: AbortSignal; close: () => void };

/** What a dialog asks the reader to confirm. */
type Change = {
	verb: string;
	/** The reader must confirm that it can't be undone. */
	deletes?: boolean;
	/** They come before the reason. */
	fields?: Child;
	/** A suggestion. */
	reason?: string;
	/** Returns a warning, which the reader must accept first. */
	check?: (reason: string) => Promise<string | undefined>;
	/** Returns the result, which replaces the preview. */
	run: (reason: string) => Promise<Child>;
	/** What happens after approval, such as "The hold ends". */
	later: string;
};

type Leaf = Node | string | number | null | undefined | false;

/** Arrays are flattened. null, undefined and false are left out. */
type Child = Leaf | (Leaf | (Leaf | Leaf[])[])[];

/** Functions, such as onclick, are handlers. true sets an empty attribute, and false, null and undefined set none. */
type Attributes = Record<string, string | number | boolean | null | undefined | ((event: any) => unknown)>;

type RequestOptions<T> = {
	/** Reads a successful response. */
	read: (response: Response) => Promise<T>;
	/** Is posted as JSON, unless it is a Blob. */
	body?: object;
	headers?: Record<string, string>;
	token?: string;
	/** Cancels the request with the signal's reason. */
	signal?: AbortSignal;
	/** Cancels it as unreachable, like timeout. */
	failover?: AbortSignal;
	/** In milliseconds. */
	timeout?: number;
};

type Sign = "check" | "cross" | "wait" | "warn";
