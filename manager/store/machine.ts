import { createHash } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { assert } from '#proto/base/assert.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import type { CommittedEntry, StateMachine } from '../consensus/consensus.ts';
import { applyTransaction, type Outcome } from './apply/transaction.ts';
import { eventOf } from './apply/writer.ts';
import { hashed } from './hashed-rows.ts';
import { decodeEntry, decodeParts, type EntryContent, type LoggedTransaction } from './log-entry.ts';
import type { PendingParts } from './parts.ts';
import { missingPartError, NO_PARTS, type TransactionName, updateParts } from './parts.ts';
import { TABLES } from './schema.ts';
import { readSnapshot, writeSnapshot } from './snapshot.ts';
import { TablesCopy, TablesDraft, TablesView } from './store-copy.ts';
import { keyOf, Tables } from './tables.ts';
import type { Draft, EventBatch, StoreCopy, StoreEvent, StoreView } from './view.ts';

/** Rows compared before yielding to the event loop: a few milliseconds of work. */
const SLICE_ROWS = 1_000;

/** Raft adds entries without data at the start of a term and for membership changes. */
const EMPTY: EntryContent = { transactions: [] };

/** The outcome of a transaction, for the proposer that waits for it. */
export interface TransactionResult extends TransactionName {
  readonly version: number;
  readonly outcome: Outcome;
}

export interface StoreMachineOpts {
  /**
   * The machine refuses state that needs a newer release than this. Defaults to `SHOAL_VERSION`; tests set older releases.
   */
  readonly release?: string;
}

/**
 * The replicated state of the cluster, to which Raft applies committed log entries. Create the machine first, then pass it
 * to the consensus module, which applies entries, and to the Store, which proposes changes.
 */
export class StoreMachine implements StateMachine {
  readonly #subscribers = new Set<(batch: EventBatch) => void>();
  readonly #resultListeners = new Set<(settled: TransactionResult) => void>();
  #tables = new Tables();
  /** Parts received so far of a transaction that is larger than a log entry. */
  #parts = NO_PARTS;
  #version = 0;
  #view: TablesView | undefined;

  readonly #release: string;

  constructor({ release = SHOAL_VERSION }: StoreMachineOpts = {}) {
    this.#release = release;
  }

  /** Raft index of the last applied entry. */
  get version(): number {
    return this.#version;
  }

  view(): StoreView {
    this.#view ??= new TablesView(this.#tables.copy(), this.#version);
    return this.#view;
  }

