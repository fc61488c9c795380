/** An edition knows at most this many changes before it, so that older ones can be freed. */
const DEPTH_MAX = 1_024;

/** One state of a table, which tells the rows in which it differs from a recent other state. Immutable. */
export class Edition<Id> {
  readonly #depth: number;
  readonly #change: { readonly id: Id; readonly before: Edition<Id> } | undefined;

  constructor(change?: { readonly id: Id; readonly before: Edition<Id> }) {
    this.#change = change;
    this.#depth = change === undefined ? 0 : change.before.#depth + 1;
  }

  /** Returns the edition after a row was added, changed or removed. */
  after(id: Id): Edition<Id> {
    return this.#depth < DEPTH_MAX ? new Edition({ id, before: this }) : new Edition();
  }

  /** Returns the ids of all rows that may differ, some repeatedly; undefined if they are not known. */
  differencesTo(other: Edition<Id>): Id[] | undefined {
    return Edition.#between(this, other);
  }

  static #between<Id>(first: Edition<Id>, second: Edition<Id>): Id[] | undefined {
    const ids: Id[] = [];
    for (let a = first, b = second; a !== b; ) {
      if (a.#depth < b.#depth) [a, b] = [b, a];
      if (a.#change === undefined) return undefined;
      ids.push(a.#change.id);
      a = a.#change.before;
    }
    return ids;
  }
}
