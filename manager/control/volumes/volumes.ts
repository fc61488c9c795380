import type { Clock } from '#proto/base/clock.ts';
import { Mutex } from '#proto/base/mutex.ts';
import type { Store } from '../../store/view.ts';
import { retryOutOfSequence } from '../retry.ts';
import { type NodeReport, planReport } from './reports.ts';

export interface VolumesModules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly clock: Pick<Clock, 'wallMs'>;
}

/** A node sends one report at a time. */
const REPORTS_WAITING_MAX = 2_000;

/** Stores what nodes report of their volumes. */
export class Volumes {
  readonly #modules: VolumesModules;
  /** Many nodes report the same name at once, and would fail each other's expectations. Users do not wait for this mutex. */
  readonly #reporting = new Mutex({ callsMax: REPORTS_WAITING_MAX });

  constructor(modules: VolumesModules) {
    this.#modules = modules;
  }

  /** Replaces the copies of a node, and its progress with operations. */
  report(report: NodeReport): Promise<void> {
    const { store, clock } = this.#modules;
    return this.#reporting.run(() =>
      retryOutOfSequence(async () => {
        const update = planReport(store.view(), report, clock.wallMs());
        if (update.changes.length > 0) await store.update(update);
      }),
    );
  }
}
