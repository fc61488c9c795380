import type { TaskPage } from '#proto/gen/shoal.ts';
import { copyBytes } from './bytes.ts';
import { ID_WORDS } from './packed-id.ts';
import type { RowSource } from './packed-tasks.ts';
import type { StringTable } from './string-table.ts';

/** Initial buffer for the bodies of a page; most pages fit. */
const BODIES_BYTES = 64 * 1024;

/** A table whose rows are written to pages, with the snapshot's numbers for its services and nodes. */
export interface PageSource<Source extends RowSource = RowSource> {
  readonly rows: Source;
  readonly services: IdCache;
  readonly nodes: IdCache;
}

/** One task of a page. */
export interface PageItem {
  readonly source: PageSource;
  readonly row: number;
}

/** Writes tasks as pages of a snapshot. Each page contains the strings that no earlier page has. */
export class PageWriter {
  readonly #strings: StringTable;
  readonly #numbers = new Map<string, number>();
  #stringsWritten = 0;
  #names: string[] = [];
  #bodies = Buffer.allocUnsafe(BODIES_BYTES);
  #bodiesEnd = 0;

  constructor(words: StringTable) {
    this.#strings = words;
  }

  /** Registers a table as a source of rows. Rows are read when their page is written. */
  source<Source extends RowSource>(rows: Source): PageSource<Source> {
    const numberOf = (name: string | undefined): number => this.#numberOf(name);
    return { rows, services: new IdCache(numberOf), nodes: new IdCache(numberOf) };
  }

  /** Returns a page. Its bytes are valid until the next call. */
  page(items: readonly PageItem[]): TaskPage {
    this.#names = [];
    this.#bodiesEnd = 0;
    const columns = newColumns(items.length);
    items.forEach(({ source, row }, at) => {
      const before = this.#bodiesEnd;
      this.#row(columns, at, source, row);
      columns.bodyLengths[at] = this.#bodiesEnd - before;
    });
    const words = [...this.#strings.textsFrom(this.#stringsWritten)];
    this.#stringsWritten += words.length;
    const bodies = this.#bodies.subarray(0, this.#bodiesEnd);
    return { names: this.#names, words, ...bytesOf(columns), bodies };
  }

  #row(columns: PageColumns, at: number, source: PageSource, row: number): void {
    const { columns: from, services, nodes, bodies } = source.rows;
    const service = from.service(row);
    const node = from.node(row);
    from.copyId(row, columns.ids, at * ID_WORDS);
    columns.services[at] = source.services.numberOf(service, services.textOf(service));
    columns.nodes[at] = source.nodes.numberOf(node, nodes.textOf(node));
    columns.specVersions[at] = from.specVersion(row);
    columns.slots[at] = from.slot(row);
    columns.states[at] = from.state(row);
    columns.desired[at] = from.desired(row);
    const block = from.body(row);
    this.#body(bodies.bytesOf(block), bodies.startOf(block), bodies.lengthOf(block));
  }

  #body(from: Buffer, start: number, length: number): void {
    const end = this.#bodiesEnd + length;
    if (end > this.#bodies.length) this.#bodies = Buffer.concat([this.#bodies, Buffer.alloc(end)]);
    copyBytes(from, start, length, this.#bodies, this.#bodiesEnd);
    this.#bodiesEnd = end;
  }

  #numberOf(name: string | undefined): number {
    if (name === undefined) return 0;
    const known = this.#numbers.get(name);
    if (known !== undefined) return known;
    this.#numbers.set(name, this.#numbers.size + 1);
    this.#names.push(name);
    return this.#numbers.size;
  }
}

/** Caches the snapshot's number of a string by its id in the source table, to avoid a lookup by text. */
class IdCache {
  readonly #numberOf: (name: string | undefined) => number;
  readonly #names: (string | undefined)[] = [];
  readonly #numbers: number[] = [];

  constructor(numberOf: (name: string | undefined) => number) {
    this.#numberOf = numberOf;
  }

  numberOf(there: number, name: string | undefined): number {
    if (this.#names[there] === name && this.#numbers[there] !== undefined) return this.#numbers[there];
    const number = this.#numberOf(name);
    this.#names[there] = name;
    this.#numbers[there] = number;
    return number;
  }
}

export interface PageColumns {
  readonly ids: Uint32Array;
  readonly services: Uint32Array;
  readonly nodes: Uint32Array;
  readonly specVersions: Float64Array;
  readonly slots: Float64Array;
  readonly states: Uint16Array;
  readonly desired: Uint16Array;
  readonly bodyLengths: Uint32Array;
}

function newColumns(rows: number): PageColumns {
  return {
    ids: new Uint32Array(rows * ID_WORDS),
    services: new Uint32Array(rows),
    nodes: new Uint32Array(rows),
    specVersions: new Float64Array(rows),
    slots: new Float64Array(rows),
    states: new Uint16Array(rows),
    desired: new Uint16Array(rows),
    bodyLengths: new Uint32Array(rows),
  };
}

function bytesOf(columns: PageColumns): Record<keyof PageColumns, Uint8Array> {
  const bytes = Object.entries(columns).map(([name, { buffer }]) => [name, new Uint8Array(buffer)]);
  return Object.fromEntries(bytes) as Record<keyof PageColumns, Uint8Array>;
}
