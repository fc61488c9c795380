import type { NodeId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { findByNames } from '#proto/types/stacks.ts';
import { type ClusterFacts, placedTasks, servicesOnHostPort } from './cluster-facts.ts';
import type { Demand } from './demand.ts';
import { Demands } from './demands.ts';
import { attemptsFor, explain, fits } from './filters.ts';
import { neighboursOf } from './neighbours.ts';
import { NodeLoad } from './node-load.ts';
import { type CountedNodes, NodeLoads } from './node-loads.ts';
import { Spreader } from './spread.ts';

/** A task that is to be placed. It need not be stored yet. */
type Member = Pick<Task, 'serviceId' | 'specVersion'>;

/** `lacksRoom`: no candidate has the memory that the tasks are expected to need. */
export type NodeChoice = { readonly nodeId: NodeId; readonly lacksRoom?: true } | { readonly reason: string };

/**
 * Returns the best candidate that can run all these tasks together, or why none can. Does not consider where the
 * data of their volumes is. For an empty group, returns the node with the fewest tasks that accepts new ones.
 */
export function chooseNode(
  facts: ClusterFacts,
  usage: CountedNodes,
  group: readonly Member[],
  isCandidate: (nodeId: NodeId) => boolean,
): NodeChoice {
  const candidates = [...facts.nodes.all()].filter(({ id }) => isCandidate(id));
  const known = new Demands(facts);
  const demands: Demand[] = [];
  let fitting = candidates.map((node) => new NodeLoad(node, usage.nodes.of(node.id)));
  for (const member of group) {
    const own = known.of(member);
    if (typeof own === 'string') return { reason: own };
    const demand = withNeighbours(facts, usage, own, group);
    const tasks = Map.groupBy(placedTasks(facts, member.serviceId), ({ nodeId }) => nodeId);
    for (const load of fitting) load.serviceTasks = tasks.get(load.node.id)?.length ?? 0;
    if (!fitting.some((load) => fits(load, demand)))
      return { reason: explain(fitting, demand, (port) => servicesOnHostPort(facts, demand, port)) };
    fitting = fitting.filter((load) => fits(load, demand));
    for (const load of fitting) load.reserve(demand);
    demands.push(demand);
  }
  const wantedRoomBytes = demands.reduce((sum, demand) => sum + (demand.wantedRoomBytes ?? 0), 0);
  return bestOf(
    facts,
    new NodeLoads(
      fitting.map(({ node }) => node),
      usage,
      facts.memoryEstimates,
    ),
    { ...(demands[0] ?? NO_DEMAND), ...(wantedRoomBytes > 0 && { wantedRoomBytes }) },
  );
}

const NO_DEMAND = {
  serviceId: '' as Demand['serviceId'],
  specVersion: 0,
  amounts: new Map(),
  constraints: [],
  platforms: [],
  hostPorts: [],
  maxReplicas: 0,
  preferences: [],
  binpack: false,
  volumePlugins: [],
  clusterVolumes: false,
} satisfies Demand;

/** Ranks nodes as for a single task: nodes with a condition or too little memory come last. */
function bestOf(facts: ClusterFacts, loads: NodeLoads, demand: Demand): NodeChoice {
  loads.beginService(placedTasks(facts, demand.serviceId).map(({ nodeId }) => nodeId));
  for (const attempt of attemptsFor(demand, true)) {
    const [best] = new Spreader(loads).bestNodes(attempt, undefined);
    if (best !== undefined)
      return { nodeId: best.node.id, ...(!best.hasRoomFor(demand) && { lacksRoom: true }) };
  }
  return { reason: explain(loads.all, demand, () => []) };
}

/** Leaves out affinities within the group, which every node meets once the whole group runs there. */
function withNeighbours(
  facts: ClusterFacts,
  usage: CountedNodes,
  demand: Demand,
  group: readonly Member[],
): Demand {
  const relations = demand.relations?.filter(({ isApart, fullNames }) => {
    const other = findByNames(facts.services, fullNames);
    return isApart || !group.some(({ serviceId }) => serviceId === other?.id);
  });
  const neighbours = neighboursOf(
    { ...demand, relations },
    {
      services: facts.services,
      antiAffinities: usage.nodes.antiAffinities,
      nodesOf: (id) => {
        const nodeIds = new Set(placedTasks(facts, id).map(({ nodeId }) => nodeId));
        return [...facts.nodes.all()].filter((node) => nodeIds.has(node.id));
      },
    },
  );
  return { ...demand, neighbours };
}
