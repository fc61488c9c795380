import { assert } from '#proto/base/assert.ts';
import { memoize } from '#proto/base/memoize.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { RouteProtocol } from '#proto/types/ingress/route.ts';
import type { IngressState, ServedRoute } from '#proto/types/ingress/state.ts';
import { ROUTE_SETTINGS } from '#proto/types/settings/http-table.ts';
import { assignBackends, type DeclaredBackends } from './assignment.ts';
import { REUSE } from './before-3/added-servers.ts';
import { buffersOf } from './buffers.ts';
import { capacityOf } from './capacity.ts';
import { POOL_OPTIONS } from './config/attempts.ts';
import { backendSection, templateOf } from './config/backend.ts';
import { configText, KEEP_ALIVE_MS } from './config/config.ts';
import { pageFilesOf } from './config/pages.ts';
import { streamTimeoutMs } from './config/streams.ts';
import type { IngressPlan, PlannedBackend, PlannedServer } from './ingress-plan.ts';
import { routeKey } from './log-format.ts';
import { LUA_FILE, luaScript } from './lua/script.ts';
import { isPassed, mapsOf } from './maps.ts';

export interface IngressMachine {
  /** The local IP addresses to listen on. */
  readonly addresses: readonly string[];
  /** The size of the node. */
  readonly memoryBytes: number;
}

const NO_SERVERS: PlannedBackend['servers'] = [];
const DEFAULT_TEMPLATE = defaultTemplate();

/** Returns what HAProxy needs to serve `state` on a machine. `previous` is the running plan. */
export function planIngress(
  state: IngressState,
  previous: DeclaredBackends | undefined,
  { addresses, memoryBytes }: IngressMachine,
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
    capacity: capacityOf(settings, memoryBytes),
    hasCertificate: defaultCertificate !== undefined,
    passesTls: state.routes.some(({ route }) => isPassed(route)),
    // HAProxy 2.6 cannot set this timeout per route, and the client of a stream may be as silent as its task.
    clientTimeoutMs: state.routes.reduce(
      (max, { route }) =>
        Math.max(max, route.protocol === 'h2c' ? streamTimeoutMs(route.timeoutMs) : route.timeoutMs),
      KEEP_ALIVE_MS,
    ),
  });
  const pages = [...routes].flatMap(([key, served]) => pageFilesOf(served, assignment[key] ?? ''));
  return {
    config,
    files: new Map([[LUA_FILE, luaScript(buffersOf(settings))], ...pages]),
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
  return backendSection({ route });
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

/** HAProxy's limit. */
const WEIGHT_MAX = 256;

/**
 * One failed connection takes a task out, and checks bring it back. Tasks that are up are hardly checked, because every
 * node would check every task.
 */
const HEALTH =
  'check observe layer4 error-limit 1 on-error mark-down rise 1 fall 1 inter 24h fastinter 250ms downinter 250ms';

const OPTIONS: Readonly<Record<RouteProtocol, string>> = {
  http: `${HEALTH} ${REUSE} ${POOL_OPTIONS}`,
  h2c: `${HEALTH} proto h2`,
  tls: HEALTH,
};

interface Weights {
  readonly canary: number;
  readonly other: number;
}

const EQUAL: Weights = { canary: 1, other: 1 };

const serversOf = memoize(
  new WeakMap<ServedRoute, readonly PlannedServer[]>(),
  ({ route, tasks, canary }): readonly PlannedServer[] => {
    if (route.redirectTo !== undefined) return [];
    const canaries = tasks.filter(({ isCanary }) => isCanary).length;
    const weights = weightsFor(canary?.percent, canaries, tasks.length - canaries);
    return tasks.map(({ id, address, port, isCanary }) => ({
      name: id,
      address,
      port,
      weight: isCanary ? weights.canary : weights.other,
      options: OPTIONS[route.protocol],
    }));
  },
);

/** Returns the smallest weights that come closest to giving all canaries together their share. */
function weightsFor(percent: number | undefined, canaries: number, others: number): Weights {
  if (percent === undefined || canaries === 0 || others === 0) return EQUAL;
  if (percent === 0) return { canary: 0, other: 1 };
  if (percent === 100) return { canary: 1, other: 0 };
  const ratio = (percent * others) / ((100 - percent) * canaries);
  const errorOf = ({ canary, other }: Weights): number => Math.abs(canary / other - ratio);
  let best = EQUAL;
  for (let other = 1; other <= WEIGHT_MAX; other++) {
    const weights = { canary: Math.min(Math.max(Math.round(ratio * other), 1), WEIGHT_MAX), other };
    if (errorOf(weights) < errorOf(best)) best = weights;
  }
  return best;
}
