import { tableWith } from '#proto/base/changed-rows.ts';
import {
  type AssignmentDiff,
  type EndpointInfo,
  type NodeAssignments,
  revisionKey,
} from '#proto/types/assignments.ts';
import { isAttachmentId, type NetworkId } from '#proto/types/ids.ts';
import { isTerminal } from '#proto/types/states.ts';

/**
 * Applies assignment diffs to the state of a node. Pure: returns a new value that shares unchanged parts with the old
 * one.
 */

/** State of a node that has received no assignments yet. */
export const NOTHING_ASSIGNED: NodeAssignments = {
  version: 0,
  self: { nodeId: '' as NodeAssignments['self']['nodeId'], meshPool: '', meshIndex: 0, dataPathPort: 0 },
  tasks: new Map(),
  revisions: new Map(),
  secretsAndConfigs: new Map(),
  peers: new Map(),
  networks: new Map(),
  services: new Map(),
  endpoints: new Map(),
  volumes: new Map(),
  ingressFiles: new Map(),
};

/** Returns the state after `diff`; undefined if the diff is based on another version, because an earlier diff was missed. */
export function applyDiff(known: NodeAssignments, diff: AssignmentDiff): NodeAssignments | undefined {
  if (!diff.complete && diff.appliesTo !== known.version) return undefined;
  const from = diff.complete ? NOTHING_ASSIGNED : known;
  const self = diff.self ?? from.self;
  return {
    version: diff.version,
    self,
    tasks: changed(from.tasks, diff.putTasks, ({ id }) => id, diff.removeTasks),
    revisions: changed(
      from.revisions,
      diff.putRevisions,
      ({ serviceId, specVersion }) => revisionKey(serviceId, specVersion),
      diff.removeRevisions.map(({ serviceId, specVersion }) => revisionKey(serviceId, specVersion)),
    ),
    secretsAndConfigs: changed(from.secretsAndConfigs, diff.putFiles, ({ id }) => id, diff.removeFiles),
    peers: changed(from.peers, diff.putPeers, ({ nodeId }) => nodeId, diff.removePeers),
    networks: changed(from.networks, diff.putNetworks, ({ id }) => id, diff.removeNetworks),
    services: changed(from.services, diff.putServices, ({ id }) => id, diff.removeServices),
    endpoints: changed(from.endpoints, diff.putEndpoints, ({ taskId }) => taskId, diff.removeEndpoints),
    volumes: changed(from.volumes, diff.putVolumes, ({ id }) => id, diff.removeVolumes),
    ingressFiles:
      self.ingress === undefined
        ? NOTHING_ASSIGNED.ingressFiles
        : changed(from.ingressFiles, diff.putIngressFiles, ({ key }) => key, diff.removeIngressFiles),
  };
}

/** Returns the networks that managers send to this node: those of its unfinished tasks and of its standalone containers. */
export function networksOf(known: NodeAssignments): NetworkId[] {
  const running = [...known.tasks.values()].filter(({ state }) => !isTerminal(state));
  const on = [...running, ...ownAttachments(known)].flatMap(({ networks }) => networks);
  return [...new Set(on.map(({ networkId }) => networkId))];
}

/** Returns the attachments that the managers have for containers outside services on this node. */
export function ownAttachments({ self, endpoints }: NodeAssignments): EndpointInfo[] {
  return [...endpoints.values()].filter(
    ({ taskId, nodeId }) => nodeId === self.nodeId && isAttachmentId(taskId),
  );
}

function changed<Key, Value>(
  map: ReadonlyMap<Key, Value>,
  put: readonly Value[],
  keyOf: (value: Value) => Key,
  remove: readonly Key[],
): ReadonlyMap<Key, Value> {
  return tableWith(
    map,
    put.map((value) => [keyOf(value), value]),
    remove,
  );
}
