// What the officer has seen and decided about an access request.

/**
 * Until the officer decides, the page has only payloads that are about the person.
 * @type {Record<Item["group"], Showing>}
 */
const defaults = { own: "full", shared: "brief", acted: "brief", none: "brief", other: "none" };

/** @type {Record<Showing, number>} */
const extent = { none: 0, brief: 1, full: 2 };

/** @param {Showing} a @param {Showing} b */
const lesser = (a, b) => (extent[a] <= extent[b] ? a : b);

export class Choices {
	/**
	 * The choices by sequence, each with the group that its entry was in.
	 * @type {Map<number, [group: Item["group"], showing: Showing]>}
	 */
	#byEntry;
	/**
	 * How much of each entry has been on screen. A row without its whole payload counts as "brief".
	 * @type {Map<number, Showing>}
	 */
	#seen;
	/**
	 * The names of the payload fields that are left out.
	 * @type {Set<string>}
	 */
	hiddenFields;

	/** @param {Partial<SavedChoices>} saved */
	constructor(saved = {}) {
		this.#byEntry = new Map(saved.byEntry);
		this.#seen = new Map(saved.seen);
		this.hiddenFields = new Set(saved.hiddenFields);
		this.namesActors = saved.namesActors ?? true;
		this.heading = saved.heading;
	}

	/** @returns {SavedChoices} */
	toJSON() {
		const { namesActors, heading } = this;
		return { byEntry: [...this.#byEntry], seen: [...this.#seen], hiddenFields: [...this.hiddenFields], namesActors, heading };
	}

	/**
	 * If an entry has moved to another group since the choice, the choice can only withhold.
	 * @param {Item} item
	 */
	showing = ({ sequence, group }) => {
		const [chosenIn, chosen] = this.#byEntry.get(sequence) ?? [group, defaults[group]];
		return chosenIn === group ? chosen : lesser(chosen, defaults[group]);
	};

	/** @param {Item} item @param {Showing} showing */
	choose = (item, showing) => this.#byEntry.set(item.sequence, [item.group, showing]);

	/**
	 * Returns the fields that the page has of an entry.
	 * @param {Item} item
	 */
	fields = (item) => (this.showing(item) === "full" ? item.fields.filter(({ name }) => !this.hiddenFields.has(name)) : []);

	/** @param {Item} item */
	seen = (item) => this.#seen.get(item.sequence) ?? "none";

	/**
	 * Notes that a part of an entry is on screen, and reports whether that is new.
	 * @param {Item} item @param {Showing} part
	 */
	see(item, part) {
		const isNew = extent[part] > extent[this.seen(item)];
		if (isNew) this.#seen.set(item.sequence, part);
		return isNew;
	}

	/**
	 * Returns the entries of which the page would have more than was on screen.
	 * @param {Item[]} items
	 */
	unseen = (items) => items.filter((item) => extent[this.showing(item)] > extent[this.seen(item)]);

	/**
	 * Returns a copy whose page has only what was on screen.
	 * @param {Item[]} items
	 */
	withoutUnseen(items) {
		const copy = new Choices(this.toJSON());
		for (const item of this.unseen(items)) copy.choose(item, this.seen(item));
		return copy;
	}

	/**
	 * Takes over what another search withholds.
	 * @param {SavedChoices} other
	 */
	withholdAs(other) {
		for (const [sequence, [group, showing]] of other.byEntry) {
			if (extent[showing] < extent[defaults[group]]) this.#byEntry.set(sequence, [group, showing]);
		}
		for (const name of other.hiddenFields) this.hiddenFields.add(name);
		this.namesActors &&= other.namesActors;
	}
}
