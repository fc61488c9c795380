import type { StatusView } from '../../../status/replies.ts';
import { asApiError, request } from './api.ts';
import { Cell, useCell } from './cell.ts';

/** The kinds of objects whose changes are announced. */
export type ChangeKind =
  | 'node'
  | 'service'
  | 'task'
  | 'deployment'
  | 'volume'
  | 'network'
  | 'secret'
  | 'config'
  | 'certificate'
  | 'alert'
  | 'access';

export type Connection = 'connecting' | 'live' | 'lost' | 'no-leader';

/** A task that has not ended. */
export interface LiveTask {
  readonly ID: string;
  readonly ServiceID: string;
  /** Absent while the task waits for a node. */
  readonly NodeID?: string;
  readonly Slot?: number;
  readonly State: string;
  readonly DesiredState: string;
  /** An update has yet to replace it. */
  readonly Outdated?: boolean;
}

const POLL_EVERY_MS = 3_000;
const ENDED = ['complete', 'shutdown', 'failed', 'rejected', 'remove', 'orphaned'];

export const connection = new Cell<Connection>('connecting');
const status = new Cell<StatusView | undefined>(undefined);
const tasks = new Cell<readonly LiveTask[] | undefined>(undefined);
const changes = new Cell<{ readonly kinds: readonly ChangeKind[] | 'all' }>({ kinds: [] });

/** Returns what is wrong, and the states of all nodes and services; undefined until they are known. */
export function useStatus(): StatusView | undefined {
  return useCell(status);
}

export function useTasks(): readonly LiveTask[] | undefined {
  return useCell(tasks);
}

/** Calls the listener when objects of these kinds may have changed. Returns the function that ends this. */
export function onChange(kinds: readonly ChangeKind[], listener: () => void): () => void {
  return changes.subscribe(() => {
    const changed = changes.value.kinds;
    if (kinds.some((kind) => changed === 'all' || changed.includes(kind))) listener();
  });
}

/** Makes all views load their data again, as after an action. */
export function announceChanges(): void {
  changes.set({ kinds: 'all' });
}

/** Keeps the status and the tasks current, until the returned function is called. */
export function startLive(): () => void {
  const poll = (): void =>
    void load().catch((error: unknown) =>
      connection.set(asApiError(error).status === 503 ? 'no-leader' : 'lost'),
    );
  const timer = setInterval(poll, POLL_EVERY_MS);
  poll();
  return () => {
    clearInterval(timer);
    status.set(undefined);
    tasks.set(undefined);
  };
}

async function load(): Promise<void> {
  type TaskJson = Omit<LiveTask, 'State'> & { readonly Status: { readonly State: string } };
  const isFirst = status.value === undefined;
  status.set(await request<StatusView>('GET', '/shoal/status'));
  const all = await request<readonly TaskJson[]>('GET', '/tasks');
  tasks.set(
    all.map((task) => ({ ...task, State: task.Status.State })).filter(({ State }) => !ENDED.includes(State)),
  );
  connection.set('live');
  if (!isFirst) announceChanges();
}
