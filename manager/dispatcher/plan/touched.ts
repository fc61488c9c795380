import type { NetworkId, NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Cluster, ContainerAttachment, Network, Node, Service, Task } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import { carriesTraffic } from '#proto/types/wireguard.ts';
import { keepsHostnames } from '../../orchestrator/hostnames/slots.ts';
import { hasRoutes } from '../../store/row-tables.ts';
import {
  type EventBatch,
  notifies,
  type RowEvent,
  type StoreEvent,
  type StoreView,
} from '../../store/view.ts';
import { changesPreStop } from './hooks.ts';
import { ingressChanges } from './ingress/changed.ts';
import { isLeaving } from './ingress/nodes.ts';
import { mayChangeRoutePorts, tasksLabelledBy } from './ingress/task-routes.ts';
import { changesLifecycle } from './lifecycle.ts';
import { pacingFor } from './pacing.ts';
import { reachChanges } from './reach-changes.ts';
import {
  attachedEndpoint,
  balancedAs,
  hasComposeNames,
  hasSlotNames,
  hasTrafficCheck,
  isAssigned,
  isEndpoint,
  isPublished,
  isServing,
  isShut,
  isUp,
  networkInfo,
  networkPeerOf,
  networksOfService,
  nodeSelfOf,
  serviceInfo,
  shortContainerId,
} from './rows.ts';
import { renamedServices } from './service-names.ts';
import { changedVolumes, followedVolumesOf } from './volumes/changed.ts';

/*
 * Finds the nodes and rows that a store change affects. Uses only the change itself, so that unaffected nodes cost nothing.
 * Pure.
 */

/** One node, every node, or every node on a network. */
export type NodeScope =
  | { readonly kind: 'node'; readonly id: NodeId }
  | { readonly kind: 'network'; readonly id: NetworkId }
  | { readonly kind: 'all' };

/** Kinds of rows sent to nodes. */
export type RowKind =
  'self' | 'tasks' | 'peers' | 'networks' | 'services' | 'endpoints' | 'volumes' | 'ingressFiles';

/** The row `id` of `topic` may have changed for the nodes in `scope`. */
export interface ChangedRow {
  readonly scope: NodeScope;
  readonly topic: RowKind;
  readonly id: string;
  /** The row is sent ahead of others, because a service is short of a task, or requests wait, until the node receives it. */
  readonly isUrgent?: boolean;
}

const ALL: NodeScope = { kind: 'all' };

/** Returns the rows that one applied log entry may change for nodes; `view` is the store after the entry. */
export function changedRows(batch: EventBatch, view: StoreView): ChangedRow[] {
  const rows: ChangedRow[] = [];
  for (const event of batch.events) for (const row of touches(event, view)) rows.push(row);
  for (const { nodeId, ...row } of changedVolumes(batch.events, view))
    rows.push({ ...row, scope: { kind: 'node', id: nodeId }, topic: 'volumes' });
  return rows.concat(
    ingressTouches(batch, view),
    reachTouches(batch, view),
    serviceRows(renamedServices(batch.events, view)),
  );
}

function reachTouches({ events }: EventBatch, view: StoreView): ChangedRow[] {
  const { services, tasks, hasNewSettings, peers } = reachChanges(events, view);
  return [
    ...serviceRows(services),
    ...services.flatMap((service) => followerRows(service, view)),
    ...tasks.flatMap((task) => [
      ...ownScopes(undefined, task).map((scope) => ({ scope, topic: 'tasks', id: task.id }) as const),
      ...endpointScopes([task], view).map((scope) => ({ scope, topic: 'endpoints', id: task.id }) as const),
    ]),
    ...(hasNewSettings ? [{ scope: ALL, topic: 'self', id: 'reach' } as const] : []),
    ...peers.map((id) => ({ scope: ALL, topic: 'peers', id }) as const),
  ];
}

/** Returns the rows by which the followers of a database's log have the zone and the name of its service. */
function followerRows({ id: serviceId }: Service, view: StoreView): ChangedRow[] {
  return followedVolumesOf(view, serviceId).flatMap(({ nodeId, id }): ChangedRow[] => [
    { scope: { kind: 'node', id: nodeId }, topic: 'volumes', id },
    ...view.attachments
      .byNode(nodeId)
      .filter((each) => each.serviceId === serviceId)
      .map(
        (each): ChangedRow => ({
          scope: { kind: 'network', id: each.networkId },
          topic: 'endpoints',
          id: each.id,
        }),
      ),
  ]);
}

