import { applyTransaction } from './apply/transaction.ts';
import type { Change, Expectation, Update } from './changes.ts';
import type { Tables } from './tables.ts';
import { TablesDraft, TablesView } from './tables-view.ts';
import type { Draft, EventBatch, StoreCopy, StoreView } from './view.ts';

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
