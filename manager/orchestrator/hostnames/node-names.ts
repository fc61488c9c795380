import { dataMountsOf } from '#proto/types/dangers.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';

/*
 * A service with data keeps the value of `.Node.Hostname` that it first had on a node. After a renaming of the node, it would
 * otherwise get a new volume, or look for its data under another name.
 */

/** Whether the data of a service may be stored under the name of its node. */
export function keepsNodeNames(spec: ServiceSpec): boolean {
  const { hostname = '', env = [] } = spec.task.container;
  const data = dataMountsOf(spec);
  const texts = [hostname, ...env, ...data.map(({ source = '' }) => source)];
  return data.length > 0 && texts.some((text) => text.includes('.Node.Hostname'));
}

/** Returns the changes that store the names of the nodes on which a service has tasks. */
export function nodeNameChanges(view: StoreView, { id: serviceId, spec }: Service): Change[] {
  const nodeIds = new Set(view.tasks.lazyByService(serviceId).flatMap(({ nodeId }) => nodeId ?? []));
  return [...nodeIds].flatMap((nodeId): Change[] => {
    const [id, name] = [idOf(spec, nodeId), view.nodes.get(nodeId)?.description?.hostname];
    return name && view.hostnames.get(id) === undefined
      ? [{ kind: 'putHostname', hostname: { id, name } }]
      : [];
  });
}

/** Returns the stored value of `.Node.Hostname` for a task; undefined if the node's present name counts. */
export function keptNodeNameOf(view: StoreView, { serviceId, nodeId }: Task): string | undefined {
  const spec = view.hostnames.size === 0 ? undefined : view.services.get(serviceId)?.spec;
  return spec && nodeId && keepsNodeNames(spec) ? view.hostnames.get(idOf(spec, nodeId))?.name : undefined;
}

function idOf({ name }: ServiceSpec, nodeId: string): string {
  return `${name}.@${nodeId}`;
}