function ingressTouches({ events }: EventBatch, view: StoreView): ChangedRow[] {
  const { hasNewSettings, files, targets } = ingressChanges(events, view);
  const isUrgent = areRoutesUrgent(view);
  const rowsOf = (topic: RowKind, ids: Iterable<string>): ChangedRow[] =>
    Array.from(ids, (id) => ({ scope: ALL, topic, id, isUrgent }));
  return [
    ...rowsOf('self', hasNewSettings ? ['ingress'] : []),
    ...rowsOf('peers', hasNewSettings ? Array.from(view.nodes.all(), ({ id }) => id) : []),
    ...rowsOf('ingressFiles', files),
    ...rowsOf('endpoints', targets),
  ];
}

function areRoutesUrgent({ nodes }: StoreView): boolean {
  return pacingFor(nodes.size).sendsRoutesAtOnce;
}

function touches(event: StoreEvent, view: StoreView): ChangedRow[] {
  if (!notifies('dispatcher', event)) return [];
  switch (event.table) {
    case 'task':
      return taskTouches(event, view);
    case 'service':
      return serviceTouches(event, view);
    case 'revision':
      return revisionTouches(event, view);
    case 'network':
      return networkTouches(event);
    case 'node':
      return nodeTouches(event, view);
    case 'cluster':
      return clusterTouches(event);
    case 'attachment':
      return attachmentTouches(event);
    case 'deployment':
    case 'project':
    case 'owner':
    case 'volume':
    case 'secret':
    case 'config':
    case 'certificate':
    case 'issuer':
      // `changedVolumes`, `ingressChanges` and `renamedServices` read the events of the whole entry.
      return [];
  }
}

function taskTouches({ id, row, previous }: RowEvent<'task', Task>, view: StoreView): ChangedRow[] {
  const touched: ChangedRow[] = [];
  if (!isSameForOwnNode(previous, row)) {
    const isUrgent = row !== undefined && isAwaited(row, previous, view);
    for (const scope of ownScopes(previous, row)) touched.push({ scope, topic: 'tasks', id, isUrgent });
  }
  for (const scope of otherScopes(previous, row, view))
    touched.push({
      scope,
      topic: 'endpoints',
      id,
      isUrgent: isRouteTarget(previous, row, view) && areRoutesUrgent(view),
    });
  return touched;
}

/** Whether HTTP routes lead to the task before or after its change. */
function isRouteTarget(previous: Task | undefined, row: Task | undefined, { services }: StoreView): boolean {
  const running = [previous, row].find((task) => task?.status.state === TaskState.Running);
  return running !== undefined && hasRoutes(services.get(running.serviceId));
}

/**
 * Whether the task replaces another task, or an update waits for it to start or stop. Only such tasks are urgent: scaling
 * may start or stop thousands of others at once.
 */
function isAwaited(task: Task, previous: Task | undefined, { services, tasks }: StoreView): boolean {
  if (task.desired === TaskState.Remove || isTerminal(task.status.state)) return false;
  if (isAskedToStop(task)) return task.released === true;
  if ((task.attempt ?? 0) > 0) return true;
  if (task.desired !== TaskState.Running) return false;
  if (previous !== undefined && isAssigned(previous)) return true;
  const mode = services.get(task.serviceId)?.spec.mode;
  return mode?.kind === 'replicated' && tasks.serviceTaskCount(task.serviceId) > mode.replicas;
}

/**
 * Compares the fields of `assignedTask` that can change. The state is not sent back to the agent that reported it,
 * except for the end of the task: from then on the node no longer needs the task's networks and revision.
 */
function isSameForOwnNode(previous: Task | undefined, row: Task | undefined): boolean {
  const was = previous && isAssigned(previous) ? previous : undefined;
  const is = row && isAssigned(row) ? row : undefined;
  if (was === undefined || is === undefined) return was === is;
  return (
    was.nodeId === is.nodeId &&
    was.desired === is.desired &&
    was.released === is.released &&
    was.leavingVersion === is.leavingVersion &&
    isTerminal(was.status.state) === isTerminal(is.status.state) &&
    sameValue(was.networks, is.networks)
  );
}

