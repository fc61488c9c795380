import { assert } from '#proto/base/assert.ts';
import type {
  AssignedTask,
  AssignmentDiff,
  EndpointId,
  NodeSelf,
  RevisionKey,
} from '#proto/types/assignments.ts';
import {
  isAttachmentId,
  type NetworkId,
  type NodeId,
  type ServiceId,
  type TaskId,
} from '#proto/types/ids.ts';
import { isTerminal } from '#proto/types/states.ts';
import type { StoreView } from '../../store/view.ts';
import type { DataPlaneRows, SharedTable } from './data-plane.ts';
import { directoriesOfTask } from './directories.ts';
import { preStopOf } from './hooks.ts';
import { ingressSettingsOf } from './ingress/nodes.ts';
import { routePortsOf } from './ingress/task-routes.ts';
import { lifecycleOf, predecessorOf } from './lifecycle.ts';
import { NO_NEEDS, type NodeNeeds, needsOfNode, needsWith } from './node-needs.ts';
import { inheritedFilesOf } from './predecessor.ts';
import { qosClassOf } from './qos.ts';
import { clusterReachOf, reachOf } from './reach.ts';
import {
  assignedHostnameOf,
  assignedSecretOrConfig,
  assignedTask,
  attachmentsOfNode,
  drainOf,
  isAssigned,
  networkInfo,
  nodeSelfOf,
  ownerOf,
  revisionForNodes,
} from './rows.ts';
import type { RowKind } from './touched.ts';
import { assignedVolume, volumesOfNode } from './volumes/assigned.ts';

/*
 * Computes the assignments of a node, and their changes since the last message. Pure.
 *
 * A node receives its own tasks with their revisions, and the secrets and configs that these use; the networks of its
 * containers, with every service and endpoint on them; every service with published ports or HTTP routes, with its endpoints; and every
 * other node. An ingress node also receives all ingress files. For its volumes see volumes/assigned.ts.
 */

/** What a node was last sent, limited to the facts that the next diff needs and the store cannot provide. */
export interface SentState extends NodeNeeds {
  readonly version: number;
  readonly isIngressNode: boolean;
}

