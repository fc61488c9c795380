import type { NodeJson } from '#proto/api/docker.ts';
import type { PlanView } from '#proto/api/plans.ts';
import { removalCommands } from '../setup-plan.ts';
import type { OnlyCopy } from './only-copies.ts';

/* Decides whether a node may be retired. Pure. */

export function nameOf({ ID, Description }: NodeJson): string {
  return Description.Hostname || ID;
}

export function otherManagers(node: NodeJson, nodes: readonly NodeJson[]): NodeJson[] {
  return nodes.filter(({ ID, Spec }) => ID !== node.ID && Spec.Role === 'manager');
}

export function isReachable({ ManagerStatus }: NodeJson): boolean {
  return ManagerStatus?.Reachability === 'reachable';
}

/** Returns why the managers cannot do without a node. */
export function quorumFaults(node: NodeJson, nodes: readonly NodeJson[]): string[] {
  if (node.Spec.Role !== 'manager') return [];
  const others = otherManagers(node, nodes);
  if (others.length === 0)
    return [
      `${nameOf(node)} is the last manager, and has the only copy of the cluster's state: first run "shoal node promote NODE" or "shoal node add --manager HOST"`,
    ];
  const missing = others.filter((other) => !isReachable(other));
  return missing.length < others.length / 2
    ? []
    : [
        `without ${nameOf(node)} the managers would have no quorum: first bring back or demote ${missing.map(nameOf).join(', ')}`,
      ];
}

export function deadNodeText(node: NodeJson): string {
  return [
    `node ${nameOf(node)} is ${node.Status.State}, so its data can be neither checked nor moved. Start it, and run this command again.`,
    `If it is gone for good, fail over or restore its volumes as "shoal status" says, then run ${removalCommands(node)}.`,
  ].join('\n');
}

/** Returns the data that stands in the way. With the forecast of a drain, volumes that will move do not. */
export function dataFaults(
  copies: readonly OnlyCopy[],
  discarded: readonly string[],
  drain?: PlanView,
): string[] {
  return copies.flatMap(({ key, text, volume }) => {
    if (key !== undefined)
      return discarded.includes(key) ? [] : `${text}: save what you need, then add --discard ${key}`;
    if (volume === undefined || drain === undefined) return text;
    const { Action, Reason } = drain.Volumes?.find(({ Name }) => Name === volume) ?? {};
    if (Action === 'stay') return `volume ${volume} would stay there. The forecast says: ${Reason}`;
    return Action === 'move' || !drain.Complete ? [] : text;
  });
}

/** Returns the tasks of a node that a drain would leave without a place. */
export function placementFaults(node: NodeJson, { Services }: PlanView): string[] {
  return Services.flatMap(({ Tasks }) => Tasks)
    .filter(({ From, Reason }) => From === nameOf(node) && Reason !== undefined)
    .map(({ Name, Reason }) => `task ${Name} would find no other node: ${Reason}`);
}

export function warningsOf(
  node: NodeJson,
  nodes: readonly NodeJson[],
  { Interrupted = [] }: PlanView,
): string[] {
  const left = otherManagers(node, nodes).length;
  return [
    Interrupted.length > 0 && `these services are interrupted while they move: ${Interrupted.join(', ')}`,
    node.Spec.Role === 'manager' &&
      left < 3 &&
      `${left === 1 ? 'one manager is' : 'two managers are'} left, so none may fail: "shoal node add --manager HOST" adds one`,
  ].filter((line) => line !== false);
}
