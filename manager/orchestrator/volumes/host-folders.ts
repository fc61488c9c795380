import type { Task } from '#proto/types/objects.ts';
import { PLACE_SETTINGS } from '#proto/types/settings/place-table.ts';
import { isJob } from '#proto/types/specs.ts';
import { cannotLeaveText, hostFoldersText, tiedNodeOf, wayOffOf } from '#proto/types/volumes/host-folders.ts';
import type { Pin } from '#scheduler/place.ts';
import type { StoreView } from '../../store/view.ts';
import { writtenFileWarnings } from '../inherited-pins.ts';
import { isGone, nodeNameOf } from '../slots.ts';

/* Shoal cannot move a folder of the host, so its tasks stay on a drained node, and wait for one that is down. */

export const FREEING_LABEL = `${PLACE_SETTINGS.followsHostFolders.label}=false`;

/** Returns the node for a pending task that host folders tie, or why it must wait; undefined for other tasks. */
export function hostFolderPinOf(
  view: StoreView,
  { serviceId, specVersion }: Pick<Task, 'serviceId' | 'specVersion'>,
): Pin | string | undefined {
  const service = view.services.get(serviceId);
  const nodeId = service && tiedNodeOf(service.spec);
  if (service === undefined || nodeId === undefined) return undefined;
  // During an update that leaves the node, a task of the former spec follows its own constraint.
  const revision = view.revision(serviceId, specVersion);
  const own = revision && tiedNodeOf({ task: revision.task, labels: revision.serviceLabels ?? {} });
  if (own !== undefined && own !== nodeId) return undefined;
  const name = nodeNameOf(view.nodes, nodeId);
  const reason = `${hostFoldersText(service.spec)} is on ${name}`;
  if (isGone(view.nodes.get(nodeId)))
    return `${reason}, which is down. Possible changes: start ${name}; or deploy with a constraint for another node, where the task gets that node's directory`;
  const hasRunThere = view.tasks.lazyByService(serviceId).some((task) => task.nodeId === nodeId);
  return {
    nodeId,
    required: { reason, remedy: wayOffOf(service.spec) },
    ignoresAvailability: hasRunThere && !isJob(service.spec.mode),
  };
}

/** Returns a line for each service that host folders or changed bound files keep on a node which a change drains. */
export function drainWarnings(before: StoreView, after: StoreView): string[] {
  const drained = [...after.nodes.all()].filter(
    ({ id, spec }) => spec.availability === 'drain' && before.nodes.get(id)?.spec.availability !== 'drain',
  );
  return drained.flatMap(({ id }) => [
    ...[...after.services.all()]
      .filter(({ spec, pendingDelete }) => !pendingDelete && tiedNodeOf(spec) === id)
      .map(({ spec }) => cannotLeaveText(spec, nodeNameOf(after.nodes, id))),
    ...writtenFileWarnings(after, id),
  ]);
}
