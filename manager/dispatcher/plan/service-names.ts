import { mayHaveAliases } from '#proto/types/access/confinement.ts';
import type { ServiceInfo, ServiceNames } from '#proto/types/assignments.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { stackOf } from '#proto/types/stacks.ts';
import { basesOf } from '../../orchestrator/stacks.ts';
import type { StoreEvent, StoreView } from '../../store/view.ts';

/* The facts by which a node keeps the DNS names of stacks apart, and the changes that affect them. */

export function namesOf(
  view: StoreView,
  service: Service,
): Pick<ServiceInfo, 'stack' | 'oneOffOf' | 'names'> {
  const { spec } = service;
  const stack = stackOf(spec.labels);
  const { oneOffOf } = settingsOf(spec);
  const missing = stack === undefined || service.pendingDelete ? [] : missingServicesOf(view, stack);
  const names = (spec.task.networks ?? []).flatMap(({ target, aliases = [] }): ServiceNames[] => {
    const networkId = target as NetworkId;
    const network = view.networks.get(networkId);
    const reserved = [...fixedHostnameOf(spec), ...missing.flatMap((other) => aliasesOn(other, target))];
    if (network === undefined || aliases.length + reserved.length === 0) return [];
    return [{ networkId, aliases, arePrivate: !mayHaveAliases(view, service, network), reserved }];
  });
  return { ...(stack && { stack }), ...(oneOffOf && { oneOffOf }), ...(names.length > 0 && { names }) };
}

/**
 * Returns the services that a stack's deployments have, and that do not exist: a deployment creates a service only when its
 * dependencies run, and a user may remove one by hand. The stack's other services still ask for them.
 */
function missingServicesOf(view: StoreView, stack: string): ServiceSpec[] {
  const last = view.deployments.byStack(stack).findLast(({ status }) => status.result === 'succeeded');
  return [...(last ? [...basesOf(view, last), last] : []), ...view.deployments.unfinishedOf(stack)]
    .flatMap(({ spec }) => spec.services)
    .filter(({ name }) => view.services.byName(name) === undefined);
}

function aliasesOn({ task }: ServiceSpec, networkId: string): readonly string[] {
  return task.networks?.find(({ target }) => target === networkId)?.aliases ?? [];
}

function fixedHostnameOf({ task }: ServiceSpec): string[] {
  const { hostname } = task.container;
  return hostname && !hostname.includes('{{') ? [hostname] : [];
}

/** Returns the services whose names change with other rows. */
export function renamedServices(events: readonly StoreEvent[], view: StoreView): Service[] {
  const stacks = new Set(events.flatMap((event) => stackChangedBy(event) ?? []));
  // Whether aliases are private depends on the owners of networks and on the exceptions of projects.
  const hasNewOwners = events.some(({ table }) => table === 'project' || table === 'owner');
  if (stacks.size === 0 && !hasNewOwners) return [];
  return [...view.services.all()].filter(
    ({ spec, isConfined }) => (hasNewOwners && isConfined) || stacks.has(stackOf(spec.labels) ?? ''),
  );
}

/** Returns the stack in which a service or a deployment has begun or ended. */
function stackChangedBy(event: StoreEvent): string | undefined {
  if (event.table === 'deployment') {
    const { row, previous } = event;
    return row && previous && row.status.result === previous.status.result
      ? undefined
      : (row ?? previous)?.stack;
  }
  if (event.table !== 'service') return undefined;
  const { row, previous } = event;
  const isSame = row && previous && row.pendingDelete === previous.pendingDelete;
  return isSame ? undefined : stackOf((row ?? previous)?.spec.labels);
}
