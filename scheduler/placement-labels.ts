import type { Service } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';

/** Why the running tasks of a service cannot be spread again; undefined if they can. */
export function rebalancingRefusal({ spec }: Pick<Service, 'spec'>): string | undefined {
  if (spec.mode.kind !== 'replicated') return 'only replicated services can be spread again';
  if (settingsOf(spec).strategy === 'binpack')
    return 'its label shoal.placement.strategy=binpack fills one node after the other';
  return undefined;
}

/** Whether running tasks of a service move to nodes with fewer of them. */
export function isRebalanced(service: Service): boolean {
  const isAsked = service.rebalancing === true || settingsOf(service.spec).rebalance === 'auto';
  return isAsked && rebalancingRefusal(service) === undefined;
}
