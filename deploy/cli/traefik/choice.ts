import { authRouteOf } from '#proto/types/ingress/references.ts';
import { FORWARD_AUTH } from '#proto/types/settings/http-types.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import { shortName, stackOf } from '#proto/types/stacks.ts';
import type { RouteValues } from './middlewares.ts';
import { type Draft, draftsOf, labelsOf, onlyRedirects, type Router } from './routers.ts';
import { type Scope, scopesOverlap } from './rules.ts';
import { Untranslatable } from './settings.ts';

/*
 * Chooses the routers that become routes. A router that is left out may have protected requests which another router also
 * matches; that router is then left out, too.
 */

export interface ChoiceOpts {
  /** Returns the name that a service has after the import. */
  readonly newNameOf: (spec: ServiceSpec) => string;
}

export interface ChosenRoute {
  readonly router: Router;
  readonly draft: Draft;
  readonly values: RouteValues;
}

export interface Choice {
  readonly routes: readonly ChosenRoute[];
  /** The routers without a route, each with the reason. */
  readonly refused: ReadonlyMap<Router, string>;
}

/** A translated router's wish for one host and path. */
interface Claim extends Required<Scope> {
  readonly router: Router;
  readonly draft: Draft;
}

export function chooseRoutes(routers: readonly Router[], opts: ChoiceOpts): Choice {
  const refused = new Map<Router, string>();
  const serving = routers.filter((router) => !onlyRedirects(router));
  const claims = serving.flatMap((router) => claimsOf(router, refused));
  for (;;) {
    const left = claims.filter(({ router }) => !refused.has(router));
    const routes = routesOf(left.filter((claim) => overrulingOf(claim, left) === undefined));
    const guards = [...refused.keys()].filter(({ isGuard }) => isGuard);
    const problems = routes.map((route) => exposure(route, guards) ?? authProblem(route, routes));
    for (const [at, { router }] of routes.entries()) {
      const problem = problems[at];
      if (problem !== undefined) refused.set(router, problem);
    }
    if (problems.every((problem) => problem === undefined))
      return {
        routes: routes.map((route) => withAuth(route, routes, opts)),
        refused: withOverruled(refused, left, routes),
      };
  }
}

/** Returns the labels of a service's routes. A single route needs no name. */
export function labelsOfRoutes(routes: readonly ChosenRoute[]): LabelMap {
  const names = new Set<string>();
  const labels = routes.map(({ router, values }) => {
    const base = routes.length === 1 ? '' : router.name.replace(/^[^a-z\d]|[^\w-]/g, 'x').slice(0, 50);
    let name = base;
    for (let count = 2; names.has(name); count++) name = `${base}-${count}`;
    names.add(name);
    return labelsOf(name, values);
  });
  return Object.fromEntries(labels.flatMap((each) => Object.entries(each)));
}

function claimsOf(router: Router, refused: Map<Router, string>): Claim[] {
  try {
    const drafts = draftsOf(router);
    return router.rule.scopes.map(({ host = '', path }) => ({
      router,
      host,
      path,
      draft: drafts.get(path) as Draft,
    }));
  } catch (error) {
    if (!(error instanceof Untranslatable)) throw error;
    refused.set(router, error.message);
    return [];
  }
}

/** Returns the claim to which Traefik sends all requests of this one. Routes would prefer the longer path instead. */
function overrulingOf(claim: Claim, all: readonly Claim[]): Claim | undefined {
  const { router, host, path } = claim;
  return all.find(
    (other) =>
      other.host === host &&
      path.startsWith(other.path) &&
      other.router.priority > router.priority &&
      other.router.servesTls === router.servesTls,
  );
}

/** Adds the routers whose requests go to another router. */
function withOverruled(
  refused: ReadonlyMap<Router, string>,
  claims: readonly Claim[],
  routes: readonly ChosenRoute[],
): Map<Router, string> {
  const overruled = claims.flatMap((claim) => {
    const isRival = (route: ChosenRoute): boolean =>
      route.router.spec !== claim.router.spec &&
      scopesOf(route).some(({ host, path }) => host === claim.host && path === claim.path);
    const other = (overrulingOf(claim, claims) ?? routes.find(isRival))?.router.name;
    const reason = `router ${other} takes the requests for ${claim.host}${claim.path}`;
    return other === undefined ? [] : [[claim.router, reason] as const];
  });
  return new Map([...refused, ...overruled]);
}

