import { parse } from 'yaml';
import type { ContainerSpec, PortConfig, ServiceSpec } from '#proto/types/specs.ts';
import type { SwarmFile } from './files.ts';
import { below, hasSection, isTrue, listAt, objectsBelow, type Settings } from './settings.ts';

/* What Traefik's static configuration adds to routers: its entry points can be private, and can have middlewares. */

export interface EntryPoint {
  /** Whether every client reaches it, at port 80 or 443. */
  readonly isPublic: boolean;
  readonly hasTls: boolean;
  /** All its requests are redirected to another entry point. */
  readonly redirects: boolean;
  /** Routers without a list of entry points use only those with this flag, if there are any. */
  readonly isDefault: boolean;
  readonly middlewares: readonly string[];
  readonly tlsOptions: string | undefined;
}

export interface StaticSetup {
  readonly entryPoints: ReadonlyMap<string, EntryPoint>;
  /** Whether services without `traefik.enable` are served. */
  readonly exposesByDefault: boolean;
  /** False if the entry points are guessed from their names. */
  readonly isKnown: boolean;
  /** Traefik is published only at other ports than 80 and 443. Its ports in the container then tell which are public. */
  readonly isMoved: boolean;
}

const PLAIN: EntryPoint = {
  ...{ isPublic: true, hasTls: false, redirects: false, isDefault: false },
  ...{ middlewares: [], tlsOptions: undefined },
};
const USUAL_ENTRY_POINTS = new Map<string, EntryPoint>([
  ...['web', 'http'].map((name) => [name, { ...PLAIN, isDefault: true }] as const),
  ...['websecure', 'web-secure', 'https'].map((name) => [name, { ...PLAIN, hasTls: true }] as const),
]);

export function isTraefik({ task }: ServiceSpec): boolean {
  return /(^|\/)traefik([:@]|$)/.test(task.container.image);
}

export function isIngressPort({ protocol, publishedPort }: PortConfig): boolean {
  return protocol === 'tcp' && (publishedPort === 80 || publishedPort === 443);
}

/** Returns the entry points of the swarm's Traefik services; the usual ones if no configuration can be read. */
export function staticSetupOf(specs: readonly ServiceSpec[], configs: readonly SwarmFile[]): StaticSetup {
  const proxies = specs
    .filter(isTraefik)
    .map((spec) => ({ spec, settings: staticSettings(spec.task.container, configs) }));
  const published = proxies.flatMap(({ spec }) => spec.endpoint?.ports ?? []);
  const isMoved = published.length > 0 && !published.some(isIngressPort);
  const entryPoints = new Map<string, EntryPoint>();
  for (const { spec, settings } of proxies)
    for (const [name, own] of objectsBelow(settings, 'entrypoints'))
      entryPoints.set(
        name,
        stricter(entryPointOf(own, isMoved ? [] : (spec.endpoint?.ports ?? [])), entryPoints.get(name)),
      );
  if (entryPoints.size === 0)
    return { entryPoints: USUAL_ENTRY_POINTS, exposesByDefault: false, isKnown: false, isMoved };
  return {
    entryPoints,
    isMoved,
    exposesByDefault: proxies.every(({ settings }) => exposesByDefault(settings)),
    isKnown: proxies.every(({ settings }) => below(settings, 'entrypoints').size > 0),
  };
}

function exposesByDefault(settings: Settings): boolean {
  return ['swarm', 'docker'].every((provider) => {
    const own = below(settings, `providers.${provider}`);
    return isTrue(own.get('exposedbydefault') ?? 'true') && !own.has('constraints');
  });
}

function entryPointOf(settings: Settings, ports: readonly PortConfig[]): EntryPoint {
  const port = Number(/^(?:0\.0\.0\.0|\[::\])?:(\d+)(?:\/tcp)?$/.exec(settings.get('address') ?? '')?.[1]);
  const reachedAt =
    ports.length === 0
      ? [port]
      : ports.filter((one) => one.targetPort === port).map((one) => one.publishedPort);
  return {
    isPublic: reachedAt.some((each) => each === 80 || each === 443),
    hasTls: hasSection(settings, 'http.tls'),
    redirects: below(settings, 'http.redirections').size > 0,
    isDefault: isTrue(settings.get('asdefault')),
    middlewares: listAt(settings, 'http.middlewares'),
    tlsOptions: settings.get('http.tls.options'),
  };
}

/** If two Traefik services have an entry point of one name, a router may belong to either. */
function stricter(one: EntryPoint, other: EntryPoint | undefined): EntryPoint {
  if (other === undefined) return one;
  return {
    ...one,
    isPublic: one.isPublic && other.isPublic,
    middlewares: [...one.middlewares, ...other.middlewares],
    tlsOptions: one.tlsOptions ?? other.tlsOptions,
  };
}

/** Traefik uses the first of these that it has: a file, arguments, variables. Only a file in a config can be read here. */
function staticSettings(container: ContainerSpec, configs: readonly SwarmFile[]): Settings {
  const { command = [], args = [], env = [] } = container;
  const flags = pairsIn([...command, ...args], /^--([^=]+)(?:=(.*))?$/s);
  const isFile = (path = ''): boolean =>
    path === flags.get('configfile') || /(^|\/)traefik\.(ya?ml|toml)$/.test(path);
  const reference = container.configs?.find(({ target }) => isFile(target?.name));
  const data = configs.find(({ Spec }) => Spec.Name === reference?.name)?.Spec.Data;
  if (data !== undefined) return settingsOfYaml(Buffer.from(data, 'base64').toString());
  if (flags.has('configfile') || container.mounts?.some(({ target }) => isFile(target))) return new Map();
  const variables = [...pairsIn(env, /^TRAEFIK_(\w+)=(.*)$/s)];
  return flags.size > 0 ? flags : new Map(variables.map(([key, value]) => [key.replaceAll('_', '.'), value]));
}

function pairsIn(words: readonly string[], pattern: RegExp): Settings {
  const matches = words.map((word) => pattern.exec(word)).filter((match) => match !== null);
  return new Map(matches.map(([, key = '', value = 'true']) => [key.toLowerCase(), value]));
}

/** Returns no settings for other text, such as TOML. */
function settingsOfYaml(text: string): Settings {
  try {
    return new Map(flattened('', parse(text, { logLevel: 'error' })));
  } catch {
    return new Map();
  }
}

function flattened(key: string, value: unknown): [string, string][] {
  if (Array.isArray(value)) return [[key, value.map(String).join(',')]];
  if (typeof value !== 'object') return [[key, String(value as string)]];
  const entries = Object.entries(value ?? {});
  if (entries.length === 0) return [[key, 'true']];
  return entries.flatMap(([name, inner]) => flattened(`${key}${key && '.'}${name.toLowerCase()}`, inner));
}
