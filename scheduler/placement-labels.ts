import { invalid } from '#proto/base/errors.ts';
import { checkKnownLabel, itemsOf, type KnownLabel } from '#proto/types/known-labels.ts';
import type { Service } from '#proto/types/objects.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import { fullNamesOf } from '#proto/types/stacks.ts';
import { isNodeLabel } from './comparisons.ts';

/* Labels of a service that choose where its tasks run. */

export const PLACEMENT_PREFIX = 'shoal.placement.';
const STRATEGY = `${PLACEMENT_PREFIX}strategy`;
const WITH = `${PLACEMENT_PREFIX}with`;
const APART_FROM = `${PLACEMENT_PREFIX}apart-from`;
const REBALANCE = `${PLACEMENT_PREFIX}rebalance`;
const LOAD = `${PLACEMENT_PREFIX}load`;
/** More would make placement slow, and no service has so many neighbours. */
const RELATIONS_MAX = 20;

/** A requirement that tasks run near those of another service, or apart from them. */
export interface Relation {
  readonly isApart: boolean;
  /** The other service, as the user wrote it. */
  readonly service: string;
  /** The names that `service` can have in the swarm, in order of preference. */
  readonly fullNames: readonly string[];
  /** Nodes with the same value of this label count as one place, such as `node.labels.zone`. Undefined: each node is one. */
  readonly label?: string;
}

const SERVICES = 'names of services, such as db or db@node.labels.zone, separated by commas';
const LABELS: Readonly<Record<string, KnownLabel>> = {
  [STRATEGY]: {
    allowed: 'spread or binpack',
    parse: (value) => onlyIf(value === 'spread' || value === 'binpack'),
  },
  [WITH]: { allowed: SERVICES, parse: (value) => onlyIf(isListOfServices(value)) },
  [APART_FROM]: { allowed: SERVICES, parse: (value) => onlyIf(isListOfServices(value)) },
  [REBALANCE]: { allowed: 'auto', parse: (value) => onlyIf(value === 'auto') },
  [LOAD]: { allowed: 'measured', parse: (value) => onlyIf(value === 'measured') },
};

/** Throws INVALID_ARGUMENT for an unknown or invalid label that starts with PLACEMENT_PREFIX. */
export function checkPlacementLabel(
  { name: serviceName, labels }: ServiceSpec,
  name: string,
  value: string,
): void {
  checkKnownLabel(LABELS, PLACEMENT_PREFIX, name, value);
  const own = relationsOf(labels)?.find(({ fullNames }) => fullNames.includes(serviceName));
  if (own !== undefined)
    throw invalid(
      `label ${own.isApart ? APART_FROM : WITH}: ${own.service} is the service itself; --replicas-max-per-node and --placement-pref spread its own tasks`,
    );
}

/** Whether the label of a service asks to fill one node after the other, instead of spreading its tasks. */
export function fillsNodes(labels: LabelMap = {}): boolean {
  return labels[STRATEGY] === 'binpack';
}

/** Whether new tasks of a service prefer, among equally good nodes, the one whose tasks use the least processor time. */
export function prefersIdleNodes(labels: LabelMap = {}): boolean {
  return labels[LOAD] === 'measured';
}

/** Whether the running tasks of a service are always spread again, for example when nodes join. */
function isKeptBalanced(labels: LabelMap = {}): boolean {
  return labels[REBALANCE] === 'auto';
}

/** Why the running tasks of a service cannot be spread again; undefined if they can. */
export function rebalancingRefusal({ spec }: Pick<Service, 'spec'>): string | undefined {
  if (spec.mode.kind !== 'replicated') return 'only replicated services can be spread again';
  if (fillsNodes(spec.labels))
    return 'its label shoal.placement.strategy=binpack fills one node after the other';
  return undefined;
}

/** Whether running tasks of a service move to nodes with fewer of them. */
export function isRebalanced(service: Service): boolean {
  const isAsked = service.rebalancing === true || isKeptBalanced(service.spec.labels);
  return isAsked && rebalancingRefusal(service) === undefined;
}

/** Returns the services that tasks must run near or apart from; undefined if there are none. */
export function relationsOf(labels: LabelMap = {}): readonly Relation[] | undefined {
  if (labels[WITH] === undefined && labels[APART_FROM] === undefined) return undefined;
  return [WITH, APART_FROM].flatMap((name) =>
    itemsOf(labels[name] ?? '').map((text): Relation => {
      const [service = '', label] = text.split('@');
      const fullNames = fullNamesOf(service, labels);
      return { isApart: name === APART_FROM, service, fullNames, ...(label === undefined ? {} : { label }) };
    }),
  );
}

/** The form of a parser's answer for a value that is only checked. */
function onlyIf(isAllowed: boolean): true | undefined {
  return isAllowed || undefined;
}

function isListOfServices(value: string): boolean {
  const texts = itemsOf(value);
  return texts.length > 0 && texts.length <= RELATIONS_MAX && texts.every(isRelation);
}

function isRelation(text: string): boolean {
  const [service = '', label, ...more] = text.split('@');
  return (
    /^[a-z0-9][\w.-]*$/i.test(service) && more.length === 0 && (label === undefined || isNodeLabel(label))
  );
}
