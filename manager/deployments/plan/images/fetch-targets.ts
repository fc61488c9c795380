import { projectOffManagers } from '#proto/types/access/confinement.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Node, Revision, Service } from '#proto/types/objects.ts';
import type { RegistryAuth, ServiceMode, ServiceSpec } from '#proto/types/specs.ts';
import { authForMounted } from '#proto/types/volumes/mounted-images.ts';
import { isNamedFolder } from '#proto/types/volumes/rules.ts';
import { placedTasks } from '#scheduler/cluster-facts.ts';
import { type Demand, demandOf } from '#scheduler/demand.ts';
import { fits } from '#scheduler/filters.ts';
import { NodeLoad } from '#scheduler/node-load.ts';
import { type CountedNodes, NodeLoads } from '#scheduler/node-loads.ts';
import { Spreader } from '#scheduler/spread.ts';
import { isUnchanged } from '../../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../../store/view.ts';
import { takesImageCalls } from './reachable.ts';
import { imagesOf } from './uses.ts';

export interface FetchTarget {
  /** Name of the first service that needs the image on this node. */
  readonly service: string;
  readonly image: string;
  readonly auth: RegistryAuth | undefined;
  readonly node: Node;
}

/**
 * Returns the images of the services that a deployment changes, with the nodes that are likely to run them: the nodes of
 * their tasks, and those that the scheduler would choose now. A task that goes to another node fetches its image from these.
 */
export function fetchTargets(view: StoreView, { spec }: Deployment, usage: CountedNodes): FetchTarget[] {
  const loads = new NodeLoads(view.nodes.all(), usage);
  const spreader = new Spreader(loads);
  const { isConfined = false } = spec;
  const targets = new Map<string, FetchTarget>();
  for (const wanted of spec.services) {
    const service = view.services.byName(wanted.name);
    if (service !== undefined && isUnchanged(service, wanted)) continue;
    const { container } = wanted.task;
    const nodes = likelyNodes(view, service, wanted, { loads, spreader, isConfined }).filter(takesImageCalls);
    for (const image of imagesOf(wanted.task)) {
      const auth = authForMounted(image, container);
      for (const node of nodes) {
        const key = `${node.id} ${image}`;
        if (!targets.has(key)) targets.set(key, { service: wanted.name, image, auth, node });
      }
    }
  }
  return [...targets.values()];
}

/** Shared by the services of a deployment, so that each sees the tasks of those before it. */
interface Placing {
  readonly loads: NodeLoads;
  readonly spreader: Spreader;
  readonly isConfined: boolean;
}

function likelyNodes(
  view: StoreView,
  service: Service | undefined,
  wanted: ServiceSpec,
  placing: Placing,
): Node[] {
  const revision = revisionOf(service, wanted);
  const isConfined = placing.isConfined || service?.isConfined === true;
  const offManagersIn = projectOffManagers(view, { id: revision.serviceId, spec: wanted, isConfined });
  const demand = { ...demandOf(revision), offManagersIn };
  const fitsIfEmpty = (node: Node): boolean => fits(new NodeLoad(node, undefined), demand);
  const count = tasksAtOnce(wanted.mode);
  if (count === undefined) return [...view.nodes.all()].filter(fitsIfEmpty);
  if (count === 0) return [];
  const withData = nodesOf(view, nodeIdsOfVolumes(view, wanted));
  const present = service === undefined ? [] : placedTasks(view, service.id).map(({ nodeId }) => nodeId);
  const chosen = withData.length > 0 ? withData : choose(demand, count, present, placing);
  return [...nodesOf(view, present).filter(fitsIfEmpty), ...chosen];
}

/** Places `count` tasks as if they replaced the tasks on the nodes `present`. */
function choose(
  demand: Demand,
  count: number,
  present: readonly (NodeId | undefined)[],
  { loads, spreader }: Placing,
): Node[] {
  loads.beginService([]);
  for (const load of present.map((id) => loads.get(id))) if (load !== undefined) load.tasks--;
  const chosen: Node[] = [];
  for (const load of spreader.bestNodes({ ...demand, avoidsConditions: true }, undefined)) {
    loads.assign(load, demand);
    if (chosen.push(load.node) === count) break;
  }
  return chosen;
}

/** Returns the number of tasks that run at the same time; undefined for one on every node. */
function tasksAtOnce(mode: ServiceMode): number | undefined {
  if (mode.kind === 'replicated') return mode.replicas;
  if (mode.kind !== 'replicated-job') return undefined;
  return Math.min(mode.maxConcurrent || mode.totalCompletions, mode.totalCompletions);
}

/** Returns the nodes with the data of a spec's followed volumes. Its tasks can run nowhere else. */
function nodeIdsOfVolumes({ volumes }: StoreView, { task }: ServiceSpec): (NodeId | undefined)[] {
  const named = (task.container.mounts ?? []).filter(isNamedFolder);
  return named.map(({ source }) => volumes.get(source)?.data?.nodeId);
}

function nodesOf({ nodes }: StoreView, ids: readonly (NodeId | undefined)[]): Node[] {
  return [...new Set(ids)].flatMap((id) => (id === undefined ? [] : (nodes.get(id) ?? [])));
}

/** Returns the revision that a spec would have once it is written, as far as placement reads it. */
function revisionOf(service: Service | undefined, { name, labels, task, endpoint }: ServiceSpec): Revision {
  return {
    ...{ version: 0, createdAtMs: 0, updatedAtMs: 0, specVersion: 0, serviceName: name, task },
    serviceId: service?.id ?? (name as ServiceId),
    ...(labels && { serviceLabels: labels }),
    ...(endpoint?.ports && { ports: endpoint.ports }),
  };
}
