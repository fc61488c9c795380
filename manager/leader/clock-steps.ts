import { LIMITS } from '#proto/base/limits.ts';
import type { Log } from '#proto/base/log.ts';
import type { ChangeOf } from '../store/changes.ts';
import type { ReplicatedStore } from '../store/store.ts';
import type { StoreClock } from '../store/store-clock.ts';
import type { StoreView } from '../store/view.ts';

type Shift = ChangeOf<'shiftTimes'>;

/**
 * With more tasks, times are not shifted: a shift rewrites all tasks in one transaction, and this many take about a second.
 */
const TASKS_MAX = 50_000;

export interface ClockStepsModules {
  readonly store: Pick<ReplicatedStore, 'view' | 'update' | 'keepsOrder'>;
  readonly clock: Pick<StoreClock, 'wallMs' | 'startedAtMs' | 'takeMachineTime'>;
  readonly log: Log;
}

/**
 * Shifts the stored times when the leader's clock is stepped, or differs from the previous leader's clock, so that delays
 * and deadlines keep their length. Each Raft term needs a new instance.
 */
export class ClockSteps {
  readonly #modules: ClockStepsModules;
  #hasCheckedRows = false;

  constructor(modules: ClockStepsModules) {
    this.#modules = modules;
  }

  /** Shifts the stored times if the clock has stepped, and returns true if they may have changed. Never rejects. The leader's
   * loop calls this between passes, because a plan contains times. */
  async maybeShift(): Promise<boolean> {
    const { store, clock } = this.#modules;
    // A large write in progress would be applied after the shift, with its old time. Leave the step to a later pass.
    if (!store.keepsOrder()) return false;
    const byMs = clock.takeMachineTime();
    if (byMs !== 0) await this.#write({ kind: 'shiftTimes', byMs, afterMs: 0 });
    if (this.#hasCheckedRows && byMs === 0) return false;
    this.#hasCheckedRows = true;
    // The clock may have been set while no manager ran.
    const view = store.view();
    const times = view.tasks.size > TASKS_MAX ? [] : [...managersTimes(view)];
    const shift = shiftOutOfFuture(times, Math.floor(clock.wallMs()), clock.startedAtMs);
    if (shift !== undefined) await this.#write(shift);
    return byMs !== 0 || shift !== undefined;
  }

  async #write(shift: Shift): Promise<void> {
    const { store, log } = this.#modules;
    try {
      if (store.view().tasks.size > TASKS_MAX) throw new Error(`there are more than ${TASKS_MAX} tasks`);
      await store.update({ changes: [{ ...shift, withReboots: true }] });
      log.warn('the clock has changed, stored times were shifted', { byMs: shift.byMs });
    } catch (err) {
      log.warn('the clock has changed, and stored times cannot be shifted', { byMs: shift.byMs, err });
    }
  }
}

/**
 * Returns the shift that moves the newest of `times` back to `nowMs`; undefined if no time is in the future. Shifts only the
 * future times, unless that would move one of them before a time written before `startedAtMs`, when the clock was still
 * right.
 */
export function shiftOutOfFuture(
  times: readonly number[],
  nowMs: number,
  startedAtMs: number,
): Shift | undefined {
  const byMs = nowMs - newest(times);
  if (byMs > -LIMITS.clockStepMsMin) return undefined;
  const pastMs = newest(times.filter((atMs) => atMs < Math.min(nowMs, startedAtMs)));
  const keepsOrder = times.every((atMs) => atMs <= nowMs || atMs + byMs > pastMs);
  return { kind: 'shiftTimes', byMs, afterMs: keepsOrder ? nowMs : 0 };
}

function newest(times: readonly number[]): number {
  return times.reduce((a, b) => Math.max(a, b), 0);
}

/** Yields the stored times that come from a manager's clock and that a shift would move. */
function* managersTimes({ tasks, services, nodes }: StoreView): Generator<number> {
  for (const { createdAtMs, updatedAtMs } of tasks.all()) yield* [createdAtMs, updatedAtMs];
  for (const { status } of nodes.all()) if (status.state !== 'ready') yield status.sinceMs ?? 0;
  for (const { update, schedule } of services.all()) {
    const run = schedule?.runs.at(-1);
    if (run !== undefined && run.endedAtMs === undefined) yield run.startedAtMs;
    if (update !== undefined) yield update.startedAtMs;
  }
}
