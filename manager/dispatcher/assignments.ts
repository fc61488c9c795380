import {
  type AssignedTask,
  type AssignmentDiff,
  concernsNetwork,
  type EndpointId,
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
import type { Revision, Task } from '#proto/types/objects.ts';
import { isTerminal } from '#proto/types/states.ts';
import type { StoreView } from '../store/view.ts';
import type { DataPlaneRows, SharedTable } from './data-plane.ts';
import {
  assignedSecretOrConfig,
  assignedTask,
  attachmentsOfNode,
  drainOf,
  isAssigned,
  networkInfo,
  networksOfNode,
  nodeSelfOf,
  revisionForNodes,
  secretAndConfigIdsOf,
} from './rows.ts';
import type { RowKind } from './touched.ts';

/*
 * Computes the assignments of a node, and their changes since the last message. Pure.
 *
 * A node receives its own tasks with their revisions, and the secrets and configs that these use; the networks of its
 * containers, with every service and endpoint on them; every service with published ports, with its endpoints; and every other node.
 */

/** What the store no longer tells about a node's last assignments: enough to compute the changes since. */
export interface SentState {
  readonly version: number;
  readonly networks: ReadonlySet<NetworkId>;
  readonly revisions: ReadonlyMap<string, RevisionKey>;
  readonly secretsAndConfigs: ReadonlySet<SecretOrConfigId>;
}

/** Collects the rows that may have changed for one node since the last message to it. */
export class DirtyRows {
  self = false;
  readonly tasks = new Set<TaskId>();
  readonly peers = new Set<NodeId>();
  readonly networks = new Set<NetworkId>();
  readonly services = new Set<ServiceId>();
  readonly endpoints = new Set<EndpointId>();
  /** Store version of the oldest change; undefined if there is none. */
  since: number | undefined;

  add(topic: RowKind, id: string, version: number): void {
    this.since ??= version;
    if (topic === 'self') this.self = true;
    else this[topic].add(id as never);
  }
}

/** The store, and the rows of the data plane at the same version. */
export interface AssignmentSource {
  readonly view: StoreView;
  readonly dataPlane: DataPlaneRows;
}

/** Returns the complete assignments of a node. */
export function completeAssignments(
  source: AssignmentSource,
  nodeId: NodeId,
): { diff: AssignmentDiff; sent: SentState } {
  const { view, dataPlane } = source;
  const nothing: SentState = {
    version: 0,
    networks: new Set(),
    revisions: new Map(),
    secretsAndConfigs: new Set(),
  };
  const all = new DirtyRows();
  all.self = true;
  for (const { id } of view.tasks.byNode(nodeId)) all.tasks.add(id);
  for (const { id } of attachmentsOfNode(view, nodeId)) all.endpoints.add(id);
  for (const topic of ['peers', 'services', 'endpoints'] as const)
    for (const id of dataPlane[topic].idsOn('all')) all.add(topic, id, 1);
  const { diff, sent } = changedAssignments(source, nodeId, nothing, all);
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
  { view, dataPlane }: AssignmentSource,
  nodeId: NodeId,
  sent: SentState,
  dirty: DirtyRows,
): { diff: AssignmentDiff; sent: SentState } {
  const tasks = ownTasks(view, nodeId, dirty);
  const { networks, revisions, secretsAndConfigs } = neededAfter(view, nodeId, sent, tasks, dirty);
  const self = dirty.self ? view.nodes.get(nodeId) : undefined;
  const diff: AssignmentDiff = {
    complete: false,
    appliesTo: sent.version,
    version: view.version,
    ...tasks,
    ...revisionDiff(view, sent.revisions, revisions),
    ...secretAndConfigRows(view, sent.secretsAndConfigs, secretsAndConfigs),
    ...networkRows(view, sent.networks, networks, dirty.networks),
    ...(self && { self: nodeSelfOf(self, view.cluster) }),
    ...dataPlaneDiff(dataPlane, nodeId, sent.networks, networks, dirty),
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
  { endpoints }: DirtyRows,
): Needs {
  const mayNeedLess =
    removeTasks.length > 0 ||
    putTasks.some(({ state }) => isTerminal(state)) ||
    endpoints.values().some(isAttachmentId);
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
  dirty: DirtyRows,
): Pick<AssignmentDiff, 'putTasks' | 'removeTasks'> {
  const isOwnTask = (task: Task | undefined): task is Task => task?.nodeId === nodeId && isAssigned(task);
  const [put, remove] = putOrRemoved(dirty.tasks, (id) => {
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
  const [put, remove] = putOrRemoved(differing(was, is), (id) =>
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
  const [put, remove] = putOrRemoved(new Set([...differing(previousNetworks, is), ...dirty]), (id) => {
    const network = is.has(id) ? view.networks.get(id) : undefined;
    return network && networkInfo(network);
  });
  return { putNetworks: put, removeNetworks: remove };
}

/** Returns the changed rows, and those that the node needs, or no longer needs, because it joined or left networks. */
function dataPlaneDiff(
  { peers, services, endpoints }: DataPlaneRows,
  nodeId: NodeId,
  previousNetworks: ReadonlySet<NetworkId>,
  networks: ReadonlySet<NetworkId>,
  dirty: DirtyRows,
): Pick<AssignmentDiff, `${'put' | 'remove'}${'Peers' | 'Services' | 'Endpoints'}`> {
  const moved = [...differing(previousNetworks, networks)];
  const rowsOf = <Id, Row>(table: SharedTable<Id, Row>, changed: ReadonlySet<Id>): [Row[], Id[]] => {
    const ids =
      moved.length === 0 ? changed : new Set([...changed, ...moved.flatMap((id) => [...table.idsOn(id)])]);
    return putOrRemoved(ids, (id) => table.get(id, networks));
  };
  const others = dirty.peers.values().filter((id) => id !== nodeId);
  const [putPeers, removePeers] = putOrRemoved(others, (id) => peers.get(id, networks));
  const [putServices, removeServices] = rowsOf(services, dirty.services);
  const [putEndpoints, removeEndpoints] = rowsOf(endpoints, dirty.endpoints);
  return { putPeers, removePeers, putServices, removeServices, putEndpoints, removeEndpoints };
}

function differing<T>(a: ReadonlySet<T>, b: ReadonlySet<T>): ReadonlySet<T> {
  return a === b ? new Set() : a.symmetricDifference(b);
}

/** Splits the ids into the rows that exist (`put`) and the ids without a row (`remove`). */
function putOrRemoved<Id, Row>(
  ids: Iterable<Id>,
  rowOf: (id: Id) => Row | undefined,
): [put: Row[], remove: Id[]] {
  const put: Row[] = [];
  const remove: Id[] = [];
  for (const id of ids) {
    const row = rowOf(id);
    if (row === undefined) remove.push(id);
    else put.push(row);
  }
  return [put, remove];
}
