import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { Migration } from '../migrations/migration.ts';
import { retryOutOfSequence } from '../store/retry.ts';
import type { Store } from '../store/view.ts';

/** Limit on the rows that one transaction converts, and that are read without a turn of the event loop. */
const ROWS_MAX = 500;
const RETRY_MS = 10_000;

export interface MigratorModules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly clock: Clock;
  readonly log: Log;
}

/** Runs each migration once in a leader's term. */
export class Migrator {
  readonly #modules: MigratorModules;
  readonly #pending: Migration[];
  /** On the monotonic clock. */
  #dueAtMs = Number.NEGATIVE_INFINITY;

  constructor(migrations: readonly Migration[], modules: MigratorModules) {
    this.#pending = [...migrations];
    this.#modules = modules;
  }

  /**
   * Runs the migrations that have not succeeded yet. Never rejects: one that fails, for example because a manager cannot read its
   * changes yet, must not stop the controllers. It and those after it are left to a later call.
   */
  async maybeMigrate(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    if (clock.monotonicMs() < this.#dueAtMs) return;
    for (const migration of [...this.#pending]) {
      try {
        await retryOutOfSequence(() => this.#migrate(migration, signal));
        this.#pending.shift();
      } catch (err) {
        if (!signal.aborted)
          log.warn('cannot migrate stored state, retrying', { migration: migration.name, err });
        this.#dueAtMs = clock.monotonicMs() + RETRY_MS;
        return;
      }
    }
  }

  async #migrate(migration: Migration, signal: AbortSignal): Promise<void> {
    const { store, log } = this.#modules;
    const view = store.view();
    let converted = 0;
    for (const batch of batchesOf(migration.rows(view))) {
      signal.throwIfAborted();
      const writes = batch.flatMap((row) => migration.convert(row, view) ?? []);
      const expects = writes.flatMap((each) => each.expects);
      if (writes.length > 0) await store.update({ expects, changes: writes.flatMap((each) => each.changes) });
      else if (batch.length === ROWS_MAX) await yieldToEventLoop();
      converted += writes.length;
    }
    if (converted > 0) log.info('stored state migrated', { migration: migration.name, rows: converted });
  }
}

function* batchesOf<Row>(rows: Iterable<Row>): Generator<Row[]> {
  let batch: Row[] = [];
  for (const row of rows) {
    if (batch.push(row) < ROWS_MAX) continue;
    yield batch;
    batch = [];
  }
  yield batch;
}
