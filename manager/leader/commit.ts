import type { ServiceId } from '#proto/types/ids.ts';
import { mountsOf } from '../orchestrator/volumes/bindings.ts';
import { type Change, type Expectation, replacedRow } from '../store/changes.ts';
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
 * new spec, or the row of a volume or deployment has changed. A long plan is written in several entries; if an entry fails,
 * the next pass plans the rest again. A plan that writes a volume or a deployment is one transaction: volumes that move
 * together must change together, and a deployment's status tells which specs it has written. Rejects like `Store.update`, or
 * when the signal aborts between entries. Must be called before the store applies another entry.
 */
export async function commit(
  store: Pick<Store, 'view' | 'update'>,
  { changes, services, volumes }: Planned,
  signal: AbortSignal,
): Promise<void> {
  const size = changes.some((change) => writtenVolume(change) !== undefined || writesDeployment(change))
    ? changes.length
    : ENTRY_CHANGES_MAX;
  const rows = [...volumes, ...deploymentExpectations(store, changes)];
  for (let from = 0; from < changes.length; from += size) {
    signal.throwIfAborted();
    const entry = changes.slice(from, from + size);
    const expects = [...expectations(services, store.view().tasks, entry), ...rows];
    await store.update({ expects, changes: entry });
  }
}

/** The tables that a deployment writes, apart from services. */
const DEPLOYED_TABLES = ['deployment', 'network', 'secret', 'config'] as const;

function writesDeployment(change: Change): boolean {
  return change.kind === 'setDeploymentStatus';
}

/** Users write these rows too: they abort a deployment, submit the next one, or remove a secret. */
function deploymentExpectations(store: Pick<Store, 'view'>, changes: readonly Change[]): Expectation[] {
  if (!changes.some(writesDeployment)) return [];
  const before = store.view();
  return changes.flatMap((change): Expectation[] => {
    const row = writtenRow(change);
    const table = DEPLOYED_TABLES.find((each) => each === row?.table);
    return row && table
      ? [{ table, id: row.id, version: before[`${table}s`].get(row.id as never)?.version ?? 0 }]
      : [];
  });
}

function writtenRow(change: Change): Pick<Expectation, 'table' | 'id'> | undefined {
  if (change.kind === 'setDeploymentStatus') return { table: 'deployment', id: change.deploymentId };
  return change.kind === 'delete' ? change : replacedRow(change);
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
  const row = writtenRow(change);
  return row?.table === 'volume' ? row.id : undefined;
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
  if ('serviceId' in change) return change.serviceId;
  const row = writtenRow(change);
  return row?.table === 'service' ? (row.id as ServiceId) : undefined;
}
