import type { ApiTask } from '../tasks.ts';

/** A server that refuses its data usually exits within this time. */
const STABLE_MS = 1_000;
/** Longer than the usual delay of a restart. A task that has no node by then waits for something else than the volume. */
const UNPLACED_MS_MAX = 30_000;
/** Enough to pull an image, and for a database to recover until it is healthy. */
const START_MS_MAX = 600_000;

interface StartWatchOpts {
  /** The node that has the volume's data. */
  readonly nodeId: string | undefined;
  readonly replicas: number;
  readonly isBound: (slot: number) => boolean;
  /** Tasks whose start was awaited for another of their volumes. */
  readonly startedIds: ReadonlySet<string>;
}

/** `needless`: the task is known to run, or the service has all its replicas and none of them is bound to the volume. */
export type Start =
  | { readonly state: 'starting' | 'needless' }
  | { readonly state: 'running'; readonly taskId: string }
  | { readonly state: 'failed'; readonly cause: string };

export type WatchedTask = Pick<ApiTask, 'ID' | 'Slot' | 'NodeID' | 'DesiredState' | 'Status'>;

/** Decides from successive lists of a service's tasks whether the one that uses a volume has started. */
export class StartWatch {
  readonly #opts: StartWatchOpts;
  /** Tasks that had failed before the first list say nothing about this start. */
  #first: { readonly atMs: number; readonly failedIds: ReadonlySet<string> } | undefined;
  #running: { readonly id: string; readonly sinceMs: number } | undefined;

  constructor(opts: StartWatchOpts) {
    this.#opts = opts;
  }

  next(tasks: readonly WatchedTask[], nowMs: number): Start {
    const { nodeId, replicas, isBound, startedIds } = this.#opts;
    const bound = tasks.filter(({ Slot = 0 }) => isBound(Slot));
    const failed = bound.filter(({ Status }) => Status.State === 'failed' || Status.State === 'rejected');
    this.#first ??= { atMs: nowMs, failedIds: new Set(failed.map(({ ID }) => ID)) };
    const { atMs, failedIds } = this.#first;
    const failure = failed.find(({ ID, NodeID }) => NodeID === nodeId && !failedIds.has(ID));
    if (failure !== undefined) return failedBy(failure);

    const wanted = bound.filter(isWanted);
    const hasAllReplicas = new Set(tasks.filter(isWanted).map(({ Slot }) => Slot)).size >= replicas;
    if ((wanted.length === 0 && hasAllReplicas) || wanted.some(({ ID }) => startedIds.has(ID)))
      return { state: 'needless' };
    const placed = wanted.filter(({ NodeID }) => NodeID === nodeId);
    const running = placed.find(({ Status }) => Status.State === 'running');
    if (running && this.#isStable(running, nowMs)) return { state: 'running', taskId: running.ID };
    const limitMs = placed.length > 0 ? START_MS_MAX : UNPLACED_MS_MAX;
    return nowMs - atMs > limitMs ? failedBy(wanted[0] ?? failed.at(-1)) : { state: 'starting' };
  }

  #isStable(running: WatchedTask, nowMs: number): boolean {
    if (this.#running?.id !== running.ID) this.#running = { id: running.ID, sinceMs: nowMs };
    return nowMs - this.#running.sinceMs >= STABLE_MS;
  }
}

function isWanted({ DesiredState }: WatchedTask): boolean {
  return DesiredState === 'ready' || DesiredState === 'running';
}

function failedBy(task: WatchedTask | undefined): Start {
  if (task === undefined) return { state: 'failed', cause: 'it has no task that is to run' };
  const { State, Err } = task.Status;
  return { state: 'failed', cause: `its task has the state ${State}${Err ? `: ${Err}` : ''}` };
}
