import { found, type Lines, subnetAcl } from './syntax.ts';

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

/** Returns the rules that set the headers. Behind a trusted proxy, they also make `src` the client's address. */
export function forwardedRules(entrance: Entrance, trustedProxies: readonly string[]): Lines {
  const plain = entrance.scheme === 'http' && 'http-request set-var(txn.plain) bool(true)';
  if (trustedProxies.length > 0) return [plain, ...rulesWithProxies(entrance, trustedProxies)];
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

function rulesWithProxies(entrance: Entrance, trustedProxies: readonly string[]): Lines {
  const isProxied = found('var(txn.proxy)');
  const hasScheme = (scheme: string): string => `{ req.hdr(x-forwarded-proto,1) -i ${scheme} }`;
  return [
    ...subnetAcl('trusted', 'src', trustedProxies),
    'http-request set-var(txn.peer) src',
    'http-request set-var(txn.proxy) src if trusted',
    ...CLAIMS.map((claim) => `http-request del-header ${claim} if !${isProxied}`),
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

/** The client is the last address in X-Forwarded-For that is no trusted proxy. It may have written the earlier ones itself. */
function clientRules(isProxied: string): string[] {
  return Array.from({ length: PROXIES_MAX }, (_, hop) => {
    const address = (back: number): string => `req.hdr_ip(x-forwarded-for,-${back})`;
    const laterAreValid = Array.from({ length: hop }, (_, later) => found(address(later + 1)));
    return [`http-request set-src ${address(hop + 1)} if`, isProxied, 'trusted', ...laterAreValid].join(' ');
  });
}
