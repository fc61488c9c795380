import type { ServiceId } from '#proto/types/ids.ts';
import type { Change, Expectation } from '../store/changes.ts';
import type { Store, StoreView } from '../store/view.ts';

/** Far below the size limit of a log entry. A pass that creates, allocates and assigns tasks fits, so each is stored once. */
const ENTRY_CHANGES_MAX = 1_600;

/**
 * Commits a plan and resolves when this manager has applied it. `services` are those from which the plan was made; if
 * one has changed since, the write fails. A long plan is written in several entries. If one fails, the next pass plans
 * the rest again. Rejects like `Store.update`, or when the signal aborts between entries.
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
 * Expects unchanged services for all changes that depend on a service spec. `tasks` may be newer than the plan: a task never
 * changes its service.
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
  // Stopping a task cannot be undone: a user may have scaled up or rolled back meanwhile.
  if (change.kind === 'setDesired') return tasks.get(change.taskId)?.serviceId;
  return 'serviceId' in change ? change.serviceId : undefined;
}
