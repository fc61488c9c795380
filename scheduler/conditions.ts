import { type ConditionKind, conditionsOf, type NodeCondition } from '#proto/types/conditions.ts';
import type { Node } from '#proto/types/objects.ts';

/**
 * `barred`: no task can start on the node. `avoided`: the node only gets tasks that fit no other node. Conditions that are
 * not listed do not affect placement.
 */
const EFFECTS: ReadonlyMap<string, 'barred' | 'avoided'> = new Map<ConditionKind, 'barred' | 'avoided'>([
  ['DiskFull', 'barred'],
  ['DiskReadOnly', 'barred'],
  ['ShuttingDown', 'barred'],
  ['LeavingSwarm', 'barred'],
  ['NoTunnel', 'barred'],
  ['DiskNearlyFull', 'avoided'],
  ['MemoryPressure', 'avoided'],
  ['DataPlaneNotApplied', 'avoided'],
  ['ClockOff', 'avoided'],
]);

/** Returns the conditions that prevent a node from getting new tasks. */
export function barringConditions(node: Node): NodeCondition[] {
  return conditionsOf(node).filter(isBarring);
}

export function isBarring({ kind }: NodeCondition): boolean {
  return EFFECTS.get(kind) === 'barred';
}

/** Returns the conditions that make the scheduler prefer other nodes to this one. */
export function avoidedConditions(node: Node): NodeCondition[] {
  return conditionsOf(node).filter(({ kind }) => EFFECTS.get(kind) === 'avoided');
}