/** Returns one route for each router and path. A host and path have one route for both HTTP and HTTPS. */
function routesOf(claims: readonly Claim[]): ChosenRoute[] {
  const rank = ({ router }: Claim): number => 2 * Number(router.servesTls) + Number(router.isGuard);
  const winners = [...Map.groupBy(claims, ({ host, path }) => host + path).values()].map((rivals) => {
    const best = rivals.reduce((one, other) => (rank(other) > rank(one) ? other : one));
    return { ...best, servesPlain: rivals.some((rival) => servesPlainLike(rival, best)) };
  });
  const byDraft = [...Map.groupBy(winners, ({ draft }) => draft)];
  return byDraft.map(([draft, own]) => {
    const hosts = own.map(({ host }) => host).join(',');
    const https = own.every(({ servesPlain }) => servesPlain) && { https: 'optional' };
    return { router: (own[0] as Claim).router, draft, values: { hosts, ...draft.values, ...https } };
  });
}

/** Whether a claim serves plain HTTP in the same way in which the chosen one serves its requests. */
function servesPlainLike({ router, draft }: Claim, chosen: Claim): boolean {
  if (!router.servesPlain || draft.effects.some(({ redirectsToHttps }) => redirectsToHttps)) return false;
  const textOf = (one: Draft): string => JSON.stringify([one.values, authUrlOf(one)]);
  return router.spec === chosen.router.spec && textOf(draft) === textOf(chosen.draft);
}

export function scopesOf({ values: { hosts = '', path = '/' } }: ChosenRoute): Scope[] {
  return hosts.split(',').map((host) => ({ host, path }));
}

/** Returns a problem if the route would take requests that a router without a route has protected. */
function exposure(route: ChosenRoute, guards: readonly Router[]): string | undefined {
  const guard = guards.find(
    ({ priority, rule }) =>
      priority >= route.router.priority &&
      rule.scopes.some((scope) => scopesOf(route).some((own) => scopesOverlap(scope, own))),
  );
  return (
    guard &&
    `it would serve requests without the protection of router ${guard.name} of service ${guard.spec.name}`
  );
}

function authUrlOf({ effects }: Draft): string | undefined {
  return effects.find(({ authUrl }) => authUrl !== undefined)?.authUrl;
}

function authProblem(route: ChosenRoute, routes: readonly ChosenRoute[]): string | undefined {
  const url = authUrlOf(route.draft);
  if (url === undefined || authTargetOf(route, routes) !== undefined) return undefined;
  return 'its forward authentication does not ask a service that has a route to that port';
}

function withAuth(
  route: ChosenRoute,
  routes: readonly ChosenRoute[],
  { newNameOf }: ChoiceOpts,
): ChosenRoute {
  const target = authTargetOf(route, routes);
  if (target === undefined) return route;
  return { ...route, values: { ...route.values, forwardAuth: newNameOf(target.spec) + target.path } };
}

/** Returns the service and path that the route's address of forward authentication names, if a route can ask them. */
function authTargetOf(
  { draft }: ChosenRoute,
  routes: readonly ChosenRoute[],
): { readonly spec: ServiceSpec; readonly path: string } | undefined {
  const url = URL.parse(authUrlOf(draft) ?? '');
  if (url?.protocol !== 'http:' || url.username !== '') return undefined;
  const specs = new Set(routes.map(({ router }) => router.spec));
  const [spec, ...others] = [...specs].filter((one) => namesOf(one).includes(url.hostname));
  if (spec === undefined || others.length > 0) return undefined;
  const labels = labelsOfRoutes(routes.filter(({ router }) => router.spec === spec));
  const path = url.pathname + url.search;
  const isSamePort = authRouteOf({ labels })?.port === Number(url.port || 80);
  return isSamePort && FORWARD_AUTH.parse(`auth${path}`) !== undefined ? { spec, path } : undefined;
}

/** Returns the names by which containers find a service. */
function namesOf({ name, labels, task }: ServiceSpec): string[] {
  const aliases = (task.networks ?? []).flatMap((network) => network.aliases ?? []);
  return [name, shortName(stackOf(labels) ?? '', name), ...aliases].map((each) => each.toLowerCase());
}
