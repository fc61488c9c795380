import { ROUTE_PREFIX, ROUTE_SETTINGS } from '#proto/types/settings/http-table.ts';
import { HEADERS } from '#proto/types/settings/http-types.ts';
import fc from '../fast-check.ts';
import { isValidRoute, type RouteKeys } from './served-route.ts';

/* Arbitrary labels of routes, with a preference for limits and for what HAProxy's syntax gives a meaning. */

const KEYWORDS = ['if', 'unless', 'or', 'code', 'hdr', 'table', 'TRUE', '0'];
const SYNTAX = String.raw`% %% %[src] %ci %{+Q}o " ' \ \\ \n \x41 # $ $HOME ${'$'}{PATH} { } ( ) [ ] , ! -m --`;

const word = (pattern: RegExp): fc.Arbitrary<string> =>
  fc.oneof(fc.constantFrom(...KEYWORDS), fc.stringMatching(pattern));
const joined = (item: fc.Arbitrary<string>, separator: string, maxLength: number): fc.Arbitrary<string> =>
  fc.array(item, { minLength: 1, maxLength, size: 'max' }).map((items) => items.join(separator));

const piece = fc.oneof(
  fc.constantFrom(...SYNTAX.split(' '), ...KEYWORDS, ' ', '  '),
  fc.string({ maxLength: 3 }),
);

/** Not empty, which would remove the header. */
export const headerValue = joined(piece, '', 8)
  .map((text) => text.trim())
  .filter((text) => text !== '' && HEADERS.parse(`a: ${text}`)?.[0]?.value === text);

const flag = fc.constantFrom('true', 'false');
const name = word(/^[a-zA-Z0-9][\w.-]{0,63}$/);
const headerName = fc.oneof(word(/^[a-zA-Z0-9][\w-]{0,63}$/), fc.constantFrom('Host', 'Cookie'));
const header = fc.tuple(headerName, fc.oneof(headerValue, fc.constant(''))).map((parts) => parts.join(': '));
const headers = fc.oneof(joined(header, ' | ', 20), fc.constant(`a: ${'%"'.repeat(1_498)}`));
const path = joined(word(/^[\w.~@:+=-]{1,20}$/), '/', 10).map((text) => `/${text}`);
const host = fc.oneof(
  fc.stringMatching(/^[a-z0-9]{1,63}\.test$/),
  fc.constantFrom('bücher.test', 'if', 'A.TEST.'),
);
const subnet = fc.oneof(fc.ipV4(), fc.ipV6(), fc.constantFrom('0.0.0.0/0', '::/0', '::ffff:10.0.0.0/104'));

const VALUES: Record<keyof typeof ROUTE_SETTINGS, fc.Arbitrary<string>> = {
  hosts: joined(
    fc.oneof(
      host,
      host.map((parent) => `*.${parent}`),
    ),
    ',',
    5,
  ),
  port: fc.integer({ min: 1, max: 65_535 }).map(String),
  path,
  stripsPath: flag,
  protocol: fc.constantFrom('http', 'h2c', 'grpc', 'tls'),
  https: fc.constantFrom('redirect', 'optional', 'off'),
  redirectTo: fc
    .tuple(fc.constantFrom('', 'http://'), host, fc.constantFrom('', ':81'), path)
    .map((parts) => parts.join('')),
  timeoutMs: fc.constantFrom('1s', '1.0005s', '24h'),
  reuse: fc.constantFrom('safe', 'all'),
  holdMs: fc.constantFrom('0s', '1ms', '0.5ms', '10m'),
  certificateSecret: name,
  keySecret: name,
  issuer: fc.constantFrom('acme', 'cluster'),
  sticky: fc.oneof(flag, word(/^\w[\w-]{0,63}$/)),
  allow: fc.oneof(
    joined(subnet, ',', 4),
    fc.constant(Array.from({ length: 200 }, (_, at) => `10.0.0.${at}`).join()),
  ),
  basicAuthSecret: name,
  forwardAuth: fc
    .tuple(name, path, fc.stringMatching(/^(\?[\w.~@:+=&/-]{1,20})?$/))
    .map((parts) => parts.join('')),
  forwardAuthHeaders: joined(headerName, ',', 20),
  rateLimit: fc.constantFrom('1/s', '7/m', '1/h', '1000000/s', '1000000/h'),
  bodyBytesMax: fc.constantFrom('1', '1.1k', '4G', '1T'),
  requestHeaders: headers,
  responseHeaders: headers,
  hsts: fc.oneof(flag, fc.constantFrom('24h', 'max-age=0;preload; includeSubDomains')),
  compresses: flag,
  inMaintenance: flag,
  maintenanceConfig: name,
  bypassSecret: name,
  errorConfig: name,
  error502Config: name,
  error503Config: name,
  error504Config: name,
  allowsUnencrypted: flag,
};

const entries = Object.entries(ROUTE_SETTINGS).map(([setting, { label }]) =>
  fc.tuple(fc.constant(label.slice(ROUTE_PREFIX.length)), VALUES[setting as keyof typeof VALUES]),
);

/** Keeps each label with which the route stays valid. */
function fitting(labels: readonly (readonly [string, string])[]): RouteKeys {
  const keys: Record<string, string> = {};
  for (const [key, value] of labels) if (isValidRoute({ ...keys, [key]: value })) keys[key] = value;
  return keys;
}

export const routeKeys = fc
  .tuple(...entries)
  .chain((all) => fc.shuffledSubarray(all))
  .map(fitting);
