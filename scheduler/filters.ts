import { isOlderEngine } from '#proto/types/version.ts';
import { avoidedConditions, barringConditions } from './conditions.ts';
import { meetsConstraints, meetsPlatforms } from './constraints.ts';
import type { Demand } from './demand.ts';
import { type Explanation, explanations, type Reason, type RejectedNodes } from './explain.ts';
import type { NodeLoad } from './node-load.ts';
import { closestOf } from './resource-remedy.ts';

/** One requirement that a node must meet to run a task. */
interface Filter {
  meetsRequirements(load: NodeLoad, demand: Demand): boolean;
  /** Whether the answer depends on the tasks of the node. Such a filter must be in `stillFits`, too. */
  readonly dependsOnTasks?: true;
  readonly explain: Explanation;
}

/** In this order; the first filter that rejects a node gives the reason. */
const FILTERS: readonly Filter[] = [
  {
    meetsRequirements: ({ node }) => node.status.state === 'ready' && node.spec.availability === 'active',
    explain: explanations.ready,
  },
  {
    meetsRequirements: hasResources,
    dependsOnTasks: true,
    explain: explanations.resources,
  },
  {
    meetsRequirements: ({ node }, demand) => meetsConstraints(node, demand.constraints),
    explain: explanations.constraints,
  },
  {
    meetsRequirements: ({ node }, demand) => meetsPlatforms(node, demand.platforms),
    explain: explanations.platforms,
  },
  {
    meetsRequirements: ({ node }) => barringConditions(node).length === 0,
    explain: explanations.conditions,
  },
  {
    meetsRequirements: ({ node }, { need }) =>
      need === undefined || !isOlderEngine(node.description?.engine.version ?? '', need.release),
    explain: explanations.release,
  },
  {
    meetsRequirements: ({ node }, { usesMesh }) => !usesMesh || node.meshIndex !== undefined,
    explain: explanations.mesh,
  },
  {
    meetsRequirements: ({ node }, { encrypted = [] }) =>
      encrypted.every(({ mode }) => node.description?.encryptionModes?.includes(mode)),
    explain: explanations.encryption,
  },
  {
    meetsRequirements: ({ node }, { neighbours = [] }) => neighbours.every((other) => other.accepts(node)),
    explain: explanations.neighbours,
  },
  {
    meetsRequirements: hasPorts,
    dependsOnTasks: true,
    explain: explanations.hostPorts,
  },
  {
    meetsRequirements: isBelowMaxReplicas,
    dependsOnTasks: true,
    explain: explanations.maxReplicas,
  },
  {
    meetsRequirements: isBelowTasksMax,
    dependsOnTasks: true,
    explain: explanations.tasks,
  },
  // No node has a CSI plugin.
  { meetsRequirements: (_load, demand) => !demand.clusterVolumes, explain: explanations.clusterVolumes },
];

const NODE_FILTERS = FILTERS.filter(({ dependsOnTasks }) => !dependsOnTasks);

/** Whether a node meets all requirements of a task with its current load. */
export function fits(load: NodeLoad, demand: Demand): boolean {
  return FILTERS.every((filter) => filter.meetsRequirements(load, demand));
}

/** Whether a node meets the requirements that do not depend on its tasks, and is not avoided. */
export function suits(load: NodeLoad, demand: Demand): boolean {
  if (demand.avoidedNodes?.has(load.id)) return false;
  if (demand.avoidsConditions && avoidedConditions(load.node).length > 0) return false;
  return NODE_FILTERS.every((filter) => filter.meetsRequirements(load, demand));
}

/** Like `fits`, for a node that suits. Runs for every placed task, so it calls the filters by name, which V8 can inline. */
export function stillFits(load: NodeLoad, demand: Demand): boolean {
  return (
    hasResources(load, demand) &&
    hasPorts(load, demand) &&
    isBelowMaxReplicas(load, demand) &&
    isBelowTasksMax(load)
  );
}

function hasResources(load: NodeLoad, { amounts }: Demand): boolean {
  return load.hasFree(amounts);
}

function hasPorts(load: NodeLoad, { hostPorts }: Demand): boolean {
  return load.hasPortsFree(hostPorts);
}

export function isBelowMaxReplicas(load: NodeLoad, { maxReplicas }: Demand): boolean {
  return maxReplicas === 0 || load.serviceTasks < maxReplicas;
}

function isBelowTasksMax(load: NodeLoad): boolean {
  return load.tasks < load.tasksMax;
}

/**
 * Returns why no node can run a task, the most frequent reason first: Swarm's text, which clients compare, and after it
 * the details and what would help: `no suitable node (insufficient resources on 2 nodes): 64GiB of memory not free. Possible
 * changes: lower --reserve-memory or add a node`. `holdersOf` returns the names of the services that publish a host port,
 * such as `tcp/80`.
 */
export function explain(
  loads: readonly NodeLoad[],
  demand: Demand,
  holdersOf: RejectedNodes['holdersOf'],
): string {
  const failing = Map.groupBy(loads, (load) =>
    FILTERS.find((filter) => !filter.meetsRequirements(load, demand)),
  );
  const reasons = FILTERS.map((filter) => ({ filter, loads: failing.get(filter) ?? [] }))
    .filter(({ loads: { length } }) => length > 0)
    .sort((a, b) => b.loads.length - a.loads.length)
    .map(({ filter, loads: unfit }) => filter.explain({ loads: unfit, demand, holdersOf }));
  if (reasons.length === 0) return 'no suitable node';
  const details = reasons.flatMap((reason) => reason.details || []).join('; ');
  const summary = `no suitable node (${reasons.map((reason) => reason.summary).join('; ')})`;
  const remedies = reasons.map((reason) => reason.remedy).join('; ');
  return `${summary}${details === '' ? '' : `: ${details}`}. Possible changes: ${remedies}`;
}

/** The nodes that one filter rejects, whether or not others reject them too. */
export interface Refusal extends Reason {
  readonly loads: readonly NodeLoad[];
  /** Whether a node rejects the task only for this reason, so that the remedy alone is enough. */
  readonly isOnlyReason: boolean;
}

/**
 * Returns for each filter the nodes that it rejects with their current load; first those whose remedy alone is enough, then
 * those that reject most nodes.
 */
export function refusalsOf(
  loads: readonly NodeLoad[],
  demand: Demand,
  holdersOf: RejectedNodes['holdersOf'],
): Refusal[] {
  const rejecting = new Map(
    loads.map((load) => [load, FILTERS.filter((filter) => !filter.meetsRequirements(load, demand))]),
  );
  const refusals = FILTERS.flatMap((filter): Refusal[] => {
    const unfit = loads.filter((load) => rejecting.get(load)?.includes(filter));
    if (unfit.length === 0) return [];
    const onlyHere = unfit.filter((load) => rejecting.get(load)?.length === 1);
    const isOnlyReason = onlyHere.length > 0;
    const closest = closestOf(isOnlyReason ? onlyHere : unfit, demand);
    return [{ loads: unfit, isOnlyReason, ...filter.explain({ loads: unfit, demand, holdersOf, closest }) }];
  });
  return refusals.sort(
    (a, b) => Number(b.isOnlyReason) - Number(a.isOnlyReason) || b.loads.length - a.loads.length,
  );
}
