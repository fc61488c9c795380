import type { Revision, Service } from '#proto/types/objects.ts';
import type { StoreView } from '../../store/view.ts';

/** The beginning of the status of an automatic rollback. Revisions of all releases store it as their outcome. */
export const ROLLED_BACK = 'update rolled back';

/** Whether the update to a revision has failed, and the leader has rolled it back. */
export function wasRolledBack({ outcome }: Pick<Revision, 'outcome'>): boolean {
  return outcome?.startsWith(ROLLED_BACK) ?? false;
}

/** Whether the leader has written the current spec of a service, because the update to the previous one had failed. */
export function isAutomaticRollback(view: StoreView, { id, previousSpecVersion }: Service): boolean {
  return wasRolledBack(view.revision(id, previousSpecVersion ?? 0) ?? {});
}
