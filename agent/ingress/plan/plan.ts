import { assert } from '#proto/base/assert.ts';
import { memoize } from '#proto/base/memoize.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { IngressState, ServedRoute } from '#proto/types/ingress/state.ts';
import { ROUTE_SETTINGS } from '#proto/types/settings/http-table.ts';
import { assignBackends, type DeclaredBackends } from './assignment.ts';
import { backendSection, templateOf } from './config/backend.ts';
import { configText } from './config/config.ts';
import { pageFile } from './config/route-rules.ts';
import { streamTimeoutMs } from './config/streams.ts';
import type { BackendAssignment, IngressPlan, PlannedBackend } from './ingress-plan.ts';
import { routeKey } from './log-format.ts';
import { LUA_FILE, LUA_SCRIPT } from './lua/script.ts';
import { isPassed, mapsOf } from './maps.ts';
import { serversOf } from './servers.ts';

const ALL_ADDRESSES = ['0.0.0.0', '::'];
const CLIENT_TIMEOUT_MS_MIN = 60_000;
const NO_SERVERS: PlannedBackend['servers'] = [];
const DEFAULT_TEMPLATE = defaultTemplate();

/** Returns what HAProxy needs to serve `state` on the local `addresses`. `previous` is the running plan. */
export function planIngress(
  state: IngressState,
  previous: DeclaredBackends | undefined,
  addresses: readonly string[] = ALL_ADDRESSES,
): IngressPlan {
  const { settings, certificates } = state;
  const routes = new Map(state.routes.map((served) => [keyOf(served), served]));
  const templates = new Map([...routes].map(([key, served]) => [key, templateOf(served)]));
  const declared = assignBackends(templates, DEFAULT_TEMPLATE, previous);
  const { assignment } = declared;
  const defaultCertificate = state.defaultCertificate ?? certificates.values().next().value;
  const config = configText({
    settings,
    addresses,
    hasCertificate: defaultCertificate !== undefined,
    passesTls: state.routes.some(({ route }) => isPassed(route)),
    // HAProxy 2.6 cannot set this timeout per route, and the client of a stream may be as silent as its task.
    clientTimeoutMs: state.routes.reduce(
      (max, { route }) =>
        Math.max(max, route.protocol === 'h2c' ? streamTimeoutMs(route.timeoutMs) : route.timeoutMs),
      CLIENT_TIMEOUT_MS_MIN,
    ),
  });
  return {
    config,
    files: new Map([[LUA_FILE, LUA_SCRIPT], ...maintenancePages(routes, assignment)]),
    backends: backendsOf(declared, routes),
    maps: mapsOf(routes, assignment, state),
    certificates,
    ...(defaultCertificate !== undefined && { defaultCertificate }),
    assignment,
  };
}

function defaultTemplate(): string {
  const [route] = routesOf({ labels: { [ROUTE_SETTINGS.hosts.label]: 'default.internal' } });
  assert(route !== undefined, 'a host alone is a route');
  return backendSection(route, false);
}

const keyOf = memoize(new WeakMap<ServedRoute, string>(), ({ serviceId, route }) =>
  routeKey(serviceId, route.name),
);

function backendsOf(
  { assignment, backends }: DeclaredBackends,
  routes: ReadonlyMap<string, ServedRoute>,
): Map<string, PlannedBackend> {
  const servers = new Map([...routes].map(([key, served]) => [assignment[key], serversOf(served)]));
  return new Map(
    [...backends].map(([name, { section }]) => [name, { section, servers: servers.get(name) ?? NO_SERVERS }]),
  );
}

function maintenancePages(
  routes: ReadonlyMap<string, ServedRoute>,
  assignment: BackendAssignment,
): [string, string][] {
  const pages: [string, string][] = [];
  for (const [key, { route, maintenancePage }] of routes)
    if (route.inMaintenance && maintenancePage !== undefined)
      pages.push([pageFile(assignment[key] ?? ''), maintenancePage]);
  return pages;
}
