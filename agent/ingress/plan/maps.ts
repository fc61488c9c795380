import type { HttpRoute } from '#proto/types/ingress/route.ts';
import type { IngressSettings, IngressState, ServedRoute } from '#proto/types/ingress/state.ts';
import { localTaskEntries } from './config/local-tasks.ts';
import { DRAINED, MAPS, TERMINATED } from './config/names.ts';
import type { BackendAssignment, IngressPlan } from './ingress-plan.ts';
import { routeKey } from './log-format.ts';

/** The routes by `routeKey`. */
type Routes = ReadonlyMap<string, ServedRoute>;
type Entries = Map<string, string>;

/** Returns the maps that the configuration loads. */
export function mapsOf(
  routes: Routes,
  backends: BackendAssignment,
  { settings, containerSubnets = [] }: IngressState,
): IngressPlan['maps'] {
  const tlsBackends = byRoute(routes, ({ route }, key) => isPassed(route) && backends[key]);
  const passesTls = tlsBackends.size > 0;
  return new Map([
    [MAPS.backends, byRoute(routes, ({ route }, key) => !isPassed(route) && backends[key])],
    ...(passesTls ? [[MAPS.tlsBackends, tlsBackends] as const] : []),
    [
      MAPS.authRoutes,
      byRoute(routes, ({ authRoute }) => authRoute && routeKey(authRoute.serviceId, authRoute.name)),
    ],
    [MAPS.canaries, byRoute(routes, forcedCanaries)],
    [MAPS.challenges, challenges(routes, settings)],
    [MAPS.containers, new Map(containerSubnets.map((subnet) => [subnet, 'true']))],
    [MAPS.health, new Map(settings.isLeaving ? [[DRAINED, 'true']] : [])],
    [MAPS.localTasks, new Map([...routes].flatMap(([key, served]) => localTaskEntries(key, served)))],
    [MAPS.routes, prefixes(routes)],
    ...(passesTls ? [[MAPS.serverNames, serverNames(routes)] as const] : []),
  ]);
}

export function isPassed({ protocol }: HttpRoute): boolean {
  return protocol === 'tls';
}

function byRoute(
  routes: Routes,
  entryOf: (served: ServedRoute, key: string) => string | false | undefined,
): Entries {
  const entries: Entries = new Map();
  for (const [key, served] of routes) {
    const value = entryOf(served, key);
    if (value) entries.set(key, value);
  }
  return entries;
}

function forcedCanaries({ canary, tasks }: ServedRoute): string | undefined {
  if (canary?.header === undefined) return undefined;
  const ids = tasks.filter(({ isCanary }) => isCanary).map(({ id }) => id);
  return ids.length === 0
    ? undefined
    : [canary.header.name.toLowerCase(), canary.header.value, ...ids].join(' ');
}

/** Challenges for the hosts of other routes go to their tasks, which may order certificates themselves. */
function challenges(
  routes: Routes,
  { acmeThumbprint: thumbprint, acmeHosts = [] }: IngressSettings,
): Entries {
  const entries: Entries = new Map();
  if (thumbprint === undefined) return entries;
  for (const host of acmeHosts) entries.set(host, thumbprint);
  for (const { route } of routes.values())
    if (route.https !== 'off' && route.certificateSecret === undefined && !isPassed(route))
      for (const host of route.hosts) entries.set(host, thumbprint);
  return entries;
}

/** Keys end with a slash, as the looked-up text does, so that only whole segments match. */
function prefixes(routes: Routes): Entries {
  const entries: Entries = new Map();
  for (const [key, { route }] of routes)
    for (const host of route.hosts)
      entries.set(route.path === '/' ? `${host}/` : `${host}${route.path}/`, key);
  return entries;
}

/** Decrypted hosts are listed, too, so that they take precedence over a wildcard that is passed through. */
function serverNames(routes: Routes): Entries {
  const entries: Entries = new Map();
  for (const [key, { route }] of routes)
    if (route.https !== 'off')
      for (const host of route.hosts) entries.set(host, isPassed(route) ? key : TERMINATED);
  return entries;
}
