import { memoize } from '../../base/memoize.ts';
import { nameProblem, valueProblem } from '../settings/check.ts';
import { ROUTE_SETTINGS, routeLabel, splitRouteLabel } from '../settings/http-table.ts';
import { type RouteSettings, routeSettingsOf } from '../settings/read.ts';
import type { LabelMap } from '../specs.ts';
import { combinationProblem } from './combinations.ts';
import type { HttpRoute } from './route.ts';

/* Reads the routes of a service from its labels. Managers and nodes both use it. */

/** A route that is not served. Only releases before 0.4.0 stored such labels. */
export interface InvalidRoute {
  readonly name: string;
  /** Empty if their label is missing or invalid. */
  readonly hosts: readonly string[];
  readonly path: string;
  readonly problem: string;
}

interface ParsedRoutes {
  readonly valid: readonly HttpRoute[];
  readonly invalid: readonly InvalidRoute[];
}

type Labelled = { readonly labels?: LabelMap | undefined } | undefined;

const ROUTES_PER_SERVICE_MAX = 100;
const ROUTE_NAME = /^([a-zA-Z\d][\w-]{0,62})?$/;
const STICKY_COOKIE = 'shoal-task';
const NO_LABELS: LabelMap = {};

const parsed = memoize(new WeakMap<LabelMap, ParsedRoutes>(), parseRoutes);

/** Returns the valid routes of a service, sorted by name; the same array for the same labels. Never throws. */
export function routesOf(spec: Labelled): readonly HttpRoute[] {
  return parsed(spec?.labels ?? NO_LABELS).valid;
}

/** Returns the routes that `routesOf` leaves out, each with the reason. */
export function invalidRoutesOf(spec: Labelled): readonly InvalidRoute[] {
  return parsed(spec?.labels ?? NO_LABELS).invalid;
}

function parseRoutes(labels: LabelMap): ParsedRoutes {
  const valid: HttpRoute[] = [];
  const invalid: InvalidRoute[] = [];
  for (const [name, own] of labelsByRoute(labels)) {
    const settings = routeSettingsOf({ labels: own });
    const route = routeOf(name, settings);
    const problem = labelProblem(name, own) ?? combinationProblem(route, own) ?? siblingProblem(route, valid);
    if (problem === undefined) valid.push(route);
    else invalid.push({ name, hosts: route.hosts, path: route.path, problem });
    if (valid.length + invalid.length > ROUTES_PER_SERVICE_MAX) break;
  }
  return invalid.length === 0 ? { valid, invalid } : withoutExposed({ valid, invalid });
}

/** Leaves out the routes that share a host with an invalid one: they would get its requests, without its protection. */
function withoutExposed({ valid, invalid }: ParsedRoutes): ParsedRoutes {
  const closed = new Set(invalid.flatMap(({ hosts }) => hosts));
  const exposed = valid.filter(({ hosts }) => hosts.some((host) => closed.has(host)));
  const problem = 'another route of the service has the same host, and is invalid';
  return {
    valid: valid.filter((route) => !exposed.includes(route)),
    invalid: [...invalid, ...exposed.map(({ name, hosts, path }) => ({ name, hosts, path, problem }))],
  };
}

/** Returns the labels of each route as the unnamed route would have them, sorted by the route's name. */
function labelsByRoute(labels: LabelMap): [string, LabelMap][] {
  const routes = new Map<string, Record<string, string>>();
  for (const [label, value] of Object.entries(labels)) {
    const parts = splitRouteLabel(label);
    if (parts === undefined) continue;
    const own = routes.get(parts.route) ?? {};
    own[parts.unnamed] = value;
    routes.set(parts.route, own);
  }
  shareMaintenance(routes);
  return [...routes].sort(([a], [b]) => (a < b ? -1 : 1));
}

/** The maintenance of the unnamed route is that of the service. It applies to each route that sends requests to tasks. */
function shareMaintenance(routes: Map<string, Record<string, string>>): void {
  const { label } = ROUTE_SETTINGS.inMaintenance;
  const { [label]: value, ...others } = routes.get('') ?? {};
  if (value === undefined) return;
  const answered = [...routes].filter(([name, labels]) => {
    const { protocol, redirectTo } = routeSettingsOf({ labels: { ...labels } });
    return name !== '' && protocol !== 'tls' && redirectTo === undefined;
  });
  for (const [, own] of answered) own[label] ??= value;
  if (answered.length > 0 && Object.keys(others).length === 0) routes.delete('');
}

function labelProblem(name: string, own: LabelMap): string | undefined {
  for (const [unnamed, value] of Object.entries(own)) {
    const label = routeLabel(name, unnamed);
    const problem = nameProblem('service', label) ?? valueProblem('service', label, value);
    if (problem !== undefined) return problem;
    if (!ROUTE_NAME.test(name))
      return `invalid label ${label}: expected the name of a route of at most 63 letters, digits, - and _, found ${JSON.stringify(name)}`;
  }
  return undefined;
}

function siblingProblem({ name, hosts, path }: HttpRoute, others: readonly HttpRoute[]): string | undefined {
  const hostLabel = (route: string): string => routeLabel(route, ROUTE_SETTINGS.hosts.label);
  if (others.length >= ROUTES_PER_SERVICE_MAX)
    return `label ${hostLabel(name)}: a service can have at most ${ROUTES_PER_SERVICE_MAX} routes`;
  const own = new Set(hosts);
  for (const other of others) {
    const host = other.path === path ? other.hosts.find((each) => own.has(each)) : undefined;
    if (host !== undefined)
      return `labels ${hostLabel(other.name)} and ${hostLabel(name)} both route ${host}${path}: give one of the routes another host or path`;
  }
  return undefined;
}

function routeOf(name: string, settings: RouteSettings): HttpRoute {
  const {
    invalidLabels: _reported,
    hosts = [],
    sticky,
    hsts,
    allowsUnencrypted: _obsolete,
    ...others
  } = settings;
  const fields = {
    ...others,
    name,
    hosts,
    stickyCookie: sticky === true ? defaultCookie(others.path) : sticky || undefined,
    hsts: hsts || undefined,
  } satisfies { [Key in keyof Required<HttpRoute>]: HttpRoute[Key] };
  const present = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(present) as unknown as HttpRoute;
}

/** Routes of one host have different cookies, because each would overwrite the other's. */
function defaultCookie(path: string): string {
  return path === '/' ? STICKY_COOKIE : STICKY_COOKIE + path.replace(/\W/g, '-');
}