  /** `atMs` becomes the creation and update time of the rows that the draft changes. */
  draft(atMs: number): Draft {
    return new TablesDraft(this.#tables.copy(), this.#version, atMs);
  }

  /** `atMs` becomes the time of writes to the copy. */
  copy(atMs: number): StoreCopy {
    return new TablesCopy(this.#tables.copy(), this.#version, atMs);
  }

  /** See stateHash(). */
  hash(): string {
    return stateHash(this.#tables, this.#parts);
  }

  /** See Store.subscribe. */
  subscribe(applied: (batch: EventBatch) => void): () => void {
    return addTo(this.#subscribers, applied);
  }

  /** Calls back with the outcome of each transaction after its entry was applied. */
  onResult(settled: (settled: TransactionResult) => void): () => void {
    return addTo(this.#resultListeners, settled);
  }

  apply(entries: readonly CommittedEntry[]): void {
    for (const entry of entries) this.#applyEntry(entry);
  }

  /** Yields a snapshot of the state as it is when the first chunk is read. */
  async *snapshot(): AsyncGenerator<Uint8Array> {
    yield* writeSnapshot(this.#tables.copy(), this.#version, this.#parts);
  }

  async restore(chunks: AsyncIterable<Uint8Array>, index: number): Promise<void> {
    const { tables, version, parts } = await readSnapshot(chunks, this.#release);
    assert(version === index, `a snapshot at index ${index} holds the state of index ${version}`);
    const events =
      this.#subscribers.size === 0 ? undefined : await collect(differences(this.#tables, tables));
    this.#tables = tables;
    this.#parts = parts;
    this.#setVersion(version);
    if (events !== undefined) this.#publish({ version, events });
  }

  #applyEntry({ index, term, data }: CommittedEntry): void {
    assert(index > this.#version, `entry ${index} comes after ${this.#version} was applied`);
    const { transactions, part } = data.length === 0 ? EMPTY : decodeEntry(data, this.#release);
    const { pending, complete, lost } = updateParts(this.#parts, term, part);
    this.#parts = pending;
    this.#applyTransactions(
      index,
      complete === undefined ? transactions : decodeParts(complete, this.#release),
    );
    for (const { proposer, serial } of lost)
      this.#reportResult({ proposer, serial, version: index, outcome: { refused: missingPartError() } });
  }

  #applyTransactions(index: number, transactions: readonly LoggedTransaction[]): void {
    const outcomes = transactions.map((transaction) => applyTransaction(this.#tables, transaction, index));
    this.#setVersion(index);
    this.#publish({
      version: index,
      events: outcomes.flatMap((outcome) => ('events' in outcome ? outcome.events : [])),
    });
    transactions.forEach(({ proposer, serial }, i) => {
      this.#reportResult({ proposer, serial, version: index, outcome: outcomes[i] as Outcome });
    });
  }

  #reportResult(settled: TransactionResult): void {
    for (const waiter of this.#resultListeners) waiter(settled);
  }

  #setVersion(version: number): void {
    this.#version = version;
    this.#view = undefined;
  }

  #publish(batch: EventBatch): void {
    for (const applied of [...this.#subscribers]) {
      try {
        applied(batch);
      } catch (error) {
        // Throw the subscriber's error outside of this loop, so that the entry is applied completely first.
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }
}

function addTo<T>(set: Set<(value: T) => void>, callback: (value: T) => void): () => void {
  // A new function for each call, so that the same callback can be added twice.
  const added = (value: T): void => callback(value);
  set.add(added);
  return () => void set.delete(added);
}

/**
 * Yields the events that turn `before` into `after`. Rows with equal versions are equal. Yields undefined for each
 * unchanged row, so that the caller can pause.
 */
function* differences(before: Tables, after: Tables): Generator<StoreEvent | undefined> {
  for (const table of TABLES) {
    for (const row of after.all(table)) {
      const previous = before.get(table, keyOf(table, row));
      yield previous?.version === row.version ? undefined : eventOf(table, keyOf(table, row), row, previous);
    }
    for (const previous of before.all(table)) {
      const key = keyOf(table, previous);
      yield after.get(table, key) === undefined ? eventOf(table, key, undefined, previous) : undefined;
    }
  }
}

/** Collects the defined items and yields to the event loop every `SLICE_ROWS` items. */
async function collect<T>(items: Iterable<T | undefined>): Promise<T[]> {
  const found: T[] = [];
  let looked = 0;
  for (const item of items) {
    if (item !== undefined) found.push(item);
    looked += 1;
    if (looked % SLICE_ROWS === 0) await setImmediate();
  }
  return found;
}

/**
 * Returns a SHA-256 digest (hex) of all rows and pending transaction parts. Managers with equal state have equal
 * digests, whatever entries or snapshots they applied. The digest does not depend on how rows are encoded; an optional
 * field added by a later version changes it only where the field is set.
 */
export function stateHash(tables: Tables, { term, parts }: PendingParts = NO_PARTS): string {
  const hash = createHash('sha256');
  for (const table of TABLES) {
    for (const row of tables.all(table))
      hash.update(`${table} ${keyOf(table, row)} ${JSON.stringify(hashed(table, row), sorted)}\n`);
  }
  for (const { proposer, serial, number, count, data } of parts)
    hash.update(`part ${term} ${proposer} ${serial} ${number} ${count} ${data.length}\n`).update(data);
  return hash.digest('hex');
}

/** Sorts the keys of objects for JSON.stringify; arrays keep their order. */
function sorted(_key: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return createHash('sha256').update(value).digest('hex');
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}
