import { parseDuration } from '#proto/base/duration.ts';
import type { ROUTE_SETTINGS } from '#proto/types/settings/http-table.ts';
import {
  below,
  isTrue,
  listAt,
  nameInLabels,
  type Settings,
  Untranslatable,
  withoutIndex,
} from './settings.ts';

/* Translates Traefik's middlewares. One with an unknown type or option may be a protection, so its router gets no route. */

export interface Middleware {
  readonly name: string;
  /** Undefined if no label defines the middleware. */
  readonly type: string | undefined;
  readonly options: Settings;
}

export type RouteValues = Partial<Record<keyof typeof ROUTE_SETTINGS, string>>;

/** What a middleware adds to a route. */
export interface Effect {
  readonly values?: RouteValues;
  readonly redirectsToHttps?: boolean;
  /** The secret for basic authentication. `users` is absent if Traefik reads them from a file. */
  readonly secret?: { readonly name: string; readonly users?: string };
  /** The address of forward authentication. */
  readonly authUrl?: string;
  /** A difference to Traefik that the user should know of. */
  readonly note?: string;
}

interface Translator {
  /** Matches the options that `effect` applies, and those that make no difference to a route. */
  readonly options: RegExp;
  readonly effect: (middleware: Middleware, path: string) => Effect;
}

/** Limit on the middlewares of a router with those of its chains, which may contain themselves. */
const MIDDLEWARES_MAX = 100;

/** The types that refuse no request. */
const HARMLESS = /^(compress|headers|redirectregex|redirectscheme|retry|stripprefix)$/;

/** Returns the middlewares that these references name, with the members of chains in place of the chains. */
export function middlewaresOf(
  references: readonly string[],
  defined: ReadonlyMap<string, Settings>,
): Middleware[] {
  const found: Middleware[] = [];
  const waiting = [...references];
  for (let count = 0; waiting.length > 0; count++) {
    const name = waiting.shift() as string;
    const settings = count < MIDDLEWARES_MAX ? defined.get(nameInLabels(name) ?? '') : undefined;
    const [type, ...others] = new Set([...(settings?.keys() ?? [])].map((key) => key.split('.')[0]));
    if (settings === undefined || type === undefined || others.length > 0)
      found.push({ name, type: undefined, options: new Map() });
    else if (type === 'chain') waiting.unshift(...listAt(settings, 'chain.middlewares'));
    else found.push({ name: nameInLabels(name) ?? name, type, options: below(settings, type) });
  }
  return [...new Map(found.map((one) => [one.name, one])).values()];
}

export function mayProtect({ type = '', options }: Middleware): boolean {
  return !HARMLESS.test(type) || options.has('allowedhosts');
}

/** Returns what a middleware does on the route with this path. Throws Untranslatable. */
export function effectOf(middleware: Middleware, path: string): Effect {
  const { name, type, options } = middleware;
  if (type === undefined)
    throw new Untranslatable(`no label of an enabled service defines its middleware ${name}`);
  const translator = TRANSLATORS.get(type);
  if (translator === undefined)
    throw new Untranslatable(`Shoal has nothing like its middleware ${name} (${type})`);
  const unknown = [...options.keys()].find((key) => !translator.options.test(withoutIndex(key)));
  if (unknown !== undefined) throw unsupported(middleware, `the option ${unknown}`);
  return translator.effect(middleware, path);
}

function unsupported({ name, type }: Middleware, what: string): Untranslatable {
  return new Untranslatable(`Shoal cannot translate ${what} of its middleware ${name} (${type})`);
}

function stripPrefix(middleware: Middleware, path: string): Effect {
  const prefixes = listAt(middleware.options, 'prefixes').map((prefix) => prefix.replace(/\/$/, ''));
  const first = prefixes.find((prefix) => prefix.startsWith(path) || path.startsWith(prefix));
  if (first === undefined || first === '') return {};
  if (first !== path) throw unsupported(middleware, `the prefix ${first}, which is not the router's path,`);
  return { values: { stripsPath: 'true' } };
}

function allowList({ options }: Middleware): Effect {
  return { values: { allow: listAt(options, 'sourcerange').join(',') } };
}

function basicAuth({ name, options }: Middleware): Effect {
  const secret = `${name}-users`;
  const users = options.has('usersfile') ? {} : { users: `${listAt(options, 'users').join('\n')}\n` };
  const removal = isTrue(options.get('removeheader')) && { requestHeaders: 'Authorization:' };
  return { values: { basicAuthSecret: secret, ...removal }, secret: { name: secret, ...users } };
}

function forwardAuth({ options }: Middleware): Effect {
  const headers = listAt(options, 'authresponseheaders').join(',');
  return {
    authUrl: options.get('address') ?? '',
    values: headers === '' ? {} : { forwardAuthHeaders: headers },
  };
}

const RATE_UNITS = new Map([
  [1_000, 's'],
  [60_000, 'm'],
  [3_600_000, 'h'],
]);

