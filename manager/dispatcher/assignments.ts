import {
  type AssignedTask,
  type AssignmentDiff,
  concernsNetwork,
  type EndpointId,
  type EndpointInfo,
  type RevisionKey,
  revisionKey,
} from '#proto/types/assignments.ts';
import {
  isAttachmentId,
  type NetworkId,
  type NodeId,
  type SecretOrConfigId,
  type ServiceId,
  type TaskId,
} from '#proto/types/ids.ts';
import type { Revision, Service, Task } from '#proto/types/objects.ts';
import { isTerminal } from '#proto/types/states.ts';
import type { StoreView } from '../store/view.ts';
import {
  assignedSecretOrConfig,
  assignedTask,
  attachedEndpoint,
  attachmentsOfNode,
  drainOf,
  endpointInfo,
  isAssigned,
  isIngress,
  networkInfo,
  networkPeerOf,
  networksOfNode,
  networksOfService,
  nodeSelfOf,
  revisionForNodes,
  secretAndConfigIdsOf,
  serviceInfo,
} from './rows.ts';

/*
 * Computes the assignments of a node, and their changes since the last message. Pure.
 *
 * A node receives its own tasks with their revisions, and the secrets and configs that these use; the networks of its
 * containers, with every service and endpoint on them; every service with published ports, with its endpoints; and every other node.
 */

/** The part of a node's last assignments that the store no longer contains: enough to compute the changes since. */
export interface SentState {
  readonly version: number;
  readonly networks: ReadonlySet<NetworkId>;
  readonly revisions: ReadonlyMap<string, RevisionKey>;
  readonly secretsAndConfigs: ReadonlySet<SecretOrConfigId>;
}

/** Ids of the rows that may have changed since they were sent to the node. */
export interface DirtyRowIds {
  readonly self: boolean;
  readonly tasks: ReadonlySet<TaskId>;
  readonly peers: ReadonlySet<NodeId>;
  readonly networks: ReadonlySet<NetworkId>;
  readonly services: ReadonlySet<ServiceId>;
  readonly endpoints: ReadonlySet<EndpointId>;
}

/** Returns the complete assignments of a node. */
export function completeAssignments(
  view: StoreView,
  nodeId: NodeId,
): { diff: AssignmentDiff; sent: SentState } {
  const nothing: SentState = {
    version: 0,
    networks: new Set(),
    revisions: new Map(),
    secretsAndConfigs: new Set(),
  };
  const ingress = [...view.services.all()].filter(isIngress).map(({ id }) => id);
  const { diff, sent } = changedAssignments(view, nodeId, nothing, {
    self: true,
    tasks: new Set(view.tasks.byNode(nodeId).map(({ id }) => id)),
    peers: new Set([...view.nodes.peers.all()].map(({ id }) => id)),
    networks: new Set(),
    services: new Set(ingress),
    endpoints: new Set<EndpointId>([
      ...ingress.flatMap((id) => view.tasks.byService(id).map((task) => task.id)),
      ...attachmentsOfNode(view, nodeId).map(({ id }) => id),
    ]),
  });
  return { diff: { ...diff, complete: true, ...NO_REMOVALS }, sent };
}

const NO_REMOVALS = {
  removeTasks: [],
  removeRevisions: [],
  removeFiles: [],
  removePeers: [],
  removeNetworks: [],
  removeServices: [],
  removeEndpoints: [],
};

/** Returns the changes for a node that was sent `sent`, if only the rows in `dirty` have changed since. May be empty. */
export function changedAssignments(
  view: StoreView,
  nodeId: NodeId,
  sent: SentState,
  dirty: DirtyRowIds,
): { diff: AssignmentDiff; sent: SentState } {
  const tasks = ownTasks(view, nodeId, dirty);
  const { networks, revisions, secretsAndConfigs } = neededAfter(view, nodeId, sent, tasks, dirty);
  const moved = movedWith(view, sent.networks, networks);
  const network = networkDiff(view, nodeId, networks, {
    ...dirty,
    services: dirty.services.union(moved.services),
    endpoints: dirty.endpoints.union(moved.endpoints),
  });
  const diff: AssignmentDiff = {
    complete: false,
    appliesTo: sent.version,
    version: view.version,
    ...tasks,
    ...revisionDiff(view, sent.revisions, revisions),
    ...secretAndConfigRows(view, sent.secretsAndConfigs, secretsAndConfigs),
    ...networkRows(view, sent.networks, networks, dirty.networks),
    ...network,
  };
  return { diff, sent: { version: view.version, networks, revisions, secretsAndConfigs } };
}

