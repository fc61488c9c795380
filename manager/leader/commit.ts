import type { ServiceId } from '#proto/types/ids.ts';
import { mountsOf } from '../orchestrator/volumes/bindings.ts';
import type { Change, Expectation } from '../store/changes.ts';
import type { Store, StoreView } from '../store/view.ts';

/**
 * Far below the size limit of a log entry, but enough for a pass that creates, allocates and assigns tasks, so that each
 * task is written only once.
 */
const ENTRY_CHANGES_MAX = 1_600;

/** The changes of a pass, and the state from which they were planned. */
export interface Planned {
  readonly changes: readonly Change[];
  readonly services: StoreView['services'];
  /** From `volumeExpectations`. */
  readonly volumes: readonly Expectation[];
}

/**
 * Commits a plan and resolves when this manager has applied it. The write fails if a service that the plan depends on has a
 * new spec, or a volume's row has changed. A long plan is written in several entries; if an entry fails, the next pass plans
 * the rest again. A plan that writes a volume is one transaction, because the rows of volumes that move together must change
 * together. Rejects like `Store.update`, or when the signal aborts between entries.
 */
export async function commit(
  store: Pick<Store, 'view' | 'update'>,
  { changes, services, volumes }: Planned,
  signal: AbortSignal,
): Promise<void> {
  const size = changes.some((change) => writtenVolume(change) !== undefined)
    ? changes.length
    : ENTRY_CHANGES_MAX;
  for (let from = 0; from < changes.length; from += size) {
    signal.throwIfAborted();
    const entry = changes.slice(from, from + size);
    const expects = [...expectations(services, store.view().tasks, entry), ...volumes];
    await store.update({ expects, changes: entry });
  }
}

/**
 * Returns an expectation for each volume that the changes write, or whose tasks they place, start or stop. `before` is the
 * table from which they were planned, and `draft` includes them.
 */
export function volumeExpectations(
  before: StoreView['volumes'],
  draft: StoreView,
  changes: readonly Change[],
): Expectation[] {
  if (before.size === 0 && draft.volumes.size === 0) return [];
  const names = new Set(changes.flatMap((change) => writtenVolume(change) ?? volumesOfTask(draft, change)));
  return [...names].map((id) => ({ table: 'volume', id, version: before.get(id)?.version ?? 0 }));
}

function writtenVolume(change: Change): string | undefined {
  if (change.kind === 'putVolume') return change.volume.id;
  return change.kind === 'delete' && change.table === 'volume' ? change.id : undefined;
}

function volumesOfTask(draft: StoreView, change: Change): string[] {
  const isDecision = change.kind === 'assignTask' || change.kind === 'setDesired';
  const task = isDecision ? draft.tasks.get(change.taskId) : undefined;
  const names = task === undefined ? [] : mountsOf(draft, task).map(({ source }) => source);
  return names.filter((name) => draft.volumes.get(name)?.data !== undefined);
}

/**
 * Returns an expectation for each service whose spec the changes depend on. `tasks` may be newer than the plan, because it
 * is read only for a task's service, which never changes.
 */
function expectations(
  services: StoreView['services'],
  tasks: StoreView['tasks'],
  changes: readonly Change[],
): Expectation[] {
  const ids = new Set(changes.map((change) => specDependency(tasks, change)));
  return [...ids].flatMap((id) => {
    const service = id && services.get(id);
    return service ? [{ table: 'service', id: service.id, version: service.version }] : [];
  });
}

function specDependency(tasks: StoreView['tasks'], change: Change): ServiceId | undefined {
  // Stopping a task cannot be undone, so the write must fail if a user has scaled up or rolled back since the plan.
  if (change.kind === 'setDesired') return tasks.get(change.taskId)?.serviceId;
  return 'serviceId' in change ? change.serviceId : undefined;
}
