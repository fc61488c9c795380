import type { NodeId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { followsCompose, settingsOf } from '#proto/types/settings/read.ts';
import { labelOf } from './comparisons.ts';
import type { NodeFilterResult } from './filter-nodes.ts';
import type { NodeLoad } from './node-load.ts';

/** The number of tasks that one node has of the service that is being rebalanced. */
export interface Share {
  readonly nodeId: NodeId;
  /** The node's value of each label that a placement preference names, such as `east` for `node.labels.zone`. */
  readonly places: readonly string[];
  readonly tasks: number;
  /** How many more tasks of the service the node can take; Infinity if it can take one, and memory sets no limit. */
  readonly room: number;
}

/**
 * Returns the share of each node. `avoided` are nodes that get no more tasks. `claimedBytes` is the memory of tasks that are
 * about to move, and may go to any node. Preferences that name no label are ignored.
 */
export function taskSharesPerNode(
  { loads, fitting, demand }: NodeFilterResult,
  preferences: readonly string[],
  avoided: ReadonlySet<NodeId>,
  claimedBytes: number,
): Share[] {
  const fits = new Set(fitting);
  const { wantedRoomBytes } = demand;
  const roomOf = ({ roomBytes }: NodeLoad): number =>
    wantedRoomBytes ? Math.floor((roomBytes - claimedBytes) / wantedRoomBytes) : Number.POSITIVE_INFINITY;
  return [...loads.values()].map((load) => ({
    nodeId: load.node.id,
    places: preferences.flatMap((label) => labelOf(load.node, label) ?? []),
    tasks: load.serviceTasks,
    room: fits.has(load) && !avoided.has(load.node.id) ? roomOf(load) : 0,
  }));
}

/**
 * Returns the source node of each task that should move, at most `max`; a node can appear several times. Balances like
 * placement does: first over the values of each placement preference, then over nodes. A difference of one task stays.
 */
export function crowdedNodes(shares: readonly Share[], max: number): NodeId[] {
  let current = shares;
  const nodes: NodeId[] = [];
  while (nodes.length < max) {
    const move = bestMove(current, 0);
    if (move === undefined) break;
    nodes.push(move.from.nodeId);
    current = current.map((share) => {
      if (share === move.from) return { ...share, tasks: share.tasks - 1 };
      return share === move.to ? { ...share, tasks: share.tasks + 1, room: share.room - 1 } : share;
    });
  }
  return nodes;
}

interface Move {
  readonly from: Share;
  readonly to: Share;
}

/** Finds a move between the node groups of this preference level, or else within a group. Last, compares single nodes. */
function bestMove(shares: readonly Share[], level: number): Move | undefined {
  const isLast = level >= (shares[0]?.places.length ?? 0);
  const groups = isLast
    ? shares.map((share) => [share])
    : [...Map.groupBy(shares, ({ places }) => places[level]).values()];
  const fullest = groups.reduce((best, group) => (tasksIn(group) > tasksIn(best) ? group : best));
  const open = groups.filter((group) => group.some(({ room }) => room > 0));
  const [first, ...others] = open;
  if (first === undefined) return undefined;
  const emptiest = others.reduce((best, group) => (tasksIn(group) < tasksIn(best) ? group : best), first);
  if (tasksIn(fullest) - tasksIn(emptiest) >= 2) {
    const from = fullest.reduce((best, share) => (share.tasks > best.tasks ? share : best));
    const withRoom = emptiest.filter(({ room }) => room > 0);
    return { from, to: withRoom.reduce((best, share) => (share.tasks < best.tasks ? share : best)) };
  }
  if (isLast) return undefined;
  for (const group of groups) {
    const move = bestMove(group, level + 1);
    if (move !== undefined) return move;
  }
  return undefined;
}

function tasksIn(shares: readonly Share[]): number {
  return shares.reduce((sum, { tasks }) => sum + tasks, 0);
}

/** Why the running tasks of a service cannot be spread again; undefined if they can. */
export function rebalancingRefusal({ spec }: Pick<Service, 'spec'>): string | undefined {
  if (spec.mode.kind !== 'replicated') return 'only replicated services can be spread again';
  if (settingsOf(spec).strategy === 'binpack')
    return 'its label shoal.placement.strategy=binpack fills one node after the other';
  return undefined;
}

/** Whether running tasks of a service move to nodes with fewer of them. */
export function isRebalanced(service: Service): boolean {
  const isAsked = service.rebalancing === true || settingsOf(service.spec).rebalance === 'auto';
  return isAsked && rebalancingRefusal(service) === undefined;
}

/** Whether one replica moves by itself if all share a node. */
export function isKeptApart(service: Service): boolean {
  const { spec } = service;
  return (
    followsCompose(spec) && settingsOf(spec).rebalance !== 'off' && rebalancingRefusal(service) === undefined
  );
}