type Needs = Omit<SentState, 'version'>;

/** Returns the networks, revisions, secrets and configs that a node needs. Reads all its tasks only if it may need less than before. */
function neededAfter(
  view: StoreView,
  nodeId: NodeId,
  sent: Needs,
  { putTasks, removeTasks }: Pick<AssignmentDiff, 'putTasks' | 'removeTasks'>,
  { endpoints }: DirtyRowIds,
): Needs {
  const mayNeedLess =
    removeTasks.length > 0 ||
    putTasks.some(({ state }) => isTerminal(state)) ||
    [...endpoints].some(isAttachmentId);
  if (mayNeedLess) return neededByNode(view, nodeId);
  if (putTasks.length === 0) return sent;
  const added = neededBy(view, nodeId, putTasks);
  const revisions = new Map(sent.revisions);
  for (const [name, key] of added.revisions) revisions.set(name, key);
  return {
    networks: sent.networks.union(added.networks),
    revisions,
    secretsAndConfigs: sent.secretsAndConfigs.union(added.secretsAndConfigs),
  };
}

/** Returns the networks, revisions, secrets and configs that all containers of a node need. */
export function neededByNode(view: StoreView, nodeId: NodeId): Needs {
  return neededBy(view, nodeId, view.tasks.byNode(nodeId).filter(isAssigned).map(assignedTask));
}

/** Returns what these tasks, and the node's containers outside services, need. */
function neededBy(view: StoreView, nodeId: NodeId, tasks: readonly AssignedTask[]): Needs {
  const active = tasks.filter(({ state }) => !isTerminal(state));
  const revisions = revisionsOf(tasks);
  return {
    networks: networksOfNode(view, nodeId, active),
    revisions,
    secretsAndConfigs: secretAndConfigIdsOf(
      view,
      (active.length < tasks.length ? revisionsOf(active) : revisions).values(),
    ),
  };
}

export function isEmpty(diff: AssignmentDiff): boolean {
  return (
    !diff.complete &&
    diff.putTasks.length +
      diff.removeTasks.length +
      diff.putRevisions.length +
      diff.removeRevisions.length +
      diff.putFiles.length +
      diff.removeFiles.length ===
      0 &&
    !concernsNetwork(diff)
  );
}

function ownTasks(
  view: StoreView,
  nodeId: NodeId,
  dirty: DirtyRowIds,
): Pick<AssignmentDiff, 'putTasks' | 'removeTasks'> {
  const isOwnTask = (task: Task | undefined): task is Task => task?.nodeId === nodeId && isAssigned(task);
  const [put, remove] = parted(dirty.tasks, (id) => {
    const task = view.tasks.get(id);
    return isOwnTask(task) ? { ...assignedTask(task), ...drainOf(view, task) } : undefined;
  });
  return { putTasks: put, removeTasks: remove };
}

function revisionsOf(tasks: readonly AssignedTask[]): ReadonlyMap<string, RevisionKey> {
  return new Map(
    tasks.map(({ serviceId, specVersion }) => [
      revisionKey(serviceId, specVersion),
      { serviceId, specVersion },
    ]),
  );
}

function revisionDiff(
  view: StoreView,
  previousRevisions: ReadonlyMap<string, RevisionKey>,
  is: ReadonlyMap<string, RevisionKey>,
): Pick<AssignmentDiff, 'putRevisions' | 'removeRevisions'> {
  if (previousRevisions === is) return { putRevisions: [], removeRevisions: [] };
  const added = [...is].filter(([key]) => !previousRevisions.has(key)).map(([, key]) => key);
  return {
    putRevisions: added
      .map(({ serviceId, specVersion }) => view.revision(serviceId, specVersion))
      .filter((revision): revision is Revision => revision !== undefined)
      .map((revision) => revisionForNodes(revision, view.cluster?.spec)),
    removeRevisions: [...previousRevisions].filter(([key]) => !is.has(key)).map(([, key]) => key),
  };
}

/** The data of a secret or config never changes, so a node gets it once. */
function secretAndConfigRows(
  view: StoreView,
  was: ReadonlySet<SecretOrConfigId>,
  is: ReadonlySet<SecretOrConfigId>,
): Pick<AssignmentDiff, 'putFiles' | 'removeFiles'> {
  const [put, remove] = parted(differing(was, is), (id) =>
    is.has(id) ? assignedSecretOrConfig(view, id) : undefined,
  );
  return { putFiles: put, removeFiles: remove };
}

