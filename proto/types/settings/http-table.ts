import * as http from './http-types.ts';
import type { Setting } from './setting.ts';
import * as types from './value-types.ts';

/* The labels of HTTP routes, and the labels of the swarm that apply to all routes. */

export const ROUTE_PREFIX = 'shoal.http.';

const ROUTE = { modes: ['replicated', 'global'] } as const;

/** The labels of a service's unnamed route. Further routes have a name before the key: `shoal.http.NAME.host`. */
export const ROUTE_SETTINGS = {
  hosts: {
    label: 'shoal.http.host',
    type: http.HOSTS,
    help: 'The ingress nodes send the requests for these hosts to the service, and get certificates for them.',
    option: '--http-host <hosts>',
    ...ROUTE,
  },
  port: {
    label: 'shoal.http.port',
    type: http.PORT,
    help: 'Tasks get the requests on this port. Default: the only TCP port that the image exposes, or 80 of several.',
    option: '--http-port <port>',
    ...ROUTE,
  },
  path: {
    label: 'shoal.http.path',
    type: http.PATH,
    fallback: '/',
    help: 'The route takes only this path and those below it.',
    option: '--http-path <path>',
    ...ROUTE,
  },
  stripsPath: {
    label: 'shoal.http.strip-path',
    type: types.BOOLEAN,
    fallback: 'false',
    help: "Tasks get requests without the route's path.",
    ...ROUTE,
  },
  protocol: {
    label: 'shoal.http.protocol',
    type: http.PROTOCOL,
    fallback: 'http',
    help: 'Tasks speak HTTP/1.1, or HTTP/2 without TLS, or get the TLS connections of clients undecrypted.',
    option: '--http-protocol <protocol>',
    ...ROUTE,
  },
  https: {
    label: 'shoal.http.https',
    type: types.oneOf('redirect', 'optional', 'off'),
    fallback: 'redirect',
    help: 'Plain HTTP is redirected to HTTPS, or both are served, or only plain HTTP.',
    ...ROUTE,
  },
  redirectTo: {
    label: 'shoal.http.redirect-to',
    type: http.REDIRECT_TARGET,
    help: 'Requests are redirected there, with the rest of their path and their query.',
    ...ROUTE,
  },
  timeoutMs: {
    label: 'shoal.http.timeout',
    type: types.duration('1s', '24h', '5m'),
    fallback: '1m',
    help: 'A request fails if its task sends no data for this time.',
    ...ROUTE,
  },
  holdMs: {
    label: 'shoal.http.hold',
    type: types.duration('0s', '10m', '2m'),
    // A single task may drain for 30 s and take 10 s to stop before its successor starts.
    fallback: '1m',
    help: 'While no task runs, a request waits this long for one.',
    ...ROUTE,
  },
  reuse: {
    label: 'shoal.http.reuse',
    type: types.oneOf('safe', 'all'),
    help: 'With `all`, POSTs use keep-alive connections to tasks, too. That is faster, but one gets status 502 if its task closes the connection just then. Default: `safe`.',
    ...ROUTE,
  },
  certificateSecret: {
    label: 'shoal.http.certificate',
    type: http.nameOfA('secret'),
    help: 'This secret has your own certificate for the hosts, with its chain and key, in PEM.',
    option: '--http-certificate <secret>',
    ...ROUTE,
  },
  keySecret: {
    label: 'shoal.http.key',
    type: http.nameOfA('secret'),
    help: "This secret has the key, if the certificate's secret does not.",
    needs: 'shoal.http.certificate',
    ...ROUTE,
  },
  issuer: {
    label: 'shoal.http.issuer',
    type: types.oneOf('acme', 'cluster'),
    help: "Certificates come from the ACME CA, or from the cluster's own. By default the host name decides.",
    ...ROUTE,
  },
  sticky: {
    label: 'shoal.http.sticky',
    type: http.COOKIE,
    fallback: 'false',
    help: 'Sticky sessions: a cookie sends all requests of a client to the same task.',
    ...ROUTE,
  },
  allow: {
    label: 'shoal.http.allow',
    type: http.SUBNETS,
    help: 'Clients with other addresses are refused.',
    option: '--http-allow <subnets>',
    ...ROUTE,
  },
  basicAuthSecret: {
    label: 'shoal.http.basic-auth',
    type: http.nameOfA('secret'),
    help: 'Clients need a password. This secret has lines USER:HASH, as `htpasswd -nB USER` prints them.',
    option: '--http-basic-auth <secret>',
    ...ROUTE,
  },
  forwardAuth: {
    label: 'shoal.http.forward-auth',
    type: http.FORWARD_AUTH,
    help: 'Each request is first sent to this authentication service, which needs a route of its own. A 2xx status admits the request, and any other response goes to the client.',
    ...ROUTE,
  },
  forwardAuthHeaders: {
    label: 'shoal.http.forward-auth-headers',
    type: http.HEADER_NAMES,
    help: 'These headers are copied from the 2xx response of the authentication service to the request, and never taken from the client.',
    needs: 'shoal.http.forward-auth',
    ...ROUTE,
  },
  rateLimit: {
    label: 'shoal.http.rate-limit',
    type: http.RATE_LIMIT,
    help: 'Further requests of one IPv4 address or IPv6 /64 at one node get status 429.',
    ...ROUTE,
  },
  bodyBytesMax: {
    label: 'shoal.http.body-limit',
    type: http.BODY_SIZE,
    help: 'Requests with a larger body get status 413, and those with a body of unknown length 411.',
    ...ROUTE,
  },
  requestHeaders: {
    label: 'shoal.http.request-headers',
    type: http.HEADERS,
    help: 'These headers are set in requests. One without a value is removed.',
    ...ROUTE,
  },
  responseHeaders: {
    label: 'shoal.http.response-headers',
    type: http.HEADERS,
    help: 'These headers are set in responses. One without a value is removed.',
    ...ROUTE,
  },
  hsts: {
    label: 'shoal.http.hsts',
    type: http.HSTS,
    fallback: 'false',
    help: 'Responses tell browsers to use only HTTPS for the host, for this time.',
    ...ROUTE,
  },
  compresses: {
    label: 'shoal.http.compress',
    type: types.BOOLEAN,
    fallback: 'false',
    help: 'Text responses are compressed for clients that accept it.',
    ...ROUTE,
  },
  inMaintenance: {
    label: 'shoal.http.maintenance',
    type: types.BOOLEAN,
    fallback: 'false',
    help: 'Requests get status 503 and the maintenance page.',
    option: '--http-maintenance <boolean>',
    ...ROUTE,
  },
  maintenanceConfig: {
    label: 'shoal.http.maintenance-page',
    type: http.nameOfA('config'),
    help: 'This config has the maintenance page, in HTML.',
    ...ROUTE,
  },
  bypassSecret: {
    label: 'shoal.http.maintenance-bypass',
    type: http.nameOfA('secret'),
    help: 'This secret has a key. Browsers that have opened the route with `?shoal-bypass=KEY` get past the maintenance page.',
    ...ROUTE,
  },
  errorConfig: {
    label: 'shoal.http.error-page',
    type: http.nameOfA('config'),
    help: 'This config has the HTML page for the statuses 502, 503 and 504 that Shoal sends in place of a task.',
    ...ROUTE,
  },
  error502Config: {
    label: 'shoal.http.error-page-502',
    type: http.nameOfA('config'),
    help: 'Like `error-page`, only for status 502: the task has failed.',
    ...ROUTE,
  },
  error503Config: {
    label: 'shoal.http.error-page-503',
    type: http.nameOfA('config'),
    help: 'Like `error-page`, only for status 503: no task runs.',
    ...ROUTE,
  },
  error504Config: {
    label: 'shoal.http.error-page-504',
    type: http.nameOfA('config'),
    help: 'Like `error-page`, only for status 504: the task has not responded in time.',
    ...ROUTE,
  },
  allowsUnencrypted: {
    label: 'shoal.http.allow-unencrypted',
    type: types.BOOLEAN,
    fallback: 'false',
    help: 'No longer needed: a cluster with an encrypted network sends all requests through WireGuard.',
    ...ROUTE,
  },
} as const satisfies Record<string, Setting>;

