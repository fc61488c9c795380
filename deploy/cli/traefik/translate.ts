import { shellLine } from '#proto/base/text.ts';
import { parseUsers } from '#proto/types/ingress/users.ts';
import { ROUTE_PREFIX } from '#proto/types/settings/http-table.ts';
import type { LabelMap, PortConfig, ServiceSpec } from '#proto/types/specs.ts';
import {
  type Choice,
  type ChoiceOpts,
  type ChosenRoute,
  chooseRoutes,
  labelsOfRoutes,
  scopesOf,
} from './choice.ts';
import { isIngressPort, isTraefik, type StaticSetup, staticSetupOf } from './entry-points.ts';
import type { ComposedFile, SwarmFile } from './files.ts';
import { fileNameOf } from './files.ts';
import type { Effect } from './middlewares.ts';
import { onlyRedirects, type Router, routersOf } from './routers.ts';
import { scopesOverlap } from './rules.ts';
import { isTrue, objectsBelow, type Settings, settingsOfLabels } from './settings.ts';

/* Translates the Traefik labels of a swarm's services to routes. Pure. */

export interface TranslationOpts extends ChoiceOpts {
  readonly configs: readonly SwarmFile[];
  /** Leaves ports 80 and 443 to the services that publish them. */
  readonly keepsPorts?: boolean;
}

export interface TranslatedService {
  readonly spec: ServiceSpec;
  /** The labels that `spec` has gained. */
  readonly routeLabels: LabelMap;
  /** What has no route, or works differently than with Traefik. */
  readonly notes: readonly string[];
  /** The secrets of basic authentication that the routes need. */
  readonly secrets: readonly Omit<ComposedFile, 'entry'>[];
}

/** Returns the services with their routes, in the same order. They keep their Traefik labels. */
export function translateTraefik(specs: readonly ServiceSpec[], opts: TranslationOpts): TranslatedService[] {
  const setup = staticSetupOf(specs, opts.configs);
  const enabled = specs.filter((spec) => isEnabled(spec, setup));
  const middlewares = middlewaresIn(enabled);
  const routers = enabled.filter(hasNoRoutes).flatMap((spec) => routersOf(spec, setup, middlewares));
  const choice = chooseRoutes(routers, opts);
  return specs.map((spec) => {
    const routes = choice.routes.filter(({ router }) => router.spec === spec);
    const secrets = routes
      .flatMap(({ draft }) => draft.effects.flatMap(({ secret }) => secret ?? []))
      .map(secretOf);
    const taken =
      choice.routes.length > 0 && !opts.keepsPorts ? (spec.endpoint?.ports ?? []).filter(isIngressPort) : [];
    const notes = [
      ...labelNotes(spec, setup),
      ...routers.filter((router) => router.spec === spec).flatMap((router) => refusalOf(router, choice)),
      ...routes.flatMap((route) => routeNotes(route, choice.routes)),
      ...secrets.flatMap(({ note }) => note ?? []),
      ...taken.map((port) => portNote(spec, port)),
      ...(routes[0] !== undefined && routes[0] === choice.routes[0] ? setupNotes(setup) : []),
    ];
    const routed = withRoutes(isTraefik(spec) ? withoutPorts(spec, taken) : spec, routes);
    return { spec: routed, routeLabels: labelsOfRoutes(routes), notes, secrets };
  });
}

const UNKNOWN_SETUP =
  "Traefik's static configuration could not be read. If its entry points have middlewares or TLS options, or are not public, add such protection to all routes before you deploy them";

const MOVED_SETUP =
  'Traefik is published at other ports than 80 and 443, where all clients reach the routes. To keep its ports, set the labels shoal.ingress.http-port and https-port of the swarm before you deploy';

function setupNotes({ isKnown, isMoved }: StaticSetup): string[] {
  return [...(isKnown ? [] : [UNKNOWN_SETUP]), ...(isMoved ? [MOVED_SETUP] : [])];
}

function isEnabled({ labels }: ServiceSpec, { exposesByDefault }: StaticSetup): boolean {
  const value = settingsOfLabels(labels).get('enable');
  return value === undefined ? exposesByDefault : isTrue(value);
}

function hasNoRoutes({ labels = {} }: ServiceSpec): boolean {
  return !Object.keys(labels).some((label) => label.startsWith(ROUTE_PREFIX));
}

