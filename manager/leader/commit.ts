import type { ServiceId } from '#proto/types/ids.ts';
import type { Change, Expectation } from '../store/changes.ts';
import type { Store, StoreView } from '../store/view.ts';

/**
 * Far below the size limit of a log entry, but enough for a pass that creates, allocates and assigns tasks, so that each
 * task is written only once.
 */
const ENTRY_CHANGES_MAX = 1_600;

/**
 * Commits a plan and resolves when this manager has applied it. `services` is the table that the plan was made from; the
 * write fails if a service that the plan depends on has a new spec. A long plan is written in several entries; if an entry
 * fails, the next pass plans the rest again. Rejects like `Store.update`, or when the signal aborts between entries.
 */
export async function commit(
  store: Pick<Store, 'view' | 'update'>,
  services: StoreView['services'],
  changes: readonly Change[],
  signal: AbortSignal,
): Promise<void> {
  for (let from = 0; from < changes.length; from += ENTRY_CHANGES_MAX) {
    signal.throwIfAborted();
    const entry = changes.slice(from, from + ENTRY_CHANGES_MAX);
    await store.update({ expects: expectations(services, store.view().tasks, entry), changes: entry });
  }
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
