import type { Revision, Service } from '#proto/types/objects.ts';
import type { StoreView } from '../../store/view.ts';
import { haveSameTasks } from '../service-state.ts';

/** The beginning of the status of an automatic rollback. In all releases, the failed revision keeps it as its outcome. */
export const ROLLED_BACK = 'update rolled back';

/** Returns the spec versions that the leader has written because the update to the spec before had failed. */
export function automaticRollbacksOf(view: StoreView, { id, specVersion }: Service): ReadonlySet<number> {
  const kept = view
    .revisionsOf(id)
    .filter((row) => row.settings !== undefined || row.specVersion === specVersion);
  const found = new Set<number>();
  // A rollback that is replaced before it completes has the same outcome, also after it was scaled.
  let rollback: Revision | undefined;
  for (const [index, row] of kept.entries()) {
    if (rollback === undefined && kept[index - 1]?.outcome?.startsWith(ROLLED_BACK)) {
      found.add(row.specVersion);
      rollback = row;
    } else if (rollback !== undefined && !haveSameTasks(rollback, row)) rollback = undefined;
  }
  return found;
}

/** Whether the leader has written the current spec of a service, because the update to the previous one had failed. */
export function isAutomaticRollback(view: StoreView, service: Service): boolean {
  return automaticRollbacksOf(view, service).has(service.specVersion);
}