/** Returns the middlewares of all services. Like Traefik, drops one that two services define differently. */
function middlewaresIn(specs: readonly ServiceSpec[]): ReadonlyMap<string, Settings> {
  const all = specs.flatMap(({ labels }) => [...objectsBelow(settingsOfLabels(labels), 'http.middlewares')]);
  const textOf = (settings: Settings): string => JSON.stringify([...settings].sort());
  const agreed = [...Map.groupBy(all, ([name]) => name).values()].filter(
    (definitions) => new Set(definitions.map(([, settings]) => textOf(settings))).size === 1,
  );
  return new Map(agreed.flat());
}

/** Returns notes on the labels from which no HTTP router is read. */
function labelNotes(spec: ServiceSpec, setup: StaticSetup): string[] {
  const settings = settingsOfLabels(spec.labels);
  const keys = [...settings.keys()];
  const has = (pattern: RegExp): boolean => keys.some((key) => pattern.test(key));
  if (!hasNoRoutes(spec) || (settings.has('enable') && !isEnabled(spec, setup))) return [];
  const hasRouters = has(/^http\.routers\./);
  const notes: readonly (readonly [applies: boolean, text: string])[] = [
    [
      hasRouters && !isEnabled(spec, setup),
      'its Traefik routers get no routes: it lacks traefik.enable=true',
    ],
    [
      !hasRouters && has(/^http\.services\./) && !isTraefik(spec),
      'it gets no route: no Traefik router is in its labels',
    ],
    [has(/^([\w-]+\.)?frontend\./), 'it gets no route: the labels of Traefik 1 are not translated'],
    [
      has(/^(tcp|udp)\.routers\./),
      `its TCP and UDP routers are not translated: publish the ports, or pass TLS through with ${ROUTE_PREFIX}protocol=tls`,
    ],
  ];
  return notes.filter(([applies]) => applies).map(([, text]) => text);
}

function refusalOf(router: Router, { routes, refused }: Choice): string[] {
  const isServed = (): boolean =>
    routes
      .flatMap(scopesOf)
      .some((served) => router.rule.scopes.some((scope) => scopesOverlap(scope, served)));
  const unserved = onlyRedirects(router) && !isServed() ? 'it only redirects to HTTPS' : undefined;
  const reason = refused.get(router) ?? unserved;
  return reason === undefined ? [] : [`Traefik router ${router.name} gets no route: ${reason}`];
}

function routeNotes(route: ChosenRoute, all: readonly ChosenRoute[]): string[] {
  const { router, draft, values } = route;
  const { path = '/' } = values;
  const hasWider = (): boolean =>
    all.some(
      (other) =>
        (other.values.path ?? '/').length < path.length &&
        scopesOf(other).some((wider) => scopesOf(route).some((own) => scopesOverlap(wider, own))),
    );
  const prefixNote = `the route protects ${path} and the paths below it. Unlike with Traefik, ${path}.php or ${path}2 go to the route with the shorter path`;
  const notes = [
    ...draft.effects.flatMap(({ note }) => note ?? []),
    ...(router.isGuard && hasWider() ? [prefixNote] : []),
  ];
  return notes.map((note) => `Traefik router ${router.name}: ${note}`);
}

/** A secret whose users cannot be copied must be made by hand. Until it exists, the route is refused. */
function secretOf({
  name,
  users,
}: NonNullable<Effect['secret']>): TranslatedService['secrets'][number] & { readonly note?: string } {
  const creation = (path: string): string => shellLine(['docker', 'secret', 'create', name, path]);
  const problem = users === undefined ? 'Traefik reads them from a file' : parseUsers(users).problem;
  if (users === undefined || problem !== undefined)
    return { before: creation('FILE'), note: `the users for the secret ${name}: ${problem}` };
  const file = { path: `secrets/${fileNameOf(name)}`, data: Buffer.from(users) };
  return { before: creation(file.path), file };
}

function portNote(spec: ServiceSpec, { publishedPort }: PortConfig): string {
  return isTraefik(spec)
    ? `port ${publishedPort} is not published any more, because routes take Traefik's place; to keep it, use --keep-traefik`
    : `routes need its port ${publishedPort}: publish another one, or use --keep-traefik`;
}

function withoutPorts(spec: ServiceSpec, taken: readonly PortConfig[]): ServiceSpec {
  if (taken.length === 0) return spec;
  const { ports = [], ...endpoint } = spec.endpoint ?? {};
  const others = ports.filter((port) => !taken.includes(port));
  return { ...spec, endpoint: { ...endpoint, ...(others.length > 0 && { ports: others }) } };
}

function withRoutes(spec: ServiceSpec, routes: readonly ChosenRoute[]): ServiceSpec {
  return routes.length === 0 ? spec : { ...spec, labels: { ...spec.labels, ...labelsOfRoutes(routes) } };
}
