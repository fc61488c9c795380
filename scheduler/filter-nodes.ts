import type { NodeId } from '#proto/types/ids.ts';
import type { Revision } from '#proto/types/objects.ts';
import { type ClusterFacts, placedTasks, servicesOnHostPort } from './cluster-facts.ts';
import { avoidedConditions } from './conditions.ts';
import type { Demand } from './demand.ts';
import { demandInCluster } from './demands.ts';
import { conditionDetails } from './explain.ts';
import { type FilterName, firstRejections, fits, type Refusal, refusalsOf } from './filters.ts';
import { neighboursOf } from './neighbours.ts';
import type { NodeLoad } from './node-load.ts';
import { type CountedNodes, NodeLoads } from './node-loads.ts';

/** Which nodes could run one more task of a revision now, and why the others could not. */
export interface NodeFilterResult {
  /** All nodes, with the load of their present tasks. */
  readonly loads: ReadonlyMap<NodeId, NodeLoad>;
  readonly demand: Demand;
  readonly fitting: readonly NodeLoad[];
  readonly refusals: readonly Refusal[];
  readonly rejectedBy: ReadonlySet<FilterName>;
}

/**
 * Applies the scheduler's filters to every node; for a global service, only to nodes that have no task of it. Throws
 * INVALID_ARGUMENT for invalid constraints.
 */
export function filterNodes(
  facts: ClusterFacts,
  usage: CountedNodes,
  revision: Revision,
  isGlobal: boolean,
): NodeFilterResult {
  const nodes = new NodeLoads(facts.nodes.all(), usage, facts.memoryEstimates);
  nodes.beginService(placedTasks(facts, revision.serviceId).map(({ nodeId }) => nodeId));
  const loads = nodes.all;
  const byNode = new Map(loads.map((load) => [load.node.id, load]));
  const own = demandInCluster(facts, revision);
  const neighbours = neighboursOf(own, {
    services: facts.services,
    antiAffinities: usage.nodes.antiAffinities,
    nodesOf: (id) => placedTasks(facts, id).flatMap(({ nodeId }) => nodes.get(nodeId)?.node ?? []),
  });
  const demand = { ...own, neighbours };
  const candidates = isGlobal ? loads.filter((load) => load.serviceTasks === 0) : loads;
  const fitting = candidates.filter((load) => fits(load, demand));
  const refusals = refusalsOf(candidates, demand, (port) => servicesOnHostPort(facts, demand, port));
  const { avoided, healthy } = Object.groupBy(fitting, ({ node }) =>
    avoidedConditions(node).length > 0 ? 'avoided' : 'healthy',
  );
  const result = {
    loads: byNode,
    demand,
    fitting,
    refusals,
    rejectedBy: firstRejections(candidates, demand),
  };
  if (isGlobal || avoided === undefined || healthy === undefined) return result;
  return { ...result, fitting: healthy, refusals: [...refusals, avoidance(avoided)] };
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