function ownScopes(previous: Task | undefined, row: Task | undefined): NodeScope[] {
  const nodes = previous?.nodeId === row?.nodeId ? [row?.nodeId] : [previous?.nodeId, row?.nodeId];
  return nodes.filter((id) => id !== undefined).map((id) => ({ kind: 'node', id }));
}

/**
 * Returns the nodes that need the task's changed endpoint. If the same log entry removed the service, the service's networks
 * are unknown, so this returns all nodes.
 */
function otherScopes(previous: Task | undefined, row: Task | undefined, view: StoreView): NodeScope[] {
  const { serviceId, networks } = (row ?? previous) as Task;
  const service = view.services.get(serviceId);
  if (previous !== undefined && service === undefined) return [ALL];
  if (networks.length === 0 && !isPublished(service)) return [];
  if (sameValue(endpointFields(previous, view), endpointFields(row, view))) return [];
  return endpointScopes([previous, row], view);
}

/** Returns the fields of an endpoint that come from the task itself. */
function endpointFields(task: Task | undefined, view: StoreView): object | undefined {
  if (task?.nodeId === undefined || !isEndpoint(task, view.services.get(task.serviceId))) return undefined;
  const { nodeId, networks, status, specVersion } = task;
  const balanced = balancedAs(task, view.nodes.get(nodeId), view.services.get(task.serviceId));
  const container = shortContainerId(task);
  const { meshAddr, imagePorts } = status;
  return {
    nodeId,
    networks,
    specVersion,
    ...balanced,
    isShut: isShut(view, task),
    hasSlotNames: hasSlotNames(view, task),
    container,
    meshAddr,
    imagePorts,
  };
}

function endpointScopes(tasks: readonly (Task | undefined)[], view: StoreView): NodeScope[] {
  const present = tasks.filter((task) => task !== undefined);
  if (present.some(({ serviceId }) => isPublished(view.services.get(serviceId)))) return [ALL];
  return networkScopes(present.flatMap(({ networks }) => networks.map(({ networkId }) => networkId)));
}

function networkScopes(ids: Iterable<NetworkId>): NodeScope[] {
  return [...new Set(ids)].map((id) => ({ kind: 'network', id }));
}

function serviceTouches(event: RowEvent<'service', Service>, view: StoreView): ChangedRow[] {
  return [...ownTaskTouches(event, view), ...balancingTouches(event, view)];
}

/** Resends the tasks whose rows follow the service's current labels: all for its routes, hooks and lifecycle, stopping ones for its drain time. */
function ownTaskTouches({ id, row, previous }: RowEvent<'service', Service>, view: StoreView): ChangedRow[] {
  const concernsAll =
    mayChangeRoutePorts(previous, row) || changesPreStop(previous, row) || changesLifecycle(previous, row);
  if (!concernsAll && sameValue(drainFactsOf(previous), drainFactsOf(row))) return [];
  const tasks = view.tasks.byService(id as ServiceId).filter((task) => concernsAll || isAskedToStop(task));
  return tasks.flatMap((task) =>
    ownScopes(undefined, task).map((scope) => ({ scope, topic: 'tasks', id: task.id }) as const),
  );
}

function revisionTouches({ row, previous }: RowEvent<'revision'>, view: StoreView): ChangedRow[] {
  if (row !== undefined || previous === undefined) return [];
  return tasksLabelledBy(view, previous).flatMap((task) => [
    ...ownScopes(undefined, task).map((scope) => ({ scope, topic: 'tasks', id: task.id }) as const),
    ...endpointScopes([task], view).map((scope) => ({ scope, topic: 'endpoints', id: task.id }) as const),
  ]);
}

function drainFactsOf(service: Service | undefined): object {
  const { drainMs, loopbackPorts } = settingsOf(service?.spec);
  return { drainMs, hasLoopbackPorts: loopbackPorts !== undefined };
}

