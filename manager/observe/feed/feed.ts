import type { WatchedStatus } from '#proto/api/watch.ts';
import type { Clock } from '#proto/base/clock.ts';
import { codeOf, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { Rights } from '#proto/types/access/rights.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { TableName } from '../../store/schema.ts';
import type { EventBatch, Store } from '../../store/view.ts';
import { Audience, type Viewer } from './audience.ts';

export interface FeedModules {
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  /** Returns the status that a caller may see. Throws NOT_MANAGER when the store is no longer this node's. */
  readonly statusFor: (caller: Caller, signal: AbortSignal) => Promise<WatchedStatus>;
  readonly clock: Pick<Clock, 'timer' | 'sleep' | 'monotonicMs'>;
  readonly log: Log;
}

/** A job that runs after changes of the store, and also without any. */
interface Pace {
  readonly pauseMsMin: number;
  readonly pauseMsMax: number;
  readonly idleMs: number;
}

const DIFFERENCES: Pace = { pauseMsMin: 250, pauseMsMax: 5_000, idleMs: 5_000 };
/** Problems also begin and end with time, and with requests. */
const STATUS: Pace = { pauseMsMin: 1_000, pauseMsMax: 15_000, idleMs: 5_000 };
/** Each job pauses this many times as long as it has worked, so both together take 3 % of a core. */
const PAUSE_PER_WORK = 65;
const VIEWERS_MAX = 500;
const VIEWERS_PER_NAME_MAX = 50;
const TOUCHED_TASKS_MAX = 20_000;

/** Tells viewers what changes. It works only while it has some. */
export class Feed {
  readonly #modules: FeedModules;
  readonly #audiences = new Map<string, Audience>();
  #tables = new Set<TableName>();
  #tasks: Set<TaskId> | undefined = new Set();
  #running: AbortController | undefined;

  constructor(modules: FeedModules) {
    this.#modules = modules;
  }

  /** Throws RESOURCE_EXHAUSTED if this caller cannot be a further viewer. */
  checkRoom({ name }: Caller): void {
    const all = this.#viewers();
    const own = all.filter(({ caller }) => caller.name === name);
    if (all.length < VIEWERS_MAX && own.length < VIEWERS_PER_NAME_MAX) return;
    throw new ShoalError(
      'RESOURCE_EXHAUSTED',
      `a manager serves ${VIEWERS_MAX} consoles, and ${VIEWERS_PER_NAME_MAX} of one user: close some, or use another manager`,
    );
  }

  /** Sends a snapshot and then differences, until the returned function is called. */
  add(viewer: Viewer): () => void {
    this.#running ??= this.#start();
    const { signal } = this.#running;
    const key = keyOf(viewer.caller.rights);
    const known = this.#audiences.get(key);
    const audience = known ?? new Audience(viewer.caller, this.#modules.store.view());
    this.#audiences.set(key, audience);
    audience.add(viewer);
    if (known === undefined) void this.#sendStatus(audience, signal);
    return () => {
      audience.remove(viewer);
      if (audience.viewers.length === 0) this.#audiences.delete(key);
      if (this.#audiences.size > 0) return;
      this.#running?.abort(new Error('the last viewer has left'));
      this.#running = undefined;
    };
  }

  #start(): AbortController {
    const running = new AbortController();
    const { signal } = running;
    const [differences, status] = [new WakeSignal(), new WakeSignal()];
    const unsubscribe = this.#modules.store.subscribe((batch) => {
      if (batch.events.length === 0) return;
      this.#note(batch);
      differences.up();
      status.up();
    });
    signal.addEventListener('abort', unsubscribe);
    void this.#repeat(DIFFERENCES, differences, signal, () => this.#sendDifferences());
    void this.#repeat(STATUS, status, signal, async () => {
      for (const audience of [...this.#audiences.values()]) await this.#sendStatus(audience, signal);
    });
    return running;
  }

  #note({ events }: EventBatch): void {
    for (const { table, id } of events) {
      this.#tables.add(table);
      if (table === 'task') this.#tasks?.add(id as TaskId);
    }
    if ((this.#tasks?.size ?? 0) > TOUCHED_TASKS_MAX) this.#tasks = undefined;
  }

  async #repeat(
    pace: Pace,
    wake: WakeSignal,
    signal: AbortSignal,
    work: () => Promise<void> | void,
  ): Promise<void> {
    const { clock, log } = this.#modules;
    try {
      for (;;) {
        await wake.within(pace.idleMs, clock, signal);
        const startMs = clock.monotonicMs();
        await work();
        const pauseMs = (clock.monotonicMs() - startMs) * PAUSE_PER_WORK;
        await clock.sleep(Math.min(Math.max(pauseMs, pace.pauseMsMin), pace.pauseMsMax), signal);
      }
    } catch (err) {
      if (signal.aborted) return;
      log.warn('cannot update the consoles, closing their connections', { err });
      for (const viewer of this.#viewers()) viewer.close();
    }
  }

  #sendDifferences(): void {
    const { store, clock } = this.#modules;
    const touched = { tables: this.#tables, tasks: this.#tasks };
    [this.#tables, this.#tasks] = [new Set(), new Set()];
    const view = store.view();
    for (const audience of this.#audiences.values()) audience.update(view, touched, clock.monotonicMs());
  }

  async #sendStatus(audience: Audience, signal: AbortSignal): Promise<void> {
    const { statusFor, log } = this.#modules;
    try {
      audience.showStatus(await statusFor(audience.caller, signal));
    } catch (err) {
      if (codeOf(err) === 'NOT_MANAGER') for (const viewer of audience.viewers) viewer.close();
      else if (!signal.aborted) log.warn('cannot get the status for the consoles, retrying', { err });
    }
  }

  #viewers(): Viewer[] {
    return [...this.#audiences.values()].flatMap(({ viewers }) => viewers);
  }
}

function keyOf({ isAdministrator, grants, isReadOnly = false }: Rights): string {
  if (isAdministrator) return 'administrator';
  return [isReadOnly, ...grants.map(({ project, role }) => `${project}=${role}`).sort()].join(' ');
}
