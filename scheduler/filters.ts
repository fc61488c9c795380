import { countsAsManager } from '#proto/types/access/confinement.ts';
import { isAwayForReboot } from '#proto/types/reboot.ts';
import { isOlderEngine } from '#proto/types/version.ts';
import { requiresTunnel } from '#proto/types/wireguard.ts';
import { avoidedConditions, barringConditions } from './conditions.ts';
import { meetsConstraints, meetsPlatforms } from './constraints.ts';
import { type Demand, hasVolumePlugin } from './demand.ts';
import { closestToFitting, explanations, type Reason, type RejectedNodes } from './explain.ts';
import type { NodeLoad } from './node-load.ts';

export type FilterName = keyof typeof explanations;

/** One requirement that a node must meet to run a task. */
interface Filter {
  meetsRequirements(load: NodeLoad, demand: Demand): boolean;
  readonly name: FilterName;
}

/** In this order; the first filter that rejects a node gives the reason. */
const FILTERS: readonly Filter[] = [
  {
    meetsRequirements: ({ node }, { ignoresAvailability = false }) =>
      node.status.state === 'ready' &&
      (ignoresAvailability || (node.spec.availability === 'active' && !isAwayForReboot(node))),
    name: 'ready',
  },
  {
    meetsRequirements: ({ node }, { offManagersIn }) => offManagersIn === undefined || !countsAsManager(node),
    name: 'managers',
  },
  {
    meetsRequirements: (load, { amounts }) => load.hasFree(amounts),
    name: 'resources',
  },
  {
    meetsRequirements: ({ node }, demand) => meetsConstraints(node, demand.constraints),
    name: 'constraints',
  },
  {
    meetsRequirements: ({ node }, demand) => meetsPlatforms(node, demand.platforms),
    name: 'platforms',
  },
  {
    meetsRequirements: ({ node }) => barringConditions(node).length === 0,
    name: 'conditions',
  },
  {
    meetsRequirements: ({ node }, { need }) =>
      need === undefined || !isOlderEngine(node.description?.engine.version ?? '', need.release),
    name: 'release',
  },
  {
    meetsRequirements: ({ node }, { volumePlugins }) =>
      volumePlugins.every((name) => hasVolumePlugin(node, name)),
    name: 'volumePlugins',
  },
  {
    meetsRequirements: ({ node }, { usesMesh }) => !usesMesh || node.meshIndex !== undefined,
    name: 'mesh',
  },
  {
    meetsRequirements: ({ node }, { encryptedNetwork }) =>
      encryptedNetwork === undefined || requiresTunnel(node.description?.wireguard),
    name: 'encryption',
  },
  {
    meetsRequirements: ({ node }, { neighbours = [] }) => neighbours.every((other) => other.accepts(node)),
    name: 'neighbours',
  },
  {
    meetsRequirements: (load, { hostPorts }) => load.hasPortsFree(hostPorts),
    name: 'hostPorts',
  },
  {
    meetsRequirements: (load, { maxReplicas }) => maxReplicas === 0 || load.serviceTasks < maxReplicas,
    name: 'maxReplicas',
  },
  { meetsRequirements: (load) => load.tasks < load.tasksMax, name: 'tasks' },
  // No node has a CSI plugin.
  { meetsRequirements: (_load, demand) => !demand.clusterVolumes, name: 'clusterVolumes' },
];

/** Whether a node meets all requirements of a task with its current load. */
export function fits(load: NodeLoad, demand: Demand): boolean {
  return FILTERS.every((filter) => filter.meetsRequirements(load, demand));
}

/**
 * Returns the attempts to place a task, of which each leaves out fewer nodes. A lack of memory is worse than a condition,
 * because it also harms the node's other tasks. Nodes that have rejected the task come last.
 */
export function attemptsFor(
  demand: Demand,
  hasConditions: boolean,
  avoidedNodes?: Demand['avoidedNodes'],
): Demand[] {
  const base = avoidedNodes === undefined ? demand : { ...demand, avoidedNodes };
  const anywhere = hasConditions ? [{ ...base, avoidsConditions: true }, base] : [base];
  const withRoom = demand.wantedRoomBytes ? anywhere.map((each) => ({ ...each, needsRoom: true })) : [];
  return [...withRoom, ...anywhere, ...(base === demand ? [] : attemptsFor(demand, false))];
}

/** Whether this attempt to place a task leaves a node out, although it may fit. */
export function isAvoided(load: NodeLoad, demand: Demand): boolean {
  const { node } = load;
  const { avoidedNodes, avoidsConditions = false, needsRoom = false } = demand;
  if (needsRoom && !load.hasRoomFor(demand)) return true;
  return avoidedNodes?.has(node.id) === true || (avoidsConditions && avoidedConditions(node).length > 0);
}

/**
 * Returns why no node can run a task, the most frequent reason first. Swarm's text, which clients compare, is followed by
 * details and remedies: `no suitable node (insufficient resources on 2 nodes): 64GiB of memory not free. Possible changes:
 * lower --reserve-memory or add a node`. `holdersOf` returns the names of the services that publish a host port, such as
 * `tcp/80`.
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
    .map(
      ({ filter, loads: unfit }): Reason => explanations[filter.name]({ loads: unfit, demand, holdersOf }),
    );
  if (reasons.length === 0) return 'no suitable node';
  const details = reasons.flatMap((reason) => reason.details || []).join('; ');
  const summary = `no suitable node (${reasons.map((reason) => reason.summary).join('; ')})`;
  const remedies = reasons.map((reason) => reason.remedy).join('; ');
  return `${summary}${details === '' ? '' : `: ${details}`}. Possible changes: ${remedies}`;
}

/** The nodes that one filter rejects, whether or not other filters reject them too. */
export interface Refusal extends Reason {
  readonly loads: readonly NodeLoad[];
  /** Whether at least one node fails only this filter, so that the remedy alone is enough. */
  readonly isOnlyReason: boolean;
}

/**
 * Returns, for each filter, the nodes that it rejects under their current load. Refusals with `isOnlyReason` come first,
 * then those with the most nodes.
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
    const closest = closestToFitting(isOnlyReason ? onlyHere : unfit, demand);
    return [
      {
        loads: unfit,
        isOnlyReason,
        ...explanations[filter.name]({ loads: unfit, demand, holdersOf, closest }),
      },
    ];
  });
  return refusals.sort(
    (a, b) => Number(b.isOnlyReason) - Number(a.isOnlyReason) || b.loads.length - a.loads.length,
  );
}

/** Returns the first filter that rejects each node, as `explain` names them. */
export function firstRejections(loads: readonly NodeLoad[], demand: Demand): ReadonlySet<FilterName> {
  return new Set(
    loads.flatMap((load) => FILTERS.find((filter) => !filter.meetsRequirements(load, demand))?.name ?? []),
  );
}
