import type { Service } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { Relation } from '#proto/types/settings/value-types.ts';
import type { LabelMap } from '#proto/types/specs.ts';

export type { Relation };

/** Whether the label of a service asks to fill one node after the other, instead of spreading its tasks. */
export function fillsNodes(labels?: LabelMap): boolean {
  return settingsOf({ labels }).strategy === 'binpack';
}

/** Whether new tasks of a service prefer, among equally good nodes, the one whose tasks use the least processor time. */
export function prefersIdleNodes(labels?: LabelMap): boolean {
  return settingsOf({ labels }).placementLoad === 'measured';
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
  const isAsked = service.rebalancing === true || settingsOf(service.spec).rebalance === 'auto';
  return isAsked && rebalancingRefusal(service) === undefined;
}

/** Returns the services that tasks must run near or apart from; undefined if there are none. */
export function relationsOf(labels?: LabelMap): readonly Relation[] | undefined {
  const { placeWith, placeApartFrom } = settingsOf({ labels });
  return placeWith?.concat(placeApartFrom ?? []) ?? placeApartFrom;
}