/** Collects the rows that may have changed for one node since the last message to it. */
export class DirtyRows {
  self = false;
  readonly tasks = new Set<TaskId>();
  readonly peers = new Set<NodeId>();
  readonly networks = new Set<NetworkId>();
  readonly services = new Set<ServiceId>();
  readonly endpoints = new Set<EndpointId>();
  readonly volumes = new Set<string>();
  readonly ingressFiles = new Set<string>();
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

/** A message for a node, and the node's state after it. */
export interface NextAssignments {
  readonly diff: AssignmentDiff;
  readonly sent: SentState;
}

/** Returns the complete assignments of a node. */
export function completeAssignments(source: AssignmentSource, nodeId: NodeId): NextAssignments {
  const { view, dataPlane } = source;
  const all = new DirtyRows();
  all.self = true;
  const tasks = view.tasks.byNode(nodeId);
  for (const task of tasks) if (isAssigned(task)) all.tasks.add(task.id);
  for (const name of volumesOfNode(view, nodeId, tasks)) all.volumes.add(name);
  for (const { id } of attachmentsOfNode(view, nodeId)) all.endpoints.add(id);
  for (const topic of ['peers', 'services', 'endpoints'] as const)
    for (const id of dataPlane[topic].idsOn('all')) all.add(topic, id, 1);
  const { diff, sent } = changedAssignments(
    source,
    nodeId,
    { ...NO_NEEDS, version: 0, isIngressNode: false },
    all,
  );
  return {
    diff: { ...diff, complete: true, removeNetworks: [], removeServices: [], removeEndpoints: [] },
    sent,
  };
}

/** Returns the diff from the state `sent` to the store, given that only the rows in `dirty` changed. It may be empty. */
export function changedAssignments(
  source: AssignmentSource,
  nodeId: NodeId,
  sent: SentState,
  dirty: DirtyRows,
): NextAssignments {
  const { view, dataPlane } = source;
  assert(dataPlane.version === view.version, 'the rows of the data plane are updated for every log entry');
  const [putTasks, removeTasks] = putOrRemoved(dirty.tasks, (id) => ownTask(view, nodeId, id));
  const [putVolumes, removeVolumes] = putOrRemoved(dirty.volumes, (id) => assignedVolume(view, nodeId, id));
  const mayNeedLess =
    removeTasks.length > 0 ||
    putTasks.some(({ state }) => isTerminal(state)) ||
    dirty.endpoints.values().some(isAttachmentId);
  let needs: NodeNeeds = sent;
  if (mayNeedLess) needs = needsOfNode(view, nodeId);
  else if (putTasks.length > 0) needs = needsWith(view, nodeId, sent, putTasks);
  const self = dirty.self ? selfOf(view, nodeId) : undefined;
  const isIngressNode = self ? self.ingress !== undefined : sent.isIngressNode;
  const diff: AssignmentDiff = {
    complete: false,
    appliesTo: sent.version,
    version: view.version,
    putTasks,
    removeTasks,
    putVolumes,
    removeVolumes,
    ...(self && { self }),
    ...ingressDiff(dataPlane, sent, isIngressNode, dirty),
    ...specDiff(view, sent, needs),
    ...dataPlaneDiff(source, nodeId, sent.networks, needs.networks, dirty),
  };
  return { diff, sent: { ...needs, version: view.version, isIngressNode } };
}

function selfOf(view: StoreView, nodeId: NodeId): NodeSelf | undefined {
  const node = view.nodes.get(nodeId);
  const ingress = ingressSettingsOf(view, node);
  return node && { ...nodeSelfOf(node, view.cluster), ...(ingress && { ingress }), ...clusterReachOf(view) };
}

function ownTask(view: StoreView, nodeId: NodeId, id: TaskId): AssignedTask | undefined {
  const task = view.tasks.get(id);
  return task?.nodeId === nodeId && isAssigned(task)
    ? {
        ...assignedTask(task),
        ...drainOf(view, task),
        ...lifecycleOf(view, task),
        ...routePortsOf(view, task),
        ...ownerOf(view, task),
        ...preStopOf(view, task),
        ...predecessorOf(view, task),
        ...inheritedFilesOf(view, task),
        ...assignedHostnameOf(view, task),
        ...qosClassOf(view, task),
        ...directoriesOfTask(view, task),
        ...reachOf(view, task),
      }
    : undefined;
}

type DiffOf<Rows extends string> = Pick<AssignmentDiff, `${'put' | 'remove'}${Rows}` & keyof AssignmentDiff>;

/** Revisions and the data of secrets and configs never change, so a node gets each of them once. */
function specDiff(view: StoreView, was: NodeNeeds, is: NodeNeeds): DiffOf<'Revisions' | 'Files'> {
  const onlyIn = (one: NodeNeeds, other: NodeNeeds): RevisionKey[] =>
    one === other
      ? []
      : [...one.revisions].filter(([name]) => !other.revisions.has(name)).map(([, key]) => key);
  const putRevisions = onlyIn(is, was)
    .flatMap(({ serviceId, specVersion }) => view.revision(serviceId, specVersion) ?? [])
    .map((revision) => revisionForNodes(revision, view.cluster?.spec));
  const [putFiles, removeFiles] = putOrRemoved(
    was.secretsAndConfigs.symmetricDifference(is.secretsAndConfigs),
    (id) => (is.secretsAndConfigs.has(id) ? assignedSecretOrConfig(view, id) : undefined),
  );
  return { putRevisions, removeRevisions: onlyIn(was, is), putFiles, removeFiles };
}

/** A new ingress node gets all files. A node that stops being one drops them by itself. */
function ingressDiff(
  { ingressFiles }: DataPlaneRows,
  sent: SentState,
  isIngressNode: boolean,
  dirty: DirtyRows,
): DiffOf<'IngressFiles'> {
  const keys = sent.isIngressNode ? dirty.ingressFiles : ingressFiles.idsOn('all');
  const [putIngressFiles, removeIngressFiles] = putOrRemoved(isIngressNode ? keys : [], (key) =>
    ingressFiles.get(key, sent.networks),
  );
  return { putIngressFiles, removeIngressFiles };
}

/** Returns the changed data-plane rows, and the rows to add or remove because the node joined or left networks. */
function dataPlaneDiff(
  { view, dataPlane: { peers, services, endpoints } }: AssignmentSource,
  nodeId: NodeId,
  previousNetworks: ReadonlySet<NetworkId>,
  networks: ReadonlySet<NetworkId>,
  dirty: DirtyRows,
): DiffOf<'Networks' | 'Peers' | 'Services' | 'Endpoints'> {
  const moved = [...previousNetworks.symmetricDifference(networks)];
  const rowsOf = <Id, Row>(table: SharedTable<Id, Row>, changed: ReadonlySet<Id>): [Row[], Id[]] => {
    const ids =
      moved.length === 0 ? changed : new Set([...changed, ...moved.flatMap((id) => [...table.idsOn(id)])]);
    return putOrRemoved(ids, (id) => table.get(id, networks));
  };
  const [putNetworks, removeNetworks] = putOrRemoved(new Set([...moved, ...dirty.networks]), (id) => {
    const network = networks.has(id) ? view.networks.get(id) : undefined;
    return network && networkInfo(network);
  });
  const others = dirty.peers.values().filter((id) => id !== nodeId);
  const [putPeers, removePeers] = putOrRemoved(others, (id) => peers.get(id, networks));
  const [putServices, removeServices] = rowsOf(services, dirty.services);
  const [putEndpoints, removeEndpoints] = rowsOf(endpoints, dirty.endpoints);
  return {
    putNetworks,
    removeNetworks,
    putPeers,
    removePeers,
    putServices,
    removeServices,
    putEndpoints,
    removeEndpoints,
  };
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
