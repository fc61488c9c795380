import type { NodeId } from '#proto/types/ids.ts';
import type { Revision } from '#proto/types/objects.ts';
import { avoidedConditions } from './conditions.ts';
import { type Demand, demandOf } from './demand.ts';
import { networkDemandOf } from './demands.ts';
import { conditionDetails } from './explain.ts';
import { fits, type Refusal, refusalsOf } from './filters.ts';
import { isPlaced, type NeighbourFacts, neighboursOf } from './neighbours.ts';
import type { NodeLoad } from './node-load.ts';
import { NodeLoads } from './node-loads.ts';
import { type ClusterFacts, type CountedNodes, holdersOf } from './place.ts';

/** Which nodes could run one more task of a revision now, and why the others could not. */
export interface Examination {
  /** All nodes, with the load of their present tasks. */
  readonly loads: ReadonlyMap<NodeId, NodeLoad>;
  readonly fitting: readonly NodeLoad[];
  readonly refusals: readonly Refusal[];
}

/**
 * Applies the scheduler's filters to every node, for a global service to those without a task of it. Throws INVALID_ARGUMENT
 * for invalid constraints.
 */
export function examine(
  facts: ClusterFacts,
  usage: CountedNodes,
  revision: Revision,
  isGlobal: boolean,
): Examination {
  const nodes = new NodeLoads();
  nodes.begin(facts.nodes, (id) => usage.nodes.of(id));
  const loads = nodes.all;
  const byNode = new Map(loads.map((load) => [load.node.id, load]));
  for (const task of facts.tasks.byService(revision.serviceId))
    if (isPlaced(task)) byNode.get(task.nodeId as NodeId)?.countServiceTask();
  const demand = fullDemandOf(facts, revision, {
    services: facts.services,
    separating: usage.nodes.separating,
    nodesOf: (id) => {
      const placed = facts.tasks.byService(id).filter(isPlaced);
      return placed.flatMap(({ nodeId }) => byNode.get(nodeId as NodeId)?.node ?? []);
    },
  });
  const candidates = isGlobal ? loads.filter((load) => load.serviceTasks === 0) : loads;
  const fitting = candidates.filter((load) => fits(load, demand));
  const refusals = refusalsOf(candidates, demand, (port) => holdersOf(facts, port));
  const { avoided, sound } = Object.groupBy(fitting, ({ node }) =>
    avoidedConditions(node).length > 0 ? 'avoided' : 'sound',
  );
  if (isGlobal || avoided === undefined || sound === undefined) return { loads: byNode, fitting, refusals };
  return { loads: byNode, fitting: sound, refusals: [...refusals, avoidance(avoided)] };
}

function avoidance(loads: readonly NodeLoad[]): Refusal {
  return {
    loads,
    isOnlyReason: true,
    summary: 'used only if no other node fits',
    details: conditionDetails(loads, avoidedConditions),
    remedy: 'repair the node',
  };
}

function fullDemandOf(facts: ClusterFacts, revision: Revision, others: NeighbourFacts): Demand {
  const demand = { ...demandOf(revision), ...networkDemandOf(facts, revision), need: facts.needOf(revision) };
  return { ...demand, neighbours: neighboursOf(demand, others) };
}