function rateLimit(middleware: Middleware): Effect {
  const { name, options } = middleware;
  const average = options.get('average') ?? '0';
  if (average === '0') return {};
  const period = options.get('period') ?? '1s';
  const unit = RATE_UNITS.get(parseDuration(/^\d+$/.test(period) ? `${period}s` : period) ?? 0);
  if (unit === undefined) throw unsupported(middleware, `the period ${period}`);
  const note = `middleware ${name}: the limit of ${average}/${unit} has no separate burst, and counts at each node`;
  return { values: { rateLimit: `${average}/${unit}` }, note };
}

function buffering({ options }: Middleware): Effect {
  const bytes = options.get('maxrequestbodybytes') ?? '0';
  return bytes === '0' ? {} : { values: { bodyBytesMax: bytes } };
}

function redirectScheme(middleware: Middleware): Effect {
  const { options } = middleware;
  if (options.get('scheme') !== 'https' || (options.get('port') ?? '443') !== '443')
    throw unsupported(middleware, 'the scheme or port');
  return { redirectsToHttps: true };
}

/** The options of `headers` that set one header of answers. An option with a fixed value is a switch. */
const SECURITY_HEADERS: readonly (readonly [option: string, header: string, value?: string])[] = [
  ['framedeny', 'x-frame-options', 'DENY'],
  ['customframeoptionsvalue', 'x-frame-options'],
  ['contenttypenosniff', 'x-content-type-options', 'nosniff'],
  ['browserxssfilter', 'x-xss-protection', '1; mode=block'],
  ['contentsecuritypolicy', 'content-security-policy'],
  ['referrerpolicy', 'referrer-policy'],
  ['permissionspolicy', 'permissions-policy'],
];

function headers(middleware: Middleware): Effect {
  const { options } = middleware;
  const security = SECURITY_HEADERS.flatMap(([option, header, fixed]) => {
    const value = options.get(option) ?? '';
    return (fixed === undefined ? value !== '' : isTrue(value)) ? [[header, fixed ?? value] as const] : [];
  });
  const listOf = (all: Settings): string => {
    if ([...all.values()].some((value) => value.includes('|')))
      throw unsupported(middleware, 'a header with |');
    return [...all].map(([name, value]) => `${capitalized(name)}: ${value}`.trim()).join(' | ');
  };
  const values = {
    requestHeaders: listOf(below(options, 'customrequestheaders')),
    responseHeaders: listOf(new Map([...below(options, 'customresponseheaders'), ...security])),
    hsts: hstsOf(options),
  };
  const given = Object.fromEntries(Object.entries(values).filter(([, value]) => value !== ''));
  return { values: given, redirectsToHttps: isTrue(options.get('sslredirect')) };
}

function hstsOf(options: Settings): string {
  const seconds = options.get('stsseconds') ?? '0';
  const flags = ['includeSubDomains', 'preload'].filter((flag) =>
    isTrue(options.get(`sts${flag.toLowerCase()}`)),
  );
  return seconds === '0' ? '' : [`max-age=${seconds}`, ...flags].join('; ');
}

function capitalized(header: string): string {
  return header.replace(/(^|-)[a-z]/g, (start) => start.toUpperCase());
}

function leftOut({ name, type }: Middleware): Effect {
  return { note: `middleware ${name} (${type}) is left out` };
}

const ANY = /^/;
const HEADER_OPTIONS = new RegExp(
  `^(custom(request|response)headers\\..+|sts(seconds|includesubdomains|preload)|forcestsheader|sslredirect|${SECURITY_HEADERS.map(([option]) => option).join('|')})$`,
);

const TRANSLATORS = new Map<string, Translator>([
  ['stripprefix', { options: /^(prefixes|forceslash)$/, effect: stripPrefix }],
  ['ipallowlist', { options: /^(sourcerange|rejectstatuscode)$/, effect: allowList }],
  ['ipwhitelist', { options: /^sourcerange$/, effect: allowList }],
  ['basicauth', { options: /^(users|usersfile|realm|removeheader)$/, effect: basicAuth }],
  ['forwardauth', { options: /^(address|authresponseheaders|trustforwardheader)$/, effect: forwardAuth }],
  ['ratelimit', { options: /^(average|period|burst)$/, effect: rateLimit }],
  ['buffering', { options: /^(maxrequestbodybytes|mem\w+bodybytes|retryexpression)$/, effect: buffering }],
  ['redirectscheme', { options: /^(scheme|port|permanent)$/, effect: redirectScheme }],
  ['headers', { options: HEADER_OPTIONS, effect: headers }],
  ['compress', { options: ANY, effect: () => ({ values: { compresses: 'true' } }) }],
  // Every route tries failed connections again.
  ['retry', { options: ANY, effect: () => ({}) }],
  ['circuitbreaker', { options: ANY, effect: leftOut }],
  ['errors', { options: ANY, effect: leftOut }],
]);
