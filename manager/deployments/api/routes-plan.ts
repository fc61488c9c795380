import type { RoutePlan } from '#proto/api/ingress.ts';
import type { StackDanger } from '#proto/api/stacks.ts';
import { problemAt } from '#proto/text/deployment-problems.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { ROUTE_SETTINGS, routeLabel } from '#proto/types/settings/http-table.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { isWithin } from '#proto/types/volumes/host-folders.ts';
import { dangerAt } from '../../control/acceptance.ts';
import { addressOf } from '../../ingress/address.ts';
import { leavingServices } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import type { PreparedStack } from '../control/prepare.ts';

/* What a deployment does with the routes of its stack. */

interface Entry {
  readonly service: string;
  readonly host: string;
  readonly address: string;
  readonly route: HttpRoute;
}

/** By host and path. */
type Entries = ReadonlyMap<string, Entry>;

const PROTECTIONS = ['allow', 'basicAuthSecret', 'forwardAuth'] as const;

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
export function routeDangers(view: StoreView, prepared: PreparedStack): StackDanger[] {
  const { before, after } = entriesAround(view, prepared);
  const lost = [...before]
    .filter(([key]) => !after.has(key))
    .map(([, { service, address }]) =>
      problemAt(prepared.stack, { service, key: 'labels' }, `${address} is no longer routed to the service`),
    );
  return [...lost, ...openedAddresses(view, prepared, { before, after })];
}

/** An address also loses its protection if another route gets its requests: that of a new longer path, or of the rest of its host. */
function openedAddresses(
  view: StoreView,
  prepared: PreparedStack,
  { before, after }: Record<'before' | 'after', Entries>,
): StackDanger[] {
  const own = new Map([...before, ...after]);
  const replaced = new Set([...own.values()].map(({ service }) => service));
  const others = [...view.services.all()].flatMap(({ spec, pendingDelete }) =>
    pendingDelete || replaced.has(spec.name) ? [] : spec,
  );
  const staying = [...entriesOf(view, others).values()];
  const [old, next] = [before, after].map((entries) =>
    Map.groupBy([...staying, ...entries.values()], ({ host }) => host),
  );
  return [...own.values()].flatMap((entry) => {
    const [was, is] = [old, next].map((byHost) =>
      servingRoute(byHost?.get(entry.host) ?? [], entry.route.path),
    );
    if (was === undefined || is === undefined || is.redirectTo !== undefined) return [];
    const labels = PROTECTIONS.filter((each) => was[each] && !is[each]).map((each) =>
      routeLabel(was.name, ROUTE_SETTINGS[each].label),
    );
    const message = `${entry.address} loses the protection of ${labels.join(', ')}`;
    const place = { kind: 'open-route', key: 'labels' } as const;
    return labels.length === 0 ? [] : dangerAt(prepared.stack, { name: entry.service }, place, message);
  });
}

/** Returns the route of a host that gets the requests for a path: the one with the longest path above it. */
function servingRoute(entries: readonly Entry[], path: string): HttpRoute | undefined {
  return entries
    .map(({ route }) => route)
    .filter((route) => route.path === '/' || isWithin(path, route.path))
    .sort((a, b) => b.path.length - a.path.length)[0];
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
        entries.set(host + route.path, {
          service: spec.name,
          host,
          address: addressOf(view, route, host),
          route,
        });
  return entries;
}
