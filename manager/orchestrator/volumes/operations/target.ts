import type { NodeId } from '#proto/types/ids.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { chooseNode, type NodeChoice } from '#scheduler/choose-node.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import type { StoreView } from '../../../store/view.ts';
import { nodeNameOf } from '../../slots.ts';
import { boundTasksOf } from '../bindings.ts';
import { ownFoldersOf } from '../users.ts';
import { nextTasksOf } from './group.ts';
import { whyNoTarget } from './nodes.ts';

/* Chooses and checks the node to which a group of volumes goes. */

interface TargetOpts {
  /** Never chosen. */
  readonly excluded?: readonly NodeId[];
  /** Chosen only if no other node fits, and then in this order. */
  readonly avoided?: readonly NodeId[];
  /** Chosen if it fits and is not avoided, unless it lacks memory that another node has. */
  readonly preferred?: NodeId | undefined;
}

/** Returns the best node for the volumes and their tasks, or the reason why there is none. */
export function chooseTarget(
  view: StoreView,
  usage: CountedNodes,
  group: readonly Volume[],
  { excluded = [], avoided = [], preferred }: TargetOpts,
): NodeChoice {
  const tasks = nextTasksOf(view, group);
  const taken = group.flatMap((volume) => ownFoldersOf(view, volume)).map(({ nodeId }) => nodeId);
  const barred = new Set([...excluded, ...taken]);
  const chooseAmong = (isCandidate: (id: NodeId) => boolean): NodeChoice =>
    chooseNode(view, usage, tasks, (id) => !barred.has(id) && isCandidate(id));
  const first = preferred && !avoided.includes(preferred) ? chooseAmong((id) => id === preferred) : undefined;
  if (first && 'nodeId' in first) {
    const other = first.lacksRoom && chooseAmong((id) => !avoided.includes(id));
    return other && 'nodeId' in other && !other.lacksRoom ? other : first;
  }
  for (let from = 0; from < avoided.length; from++) {
    const choice = chooseAmong((id) => !avoided.includes(id, from));
    if ('nodeId' in choice) return choice;
  }
  const any = chooseAmong(() => true);
  return 'reason' in any && view.nodes.size <= barred.size ? { reason: NO_OTHER_NODE } : any;
}

/** Returns the node that has most of the group's files already, so that a move sends little. */
export function standbyNodeOf(group: readonly Volume[]): NodeId | undefined {
  return group.find(({ standby }) => standby)?.standby?.nodeId;
}

const NO_OTHER_NODE = 'no suitable node (the swarm has no other node). Possible changes: add a node';

/** Returns why the volumes and their tasks cannot go to this node; undefined if they can. */
export function whyUnsuitable(
  view: StoreView,
  usage: CountedNodes,
  group: readonly Volume[],
  nodeId: NodeId,
): string | undefined {
  const refusal = whyNoTarget(view, nodeId) ?? whyTaken(view, group, nodeId);
  // A node that has yet to report to a new leader fails the scheduler's filters, although it most likely fits.
  if (refusal !== undefined || view.nodes.get(nodeId)?.status.state !== 'ready') return refusal;
  const present = group
    .flatMap((volume) => boundTasksOf(view, volume))
    .filter((task) => task.nodeId === nodeId);
  const arriving = nextTasksOf(view, group).filter(
    ({ serviceId, slot }) => !present.some((task) => task.serviceId === serviceId && task.slot === slot),
  );
  const choice = chooseNode(view, usage, arriving, (id) => id === nodeId);
  if ('nodeId' in choice) return undefined;
  const names = new Set(arriving.map(({ serviceId }) => view.services.get(serviceId)?.spec.name));
  return `node ${nodeNameOf(view.nodes, nodeId)} cannot run ${[...names].join(', ') || 'tasks'}: ${choice.reason}`;
}

/** The data would replace the folder that another service uses on this node. */
function whyTaken(view: StoreView, group: readonly Volume[], nodeId: NodeId): string | undefined {
  for (const volume of group) {
    const own = ownFoldersOf(view, volume).find((folder) => folder.nodeId === nodeId);
    if (own !== undefined)
      return `service ${own.serviceName} has other data under the name ${volume.id} on node ${nodeNameOf(view.nodes, nodeId)}: choose another node`;
  }
  return undefined;
}