function balancingTouches(
  { id, row, previous }: RowEvent<'service', Service>,
  view: StoreView,
): ChangedRow[] {
  if (sameValue(serviceFields(view, previous), serviceFields(view, row))) return [];
  const scopes = serviceScopes([previous, row]);
  const moved =
    !sameValue(reach(previous), reach(row)) ||
    keepsHostnames(previous) !== keepsHostnames(row) ||
    hasComposeNames(previous) !== hasComposeNames(row) ||
    hasTrafficCheck(previous) !== hasTrafficCheck(row);
  const tasks = moved ? view.tasks.byService(id as ServiceId) : [];
  return [
    ...scopes.map((scope) => ({ scope, topic: 'services', id }) as const),
    ...tasks.flatMap((task) =>
      [...scopes, ...endpointScopes([task], view)].map(
        (scope) => ({ scope, topic: 'endpoints', id: task.id }) as const,
      ),
    ),
  ];
}

function serviceFields(view: StoreView, service: Service | undefined): object | undefined {
  return (
    service && {
      ...serviceInfo(view, service),
      ...reach(service),
      hasCheck: hasTrafficCheck(service),
      keepsHostnames: keepsHostnames(service),
    }
  );
}

/** Returns the fields of a service that decide which nodes need it. */
function reach(service: Service | undefined): { published: boolean; networks: NetworkId[] } | undefined {
  return service && { published: isPublished(service), networks: [...networksOfService(service)].sort() };
}

function serviceRows(services: readonly Service[]): ChangedRow[] {
  return services.flatMap((service) =>
    serviceScopes([service]).map((scope) => ({ scope, topic: 'services', id: service.id }) as const),
  );
}

function serviceScopes(services: readonly (Service | undefined)[]): NodeScope[] {
  if (services.some(isPublished)) return [ALL];
  return networkScopes(services.flatMap((service) => (service ? [...networksOfService(service)] : [])));
}

/** Addresses the container's own node in addition to the network, because that node may not be on the network yet. */
function attachmentTouches({ id, row, previous }: RowEvent<'attachment', ContainerAttachment>): ChangedRow[] {
  if (sameValue(previous && attachedEndpoint(previous), row && attachedEndpoint(row))) return [];
  const present = [previous, row].filter((each) => each !== undefined);
  const nodes = present.map(({ nodeId }): NodeScope => ({ kind: 'node', id: nodeId }));
  const scopes = [...nodes, ...networkScopes(present.map(({ networkId }) => networkId))];
  return scopes.map((scope) => ({ scope, topic: 'endpoints', id }) as const);
}

function networkTouches({ id, row, previous }: RowEvent<'network', Network>): ChangedRow[] {
  if (sameValue(previous && networkInfo(previous), row && networkInfo(row))) return [];
  return [{ scope: { kind: 'network', id: id as NetworkId }, topic: 'networks', id }];
}

function nodeTouches({ id, row, previous }: RowEvent<'node', Node>, view: StoreView): ChangedRow[] {
  const [was, is] = [previous && networkPeerOf(previous), row && networkPeerOf(row)];
  const self =
    isLeaving(previous) === isLeaving(row) &&
    sameValue(previous && nodeSelfOf(previous, undefined), row && nodeSelfOf(row, undefined));
  const tasks = !sameValue(endpointFactsOf(previous), endpointFactsOf(row))
    ? view.tasks.byNode(id as NodeId)
    : [];
  return [
    ...(self ? [] : [{ scope: { kind: 'node', id: id as NodeId }, topic: 'self', id } as const]),
    ...(sameValue(was, is) ? [] : [{ scope: ALL, topic: 'peers', id } as const]),
    ...tasks.flatMap((task) =>
      endpointScopes([task], view).map((scope) => ({ scope, topic: 'endpoints', id: task.id }) as const),
    ),
  ];
}

/**
 * Returns the node's fields that affect the endpoints of its tasks. Hostname templates can use its hostname and platform.
 */
function endpointFactsOf(node: Node | undefined): object {
  return {
    isUp: isUp(node),
    isServing: isServing(node),
    isInTunnel: carriesTraffic(node?.description?.wireguard),
    hostname: node?.description?.hostname,
    platform: node?.description?.platform,
  };
}

function clusterTouches({ id, row, previous }: RowEvent<'cluster', Cluster>): ChangedRow[] {
  const meshFields = (cluster: Cluster | undefined): object | undefined =>
    cluster && { pool: cluster.meshPool, port: cluster.dataPathPort, wireguard: cluster.wireguard };
  return sameValue(meshFields(previous), meshFields(row)) ? [] : [{ scope: ALL, topic: 'self', id }];
}
