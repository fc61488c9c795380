import { revision as revisionConverter } from '#proto/convert/service.ts';
import type { Revision } from '#proto/types/objects.ts';
import type { Need } from '#proto/types/version.ts';
import { applyTransaction } from './apply/transaction.ts';
import type { Change, Expectation, Update } from './changes.ts';
import { Tables } from './tables.ts';
import type { Draft, EventBatch, StoreCopy, StoreEvent, StoreView } from './view.ts';

/** A view of the tables at one version. The caller must not change `tables` afterwards. */
export class TablesView extends Tables implements StoreView {
  readonly version: number;
  #cached: Map<() => object, object> | undefined;

  constructor(tables: Tables, version: number) {
    super(tables);
    this.version = version;
  }

  needOf(revision: Revision): Need | undefined {
    return revisionConverter.needOf?.(revision);
  }

  cached<T extends object>(make: () => T): T {
    this.#cached ??= new Map();
    const value = this.#cached.getOrInsertComputed(make, () => make());
    return value as T;
  }
}

/** A view that applies changes to its own copy of the tables, with the same code that applies log entries. */
export class TablesDraft extends TablesView implements Draft {
  readonly #atMs: number;

  constructor(tables: Tables, version: number, atMs: number) {
    super(tables, version);
    this.tasks.cacheServices();
    this.#atMs = atMs;
  }

  apply(...changes: readonly Change[]): readonly StoreEvent[] {
    const transaction = { atMs: this.#atMs, expects: [], changes };
    const outcome = applyTransaction(this, transaction, this.version + 1);
    if ('refused' in outcome) throw outcome.refused;
    return outcome.events;
  }
}

export class TablesCopy implements StoreCopy {
  nowMs: number;
  readonly #tables: Tables;
  readonly #subscribers = new Set<(batch: EventBatch) => void>();
  #version: number;

  /** The caller must not change `tables` afterwards. */
  constructor(tables: Tables, version: number, nowMs: number) {
    this.#tables = tables;
    this.#version = version;
    this.nowMs = nowMs;
  }

  view(): StoreView {
    return new TablesView(this.#tables.copy(), this.#version);
  }

  draft(): Draft {
    return new TablesDraft(this.#tables.copy(), this.#version, this.nowMs);
  }

  copy(): StoreCopy {
    return new TablesCopy(this.#tables.copy(), this.#version, this.nowMs);
  }

  write(changes: readonly Change[], expects: readonly Expectation[] = []): void {
    const version = this.#version + 1;
    const outcome = applyTransaction(this.#tables, { atMs: this.nowMs, expects, changes }, version);
    if ('refused' in outcome) throw outcome.refused;
    this.#version = version;
    for (const applied of this.#subscribers) applied({ version, events: outcome.events });
  }

  async update({ expects, changes }: Update): Promise<number> {
    this.write(changes, expects);
    return this.#version;
  }

  subscribe(applied: (batch: EventBatch) => void): () => void {
    this.#subscribers.add(applied);
    return () => this.#subscribers.delete(applied);
  }

  async readBarrier(): Promise<void> {
    // A copy is always up to date: no other manager writes to it.
  }
}
