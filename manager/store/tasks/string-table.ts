/** Interned strings with reference counts. The id of a string without references is reused. */
export class RefCountedStringTable<Name extends string> {
  readonly #ids = new Map<string, number>();
  /** Strings by id; 0 means no string. */
  readonly #texts: (Name | undefined)[] = [undefined];
  readonly #refCounts: number[] = [0];
  readonly #freeIds: number[] = [];

  /** Returns the id of a string, or 0 if it has no references. */
  idOf(name: string | undefined): number {
    return name === undefined ? 0 : (this.#ids.get(name) ?? 0);
  }

  textOf(number: number): Name | undefined {
    return this.#texts[number];
  }

  all(): Iterable<Name> {
    return this.#ids.keys() as Iterable<Name>;
  }

  refCount(number: number): number {
    return this.#refCounts[number] as number;
  }

  /** Adds a reference to a string and returns its id. */
  acquire(name: Name): number {
    const known = this.#ids.get(name);
    if (known !== undefined) {
      this.retain(known);
      return known;
    }
    const number = this.#freeIds.pop() ?? this.#texts.length;
    this.#ids.set(name, number);
    this.#texts[number] = name;
    this.#refCounts[number] = 1;
    return number;
  }

  /** Adds a reference to a string that already has one. */
  retain(number: number): void {
    this.#refCounts[number] = (this.#refCounts[number] as number) + 1;
  }

  /** Removes a reference. */
  release(number: number): void {
    const users = (this.#refCounts[number] as number) - 1;
    this.#refCounts[number] = users;
    if (users > 0) return;
    this.#ids.delete(this.#texts[number] as Name);
    this.#texts[number] = undefined;
    this.#freeIds.push(number);
  }
}

/** Strings are never removed, so their number and length are limited: a few megabytes in total. */
const TEXTS_MAX = 65_536;
const TEXT_CHARS_MAX = 64;

/**
 * Interned strings with permanent ids, for frequent texts such as status messages. Strings beyond the limits are not
 * interned.
 */
export class StringTable {
  readonly #ids = new Map<string, number>();
  readonly #texts: string[] = [];

  get size(): number {
    return this.#texts.length;
  }

  /** Returns the id of a string and adds it if necessary; undefined if the table is full or the string too long. */
  idOf(text: string): number | undefined {
    const known = this.#ids.get(text);
    if (known !== undefined) return known;
    if (this.#texts.length >= TEXTS_MAX || text.length > TEXT_CHARS_MAX) return undefined;
    this.#ids.set(text, this.#texts.length);
    this.#texts.push(text);
    return this.#texts.length - 1;
  }

  textOf(number: number): string {
    return this.#texts[number] as string;
  }

  /** Returns the strings with ids of at least `from`, in order of id. */
  textsFrom(from: number): readonly string[] {
    return this.#texts.slice(from);
  }

  /**
   * Appends strings from another table's textsFrom(), with the same ids. All earlier strings must come from that table too.
   */
  load(texts: readonly string[]): void {
    for (const text of texts) {
      this.#ids.set(text, this.#texts.length);
      this.#texts.push(text);
    }
  }
}
