import type { RoutePlan } from '#proto/api/ingress.ts';
import type { StackProblem } from '#proto/api/stacks.ts';
import { problemAt } from '#proto/text/deployment-problems.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { ROUTE_SETTINGS, routeLabel } from '#proto/types/settings/http-table.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { addressOf } from '../../ingress/address.ts';
import { leavingServices } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import type { PreparedStack } from '../control/prepare.ts';

/* What a deployment does with the routes of its stack. */

interface Entry {
  readonly service: string;
  readonly address: string;
  readonly route: HttpRoute;
}

/** By host and path. */
type Entries = ReadonlyMap<string, Entry>;

const PROTECTIONS = ['allow', 'basicAuthSecret', 'forwardAuth', 'inMaintenance'] as const;

/** Returns each host and path that the deployment's services have before or after it, in order of address. */
export function routePlans(view: StoreView, prepared: PreparedStack): RoutePlan[] {
  const { before, after } = entriesAround(view, prepared);
  const kept = [...after].map(([key, entry]) => planOf(before.get(key), entry));
  const removed = [...before]
    .filter(([key]) => !after.has(key))
    .map(([, { address, service }]): RoutePlan => ({ Address: address, Service: service, Action: 'remove' }));
  return [...kept, ...removed].sort((a, b) => (a.Address < b.Address ? -1 : 1));
}

function planOf(old: Entry | undefined, { address, service, route }: Entry): RoutePlan {
  const plan = { Address: address, Service: service };
  if (old === undefined) return { ...plan, Action: 'create' };
  if (old.service !== service) return { ...plan, Action: 'move', From: old.service };
  const isSame = sameValue({ ...old.route, hosts: [] }, { ...route, hosts: [] });
  return { ...plan, Action: isSame ? 'none' : 'update' };
}

/** Returns the addresses that a deployment gives up, or opens to more clients. */
export function routeDangers(view: StoreView, prepared: PreparedStack): StackProblem[] {
  const { before, after } = entriesAround(view, prepared);
  return [...before].flatMap(([key, { service, address, route }]) => {
    const next = after.get(key)?.route;
    const lost = PROTECTIONS.filter((each) => route[each] && !next?.[each]);
    const labels = lost.map((each) => routeLabel(route.name, ROUTE_SETTINGS[each].label)).join(', ');
    if (next !== undefined && lost.length === 0) return [];
    const fate =
      next === undefined ? 'is no longer routed to the service' : `loses the protection of ${labels}`;
    return problemAt(prepared.stack, { service, key: 'labels' }, `${address} ${fate}`);
  });
}

function entriesAround(view: StoreView, prepared: PreparedStack): Record<'before' | 'after', Entries> {
  const { services } = prepared.spec;
  const present = services.flatMap(({ name }) => view.services.byName(name) ?? []);
  const before = [...present, ...leavingServices(view, prepared)].map(({ spec }) => spec);
  return { before: entriesOf(view, before), after: entriesOf(view, services) };
}

function entriesOf(view: StoreView, specs: readonly ServiceSpec[]): Entries {
  const entries = new Map<string, Entry>();
  for (const spec of specs)
    for (const route of routesOf(spec))
      for (const host of route.hosts)
        entries.set(host + route.path, { service: spec.name, address: addressOf(view, route, host), route });
  return entries;
}
