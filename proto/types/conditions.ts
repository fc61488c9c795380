import { ConditionKind, type NodeCondition } from '../base/conditions.ts';
import type { Node, NodeDescription } from './objects.ts';
import type { LabelMap } from './specs.ts';

export { ConditionKind, type NodeCondition };

/** Returns a condition as one line for operators. */
export function conditionText({ kind, message }: NodeCondition): string {
  return `${kind}: ${message}`;
}

/**
 * Conditions are sent as engine labels in the node's description, one for each kind. Unlike a new field, labels are stored
 * by managers of every release, so their stores stay identical during an upgrade.
 */
const LABEL_PREFIX = 'shoal.condition.';

/** Returns the description with the engine labels for these conditions. */
export function withConditions(
  description: NodeDescription,
  conditions: readonly NodeCondition[],
): NodeDescription {
  if (conditions.length === 0) return description;
  const labels = { ...description.engine.labels };
  for (const [kind, ofKind] of Map.groupBy(conditions, ({ kind }) => kind))
    labels[`${LABEL_PREFIX}${kind}`] = ofKind.map(({ message }) => message).join(' | ');
  return { ...description, engine: { ...description.engine, labels } };
}

/** The conditions by which a node announces that it goes away. The first that it has counts. */
const ABSENCES = [
  ConditionKind.ShuttingDown,
  ConditionKind.LeavingSwarm,
  ConditionKind.DaemonStopped,
] as const;
export type Absence = (typeof ABSENCES)[number];

/** The messages of other kinds can name services, networks, containers and hosts. */
const OF_MACHINE: readonly string[] = [
  ConditionKind.DiskNearlyFull,
  ConditionKind.DiskFull,
  ConditionKind.DiskReadOnly,
  ConditionKind.MemoryPressure,
  ConditionKind.IngressFull,
  ConditionKind.ClockOff,
  ...ABSENCES,
];

export const HIDDEN_DETAILS = 'only administrators see the details';

/** Returns the node with only those messages of its conditions that cannot name the objects of a project. */
export function withoutNamesInConditions(node: Node): Node {
  const { description } = node;
  const hidden = conditionsIn(description?.engine.labels, 'ready')
    .filter(({ kind }) => !OF_MACHINE.includes(kind))
    .map(({ kind }) => ({ kind, message: HIDDEN_DETAILS }));
  return description && hidden.length > 0
    ? { ...node, description: withConditions(description, hidden) }
    : node;
}

const NONE: readonly NodeCondition[] = [];

/** Returns the conditions in a node's engine labels, sorted by kind. Returns none for a down node: they are outdated. */
export function conditionsIn(labels: LabelMap | undefined, state: string): readonly NodeCondition[] {
  if (labels === undefined || state === 'down') return NONE;
  return Object.entries(labels)
    .filter(([name]) => name.startsWith(LABEL_PREFIX))
    .map(([name, message]) => ({ kind: name.slice(LABEL_PREFIX.length), message }))
    .sort((a, b) => (a.kind < b.kind ? -1 : 1));
}

/** Returns the conditions that a node has reported. */
export function conditionsOf({ description, status }: Node): readonly NodeCondition[] {
  return conditionsIn(description?.engine.labels, status.state);
}

/** Returns the message of a node's condition, also if the node has gone down since. */
export function conditionMessage(node: Node | undefined, kind: ConditionKind): string | undefined {
  return node?.description?.engine.labels?.[`${LABEL_PREFIX}${kind}`];
}

/** Returns the absence that a node has announced. It lasts until the node reports again. */
export function absenceOf(node: Node | undefined): Absence | undefined {
  return ABSENCES.find((kind) => conditionMessage(node, kind) !== undefined);
}

export const ANNOUNCEMENTS: Readonly<Record<Absence, string>> = {
  ShuttingDown: 'the machine shuts down, and its containers are being stopped',
  LeavingSwarm: 'the node leaves the swarm',
  DaemonStopped: 'the daemon was asked to stop, and its containers keep running',
};
