import type { Clock } from '#proto/base/clock.ts';
import type { Store } from '../../store/view.ts';
import { findProblemsInSlices } from '../status/in-slices.ts';
import type { ProblemContext } from '../status/problems/context.ts';
import type { SenderModules } from './delivery/sender.ts';
import { planAlerts } from './plan/changes.ts';
import { inheritedSightings, type Sightings, sightingsAfter } from './plan/sightings.ts';

export interface JudgeModules extends Pick<SenderModules, 'write'>, Pick<ProblemContext, 'requests'> {
  readonly store: Pick<Store, 'view'>;
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
}

/** A longer time between two checks, as of a frozen daemon, shows nothing about a problem. */
const ELAPSED_MS_MAX = 15_000;

/** Turns the problems that one leader finds into alerts. */
export class Judge {
  readonly #modules: JudgeModules;
  #sightings: Sightings;
  #leadingMs = 0;
  /** Monotonic. */
  #checkedAtMs: number;

  constructor(modules: JudgeModules) {
    this.#modules = modules;
    this.#sightings = inheritedSightings(modules.store.view(), modules.clock.wallMs());
    this.#checkedAtMs = modules.clock.monotonicMs();
  }

  /** Looks for problems once, and writes the alerts that change. */
  async check(): Promise<void> {
    const { store, write, requests, clock } = this.#modules;
    const [view, nowMs, atMs] = [store.view(), Math.floor(clock.wallMs()), clock.monotonicMs()];
    const problems = await findProblemsInSlices({ view, nowMs, requests }, clock);
    const elapsedMs = Math.min(atMs - this.#checkedAtMs, ELAPSED_MS_MAX);
    this.#checkedAtMs = atMs;
    this.#leadingMs += elapsedMs;
    const sightings = sightingsAfter(this.#sightings, {
      view,
      problems,
      elapsedMs,
      leadingMs: this.#leadingMs,
    });
    this.#sightings = sightings;
    await write((newest) => planAlerts({ view: newest, problems, sightings, nowMs }));
  }
}
