import { invalidRoutesOf } from '#proto/types/ingress/labels.ts';
import { ROUTE_SETTINGS, routeLabel } from '#proto/types/settings/http-table.ts';
import { isJob, type LabelMap, type ServiceSpec } from '#proto/types/specs.ts';
import type { EntryPoint, StaticSetup } from './entry-points.ts';
import {
  type Effect,
  effectOf,
  type Middleware,
  mayProtect,
  middlewaresOf,
  type RouteValues,
} from './middlewares.ts';
import { parseRule, type Rule } from './rules.ts';
import {
  hasSection,
  isTrue,
  listAt,
  nameInLabels,
  objectsBelow,
  type Settings,
  settingsOfLabels,
  Untranslatable,
} from './settings.ts';

/* Reads the HTTP routers of Traefik's labels, and translates each by itself. */

export interface Router {
  readonly name: string;
  readonly spec: ServiceSpec;
  readonly settings: Settings;
  readonly rule: Rule;
  /** Among the routers that match a request, Traefik takes the one with the highest priority. */
  readonly priority: number;
  /** Its public entry points. */
  readonly entryPoints: readonly EntryPoint[];
  readonly middlewares: readonly Middleware[];
  readonly servesTls: boolean;
  readonly servesPlain: boolean;
  /** Whether it may refuse requests that a router with a lower priority would let through. */
  readonly isGuard: boolean;
}

/** A router's translation for one of its paths. */
export interface Draft {
  readonly values: RouteValues;
  readonly effects: readonly Effect[];
}

export function routersOf(
  spec: ServiceSpec,
  setup: StaticSetup,
  defined: ReadonlyMap<string, Settings>,
): Router[] {
  return [...objectsBelow(settingsOfLabels(spec.labels), 'http.routers')].map(([name, settings]) => {
    const entryPoints = entryPointsOf(settings, setup).filter(({ isPublic }) => isPublic);
    const references = [...entryPoints.flatMap((one) => one.middlewares), ...listAt(settings, 'middlewares')];
    const middlewares = middlewaresOf(references, defined);
    const rule = settings.get('rule') ?? '';
    const hasTls = hasSection(settings, 'tls');
    const target = settings.get('service') ?? '';
    const refuses =
      middlewares.some(mayProtect) ||
      tlsOptionsOf({ settings, entryPoints }) !== undefined ||
      (target === 'noop@internal' && middlewares.length === 0);
    return {
      ...{ name, spec, settings, entryPoints, middlewares, rule: parseRule(rule) },
      priority: Number(settings.get('priority')) || rule.length,
      servesTls: hasTls || entryPoints.some((one) => one.hasTls),
      servesPlain: !hasTls && entryPoints.some((one) => !one.hasTls && !one.redirects),
      isGuard: refuses && !/^(api|dashboard)@internal$/.test(target) && !isOnlyPrivate(settings, setup),
    };
  });
}

function entryPointsOf(settings: Settings, { entryPoints }: StaticSetup): EntryPoint[] {
  const names = listAt(settings, 'entrypoints');
  if (names.length > 0) return names.flatMap((name) => entryPoints.get(name.toLowerCase()) ?? []);
  const all = [...entryPoints.values()];
  return all.some(({ isDefault }) => isDefault) ? all.filter(({ isDefault }) => isDefault) : all;
}

/** Whether the router is known to get no request from ports 80 and 443. */
function isOnlyPrivate(settings: Settings, setup: StaticSetup): boolean {
  return setup.isKnown && entryPointsOf(settings, setup).every(({ isPublic }) => !isPublic);
}

function tlsOptionsOf({
  settings,
  entryPoints,
}: Pick<Router, 'settings' | 'entryPoints'>): string | undefined {
  return settings.get('tls.options') ?? entryPoints.find((one) => one.tlsOptions !== undefined)?.tlsOptions;
}

/** Whether the router only sends clients to HTTPS, which every route does by itself. */
export function onlyRedirects({ servesTls, servesPlain, entryPoints, middlewares }: Router): boolean {
  if (servesTls || entryPoints.length === 0) return false;
  const isRedirect = ({ type, options }: Middleware): boolean =>
    (type === 'redirectscheme' && options.get('scheme') === 'https') || isTrue(options.get('sslredirect'));
  return !servesPlain || middlewares.some(isRedirect);
}

const ROUTER_OPTIONS =
  /^(rule|rulesyntax|priority|service|(entrypoints|middlewares)(\[\d+\])?|(tls|observability)(\..*)?)$/;

