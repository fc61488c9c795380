import { mayHaveAliases } from '#proto/types/access/confinement.ts';
import type { ServiceInfo, ServiceNames } from '#proto/types/assignments.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { stackOf } from '#proto/types/stacks.ts';
import type { RowEvent, StoreView } from '../../store/view.ts';

/* The facts by which a node keeps the DNS names of stacks apart, and the changes that affect them. */

export function namesOf(
  view: StoreView,
  service: Service,
): Pick<ServiceInfo, 'stack' | 'oneOffOf' | 'names'> {
  const { spec } = service;
  const stack = stackOf(spec.labels);
  const { oneOffOf } = settingsOf(spec);
  const coming = stack === undefined ? [] : view.deployments.unfinishedOf(stack).flatMap(createdBy);
  const names = (spec.task.networks ?? []).flatMap(({ target, aliases = [] }): ServiceNames[] => {
    const networkId = target as NetworkId;
    const network = view.networks.get(networkId);
    const reserved = [...fixedHostnameOf(spec), ...coming.flatMap((other) => aliasesOn(other, target))];
    if (network === undefined || aliases.length + reserved.length === 0) return [];
    return [{ networkId, aliases, arePrivate: !mayHaveAliases(view, service, network), reserved }];
  });
  return { ...(stack && { stack }), ...(oneOffOf && { oneOffOf }), ...(names.length > 0 && { names }) };
}

/** A deployment creates a service only when its dependencies run. Other services of the stack may ask for it before. */
function createdBy(deployment: Deployment | undefined): ServiceSpec[] {
  const { existing, result } = deployment?.status ?? {};
  if (existing === undefined || result !== undefined) return [];
  return deployment?.spec.services.filter(({ name }) => !existing.includes(name)) ?? [];
}

function aliasesOn({ task }: ServiceSpec, networkId: string): readonly string[] {
  return task.networks?.find(({ target }) => target === networkId)?.aliases ?? [];
}

function fixedHostnameOf({ task }: ServiceSpec): string[] {
  const { hostname } = task.container;
  return hostname && !hostname.includes('{{') ? [hostname] : [];
}

/** Returns the services whose names the change of a deployment affects. */
export function servicesRenamedBy({ row, previous }: RowEvent<'deployment'>, view: StoreView): Service[] {
  if (sameValue(createdBy(previous), createdBy(row))) return [];
  const stack = (row ?? previous)?.stack;
  return [...view.services.all()].filter(({ spec }) => stackOf(spec.labels) === stack);
}

/** Returns the services whose names depend on the owners of networks and on the exceptions of projects. */
export function servicesWithProjectNames({ services }: StoreView): Service[] {
  return [...services.all()].filter(({ isConfined }) => isConfined);
}