function networkRows(
  view: StoreView,
  previousNetworks: ReadonlySet<NetworkId>,
  is: ReadonlySet<NetworkId>,
  dirty: ReadonlySet<NetworkId>,
): Pick<AssignmentDiff, 'putNetworks' | 'removeNetworks'> {
  const [put, remove] = parted(new Set([...differing(previousNetworks, is), ...dirty]), (id) => {
    const network = is.has(id) ? view.networks.get(id) : undefined;
    return network && networkInfo(network);
  });
  return { putNetworks: put, removeNetworks: remove };
}

type NetworkRows = Omit<
  AssignmentDiff,
  'complete' | 'appliesTo' | 'version' | `${'put' | 'remove'}${'Tasks' | 'Revisions' | 'Files' | 'Networks'}`
>;

function networkDiff(
  view: StoreView,
  nodeId: NodeId,
  networks: ReadonlySet<NetworkId>,
  dirty: DirtyRowIds,
): NetworkRows {
  const self = dirty.self ? view.nodes.get(nodeId) : undefined;
  const [putPeers, removePeers] = parted(dirty.peers, (id) => {
    const node = id === nodeId ? undefined : view.nodes.get(id);
    return node && networkPeerOf(node);
  });
  const [putServices, removeServices] = parted(dirty.services, (id) => {
    const service = view.services.get(id);
    return service && concerns(service, networks) ? serviceInfo(service) : undefined;
  });
  const [putEndpoints, removeEndpoints] = parted(dirty.endpoints, (id) => endpointOn(view, id, networks));
  return {
    ...(self && { self: nodeSelfOf(self, view.cluster) }),
    putPeers,
    removePeers: removePeers.filter((id) => id !== nodeId),
    putServices,
    removeServices,
    putEndpoints,
    removeEndpoints,
  };
}

/** Returns the endpoint if a node on these networks needs it. */
function endpointOn(
  view: StoreView,
  id: EndpointId,
  networks: ReadonlySet<NetworkId>,
): EndpointInfo | undefined {
  if (isAttachmentId(id)) {
    const attachment = view.attachments.get(id);
    return attachment && networks.has(attachment.networkId) ? attachedEndpoint(attachment) : undefined;
  }
  const task = view.tasks.get(id);
  return task && reaches(view, task, networks) ? endpointInfo(view, task) : undefined;
}

/** Whether a node on these networks needs the service. */
function concerns(service: Service, networks: ReadonlySet<NetworkId>): boolean {
  return isIngress(service) || !networksOfService(service).isDisjointFrom(networks);
}

/** Whether a node on these networks needs the task's endpoint. */
function reaches(view: StoreView, task: Task, networks: ReadonlySet<NetworkId>): boolean {
  const service = view.services.get(task.serviceId);
  if (service === undefined || !concerns(service, networks)) return false;
  return isIngress(service) || task.networks.some(({ networkId }) => networks.has(networkId));
}

/** Returns the services and endpoints that a node needs, or no longer needs, because it joined or left networks. */
function movedWith(
  view: StoreView,
  previousNetworks: ReadonlySet<NetworkId>,
  is: ReadonlySet<NetworkId>,
): Pick<DirtyRowIds, 'services' | 'endpoints'> {
  const moved = { services: new Set<ServiceId>(), endpoints: new Set<EndpointId>() };
  const differ = differing(previousNetworks, is);
  if (differ.size === 0) return moved;
  const either = previousNetworks.union(is);
  for (const service of view.services.all()) {
    const on = networksOfService(service);
    if (on.isDisjointFrom(either)) continue;
    const all = !on.isDisjointFrom(differ);
    if (all) moved.services.add(service.id);
    // A task may still be on a network that its service has left.
    for (const { id, networks } of view.tasks.byService(service.id)) {
      if (all || networks.some(({ networkId }) => differ.has(networkId))) moved.endpoints.add(id);
    }
  }
  for (const { id, networkId } of view.attachments.all()) if (differ.has(networkId)) moved.endpoints.add(id);
  return moved;
}

function differing<T>(a: ReadonlySet<T>, b: ReadonlySet<T>): ReadonlySet<T> {
  return a === b ? new Set() : a.symmetricDifference(b);
}

/** Splits the ids into the rows that exist (`put`) and the ids without a row (`remove`), both in ascending order of id. */
function parted<Id extends string, Row>(
  ids: ReadonlySet<Id>,
  rowOf: (id: Id) => Row | undefined,
): [put: Row[], remove: Id[]] {
  const put: Row[] = [];
  const remove: Id[] = [];
  for (const id of [...ids].sort()) {
    const row = rowOf(id);
    if (row === undefined) remove.push(id);
    else put.push(row);
  }
  return [put, remove];
}
