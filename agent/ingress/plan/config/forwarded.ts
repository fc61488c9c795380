import { found, type Lines } from './syntax.ts';

/* The headers that tell a task about the client. `txn.plain` is set if the client did not use HTTPS. */

export interface Entrance {
  readonly scheme: 'http' | 'https';
  readonly port: number;
}

/** CGI and its successors read an underscore as a hyphen, and take `Proxy` for the variable HTTP_PROXY. */
const CLAIMS = [
  ...['x-forwarded-', 'x-forwarded_', 'x_forwarded-', 'x_forwarded_'].map((prefix) => `${prefix} -m beg`),
  ...['x-real-ip', 'x-real_ip', 'x_real-ip', 'x_real_ip', 'forwarded', 'proxy'],
];
/** How many trusted proxies in a row are looked through. */
const PROXIES_MAX = 4;
const UNKNOWN_CLIENT = '0.0.0.0';

/** Returns the rules that set the headers. Behind a trusted proxy, they also make `src` the client's address. They need the ACL `trusted`. */
export function forwardedRules(entrance: Entrance, trustedProxies: readonly string[]): Lines {
  const plain = entrance.scheme === 'http' && 'http-request set-var(txn.plain) bool(true)';
  if (trustedProxies.length > 0) return [plain, ...rulesWithProxies(entrance)];
  return [
    plain,
    ...CLAIMS.map((claim) => `http-request del-header ${claim}`),
    'http-request add-header x-forwarded-for %[src]',
    'http-request add-header x-real-ip %[src]',
    ...originHeaders(entrance).map(([name, value]) => `http-request add-header ${name} ${value}`),
  ];
}

function originHeaders({ scheme, port }: Entrance): [string, string][] {
  return [
    ['x-forwarded-proto', scheme],
    ['x-forwarded-host', '%[req.fhdr(host)]'],
    ['x-forwarded-port', String(port)],
  ];
}

function rulesWithProxies(entrance: Entrance): Lines {
  const isProxied = found('var(txn.proxy)');
  const hasScheme = (scheme: string): string => `{ req.hdr(x-forwarded-proto,1) -i ${scheme} }`;
  return [
    'http-request set-var(txn.peer) src',
    'http-request set-var(txn.proxy) src if trusted',
    ...CLAIMS.map((claim) => `http-request del-header ${claim} if !${isProxied}`),
    `http-request lua.read_forwarded if ${needsReading(isProxied)}`,
    ...clientRules(isProxied),
    // Some servers read only one line of a header.
    "http-request replace-header x-forwarded-for ^(.*)$ '\\1, %[var(txn.peer)]' if { req.fhdr_cnt(x-forwarded-for) eq 1 }",
    'http-request add-header x-forwarded-for %[var(txn.peer)] if !{ req.fhdr_cnt(x-forwarded-for) eq 1 }',
    'http-request set-header x-real-ip %[src]',
    `http-request set-header x-forwarded-port 443 if ${hasScheme('https')} !${found('req.hdr(x-forwarded-port)')}`,
    ...originHeaders(entrance).map(
      ([name, value]) => `http-request add-header ${name} ${value} if !${found(`req.hdr(${name})`)}`,
    ),
    `http-request unset-var(txn.plain) if ${hasScheme('https')}`,
    `http-request set-var(txn.plain) bool(true) if ${hasScheme('http')}`,
  ];
}

/** Holds unless the request has X-Forwarded-For and -Proto in their plain spellings. */
function needsReading(isProxied: string): string {
  return [
    `!${found('req.hdr(x-forwarded-for)')}`,
    `{ req.fhdr(x-forwarded-for) -m sub [ '"' }`,
    '!{ req.hdr(x-forwarded-proto,1) -m str http https }',
  ]
    .map((condition) => `${isProxied} ${condition}`)
    .join(' || ');
}

/**
 * The client is the last address in X-Forwarded-For that is no trusted proxy. It may have written the earlier ones itself.
 * One that cannot be read, or lies behind too many proxies, gets an address that no machine has.
 */
function clientRules(isProxied: string): string[] {
  return Array.from({ length: PROXIES_MAX + 1 }, (_, index) => {
    const hop = index + 1;
    const isReached = `{ var(txn.hop) -m int ${hop} }`;
    return [
      `http-request set-var(txn.hop) int(${hop}) if ${isProxied} trusted { req.hdr_cnt(x-forwarded-for) ge ${hop} }`,
      `http-request set-src ipv4(${UNKNOWN_CLIENT}) if ${isReached}`,
      ...(hop > PROXIES_MAX
        ? []
        : [`http-request set-src req.hdr_ip(x-forwarded-for,-${hop}) if ${isReached}`]),
    ];
  }).flat();
}