/** Returns the translation of a router for each of its paths. Throws Untranslatable. */
export function draftsOf(router: Router): ReadonlyMap<string, Draft> {
  const problem = routerProblem(router) ?? (isJob(router.spec.mode) ? 'a job cannot have routes' : undefined);
  if (problem !== undefined) throw new Untranslatable(problem);
  const scopesByPath = Map.groupBy(router.rule.scopes, ({ path }) => path);
  const drafts = [...scopesByPath].map(([path, scopes]) => {
    const effects = [...balancerEffects(router), ...router.middlewares.map((one) => effectOf(one, path))];
    const values = { ...(path !== '/' && { path }), ...combined(effects) };
    const hosts = scopes.map(({ host }) => host).join(',');
    // The service behind forward authentication is found later.
    const auth = effects.some(({ authUrl }) => authUrl !== undefined) && { forwardAuth: 'auth' };
    const [invalid] = invalidRoutesOf({ labels: labelsOf('', { hosts, ...values, ...auth }) });
    if (invalid !== undefined) throw new Untranslatable(invalid.problem);
    return [path, { values, effects }] as const;
  });
  return new Map(drafts);
}

export function labelsOf(route: string, values: RouteValues): LabelMap {
  const entries = Object.entries(values) as [keyof RouteValues, string][];
  return Object.fromEntries(
    entries.map(([key, value]) => [routeLabel(route, ROUTE_SETTINGS[key].label), value]),
  );
}

function routerProblem(router: Router): string | undefined {
  const { settings, rule, entryPoints } = router;
  if (!settings.has('rule')) return 'it has no rule';
  if (rule.unsupported !== undefined)
    return `its rule has ${rule.unsupported}, and routes have only host names and path prefixes`;
  if (rule.scopes.length === 0 || rule.scopes.some(({ host }) => host === undefined))
    return 'its rule does not name a host for every request';
  if (entryPoints.length === 0) return 'none of its entry points is known to be public at port 80 or 443';
  const tlsOptions = tlsOptionsOf(router);
  if (tlsOptions !== undefined) return `its TLS options ${tlsOptions} may ask for certificates of clients`;
  const unknown = [...settings.keys()].find((key) => !ROUTER_OPTIONS.test(key));
  return unknown && `Shoal cannot translate its option ${unknown}`;
}

const BALANCER_OPTIONS =
  /^loadbalancer\.(server\.(port|scheme)|sticky(\.cookie(\.(name|secure|httponly))?)?)$/;

/** Returns the effects of the router's service in Traefik's sense: how requests reach the tasks. */
function balancerEffects({ spec, settings }: Router): Effect[] {
  const all = objectsBelow(settingsOfLabels(spec.labels), 'http.services');
  const named = settings.get('service');
  const [only = new Map<string, string>(), ...others] = all.values();
  const balancer = named === undefined ? only : all.get(nameInLabels(named) ?? '');
  if (balancer === undefined) throw new Untranslatable(`it leads to ${named}, not to this service's tasks`);
  if (named === undefined && others.length > 0) throw new Untranslatable('it names none of several services');
  const scheme = balancer.get('loadbalancer.server.scheme') ?? 'http';
  if (scheme !== 'http' && scheme !== 'h2c')
    throw new Untranslatable(`routes do not reach tasks by ${scheme}`);
  const unknown = [...balancer.keys()].filter((key) => !BALANCER_OPTIONS.test(key));
  const elsewhere = unknown.find((key) => !key.startsWith('loadbalancer.') || key.endsWith('.url'));
  if (elsewhere !== undefined)
    throw new Untranslatable(`Shoal cannot translate the option ${elsewhere} of its service`);
  const port = balancer.get('loadbalancer.server.port');
  const isSticky =
    hasSection(balancer, 'loadbalancer.sticky.cookie') || isTrue(balancer.get('loadbalancer.sticky'));
  const values = {
    ...(port !== undefined && { port }),
    ...(scheme === 'h2c' && { protocol: scheme }),
    ...(isSticky && { sticky: balancer.get('loadbalancer.sticky.cookie.name') ?? 'true' }),
  };
  return [{ values }, ...unknown.map((key) => ({ note: `the option ${key} is left out` }))];
}

/** Returns the values of all effects. Lists of headers are joined; a route has every other setting only once. */
function combined(effects: readonly Effect[]): RouteValues {
  if (effects.filter(({ authUrl }) => authUrl !== undefined).length > 1)
    throw new Untranslatable('a route asks only one service for forward authentication');
  const all: RouteValues = {};
  for (const [key, value] of effects.flatMap(
    ({ values }) => Object.entries(values ?? {}) as [keyof RouteValues, string][],
  )) {
    const earlier = all[key];
    const isList = key === 'requestHeaders' || key === 'responseHeaders';
    if (earlier !== undefined && !isList && (earlier !== value || key === 'stripsPath'))
      throw new Untranslatable(`two of its middlewares need the label ${ROUTE_SETTINGS[key].label}`);
    all[key] = earlier !== undefined && isList ? `${earlier} | ${value}` : value;
  }
  return all;
}
