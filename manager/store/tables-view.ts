import { revision as revisionConverter } from '#proto/convert/service.ts';
import type { Revision } from '#proto/types/objects.ts';
import type { Need } from '#proto/types/version.ts';
import { applyTransaction } from './apply/transaction.ts';
import type { Change } from './changes.ts';
import { Tables } from './tables.ts';
import type { Draft, StoreEvent, StoreView } from './view.ts';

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
    const value = this.#cached.get(make) ?? make();
    this.#cached.set(make, value);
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
