import type { NodeId } from '#proto/types/ids.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { nodeFoldersOf } from '#proto/types/volumes/host-folders.ts';
import { homeOf } from '../../../orchestrator/volumes/adoption.ts';
import { isOnNode } from '../../../orchestrator/volumes/bindings.ts';
import type { StoreView } from '../../../store/view.ts';

/** Returns the nodes of the tasks of a stored service; if none runs, the node on which one has last written to a host folder. */
export function nodesOfTasks(view: StoreView, spec: ServiceSpec): NodeId[] {
  const service = view.services.byName(spec.name);
  const tasks = service === undefined ? [] : view.tasks.lazyByService(service.id);
  const active = new Set(tasks.filter(isOnNode).flatMap(({ nodeId }) => nodeId ?? []));
  if (active.size > 0 || !nodeFoldersOf(spec).some(({ writes }) => writes)) return [...active];
  const home = homeOf(view, tasks);
  return home === undefined ? [] : [home];
}