export const INGRESS_SETTINGS = {
  ingressNodes: {
    label: 'shoal.ingress.nodes',
    type: http.NODE_SELECTOR,
    help: 'Only nodes with this label serve routes. Default: all nodes.',
  },
  httpPort: {
    label: 'shoal.ingress.http-port',
    type: http.PORT,
    fallback: '80',
    help: 'Ingress nodes take plain HTTP on this port.',
  },
  httpsPort: {
    label: 'shoal.ingress.https-port',
    type: http.PORT,
    fallback: '443',
    help: 'Ingress nodes take HTTPS on this port.',
  },
  trustedProxies: {
    label: 'shoal.ingress.trusted-proxies',
    type: http.SUBNETS,
    help: 'The headers X-Forwarded-For, -Proto and -Host are trusted only from these addresses.',
  },
  proxyProtocolFrom: {
    label: 'shoal.ingress.proxy-protocol',
    type: http.SUBNETS,
    help: 'Connections from these addresses must begin with a header of the PROXY protocol, which names the client.',
  },
  accessLog: {
    label: 'shoal.ingress.access-log',
    type: types.BOOLEAN,
    fallback: 'true',
    help: 'Ingress nodes keep an access log.',
  },
  ingressMemoryBytes: {
    label: 'shoal.ingress.memory',
    type: http.MEMORY_SIZE,
    help: "The connections and requests of routes may use this much memory on each node; further ones wait. Default: a quarter of the node's memory.",
  },
  ingressBuffers: {
    label: 'shoal.ingress.buffers',
    type: types.oneOf('large', 'small'),
    fallback: 'large',
    help: 'Small buffers need less CPU and memory, but limit the headers of a request to 24 KiB instead of 64 KiB.',
  },
  acmeAcceptsTerms: {
    label: 'shoal.acme.accept-terms',
    type: types.BOOLEAN,
    fallback: 'false',
    help: "You accept the CA's terms of service. Until then, nothing is sent to it.",
  },
  acmeEmail: {
    label: 'shoal.acme.email',
    type: http.EMAIL,
    help: 'The CA can reach you at this address.',
  },
  acmeDirectory: {
    label: 'shoal.acme.directory',
    type: http.HTTPS_URL,
    help: "The ACME directory URL of the CA. Default: Let's Encrypt.",
  },
  acmeRootConfig: {
    label: 'shoal.acme.root',
    type: http.nameOfA('config'),
    help: "This config has the root certificate of the directory's server, in PEM, if that is not a public one.",
  },
  acmeEabSecret: {
    label: 'shoal.acme.eab',
    type: http.nameOfA('secret'),
    help: 'This secret has the key id and the key for external account binding.',
  },
  acmeDnsHook: {
    label: 'shoal.acme.dns-hook',
    type: http.nameOfA('service'),
    help: 'A one-off task of this service sets and removes the DNS records that certificates for wildcards need.',
  },
  acmeNameServers: {
    label: 'shoal.acme.nameservers',
    type: http.NAME_SERVERS,
    help: "The DNS checks before a certificate is ordered use these name servers. Default: the leader's own.",
  },
} as const satisfies Record<string, Setting>;

/** Returns the name of the route that a label belongs to, and the same label of the unnamed route. Undefined for others. */
export function splitRouteLabel(
  label: string,
): { readonly route: string; readonly unnamed: string } | undefined {
  if (!label.startsWith(ROUTE_PREFIX)) return undefined;
  const rest = label.slice(ROUTE_PREFIX.length);
  const dot = rest.lastIndexOf('.');
  return dot <= 0
    ? { route: '', unnamed: label }
    : { route: rest.slice(0, dot), unnamed: ROUTE_PREFIX + rest.slice(dot + 1) };
}

/** Returns a label of the unnamed route as the route with this name has it. */
export function routeLabel(route: string, unnamed: string): string {
  return route === '' ? unnamed : `${ROUTE_PREFIX}${route}.${unnamed.slice(ROUTE_PREFIX.length)}`;
}
