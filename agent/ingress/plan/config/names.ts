import { ROUTE_VARIABLE } from '../log-format.ts';
import { planPath, SOCKET_FOLDER } from '../plan-files.ts';
import { quoted } from './syntax.ts';

/* The names that frontends, backends, maps and Lua share. In maps, a route is its `routeKey`. */

export const MAPS = {
  /** From a route to its backend in mode `http`. */
  backends: 'backends.map',
  /** From a route to its backend in mode `tcp`. */
  tlsBackends: 'tls-backends.map',
  /** From a route to the route that answers its forward authentication. */
  authRoutes: 'auth-routes.map',
  /** From a route to `HEADER VALUE TASK…`: a request with this header goes to one of these tasks. */
  canaries: 'canaries.map',
  /** From a host to the thumbprint with which its challenges are answered. */
  challenges: 'challenges.map',
  /** Has the subnets of the node's containers as keys. */
  containers: 'containers.map',
  /** Has the key DRAINED or SHUTS_DOWN while that is so. No plan has the second one. */
  health: 'health.map',
  /** From a route to the number of the tasks that it prefers, and from `INDEX@ROUTE` to each of them. */
  localTasks: 'local-tasks.map',
  /** From `HOST/PATH/` to a route. The longest prefix matches. */
  routes: 'routes.map',
  /** From a host to a route that passes TLS through, or to TERMINATED. */
  serverNames: 'server-names.map',
} as const;

/** The value for a host whose connections HAProxy decrypts. */
export const TERMINATED = '-';

export const DRAINED = 'drained';
export const SHUTS_DOWN = 'shuts-down';

export const ROUTE = `var(${ROUTE_VARIABLE})`;

/** Returns the expression that looks up the request's route in a map. */
export function ofRoute(map: string): string {
  return `${ROUTE},map(${planPath(map)})`;
}

/** Only HAProxy may connect to these sockets, because their frontends believe what the PROXY protocol says. */
export const SOCKETS = {
  /** For requests that reach an old worker after a reload. The newest worker accepts the connections of all sockets. */
  http: socket('http'),
  https: socket('https'),
  /** For connections that are not passed through, while a route passes some. */
  decrypt: socket('decrypt'),
  /** For requests and connections that have passed the rules of their route, and still need a task. */
  admitted: socket('admitted'),
  /** Leads to `admitted` after a moment. */
  pause: socket('pause'),
  admittedTls: socket('admitted-tls'),
  /** For the requests of forward authentication. */
  auth: socket('auth'),
  /** Sends the lines that wake a held connection. */
  ticks: socket('ticks'),
} as const;

function socket(name: string): string {
  return `unix@${SOCKET_FOLDER}/${name}.sock`;
}

/** The stick table that counts the held requests of each route. */
export const HELD_TABLE = 'held';
/** The stick table with digests of the credentials that were found valid. */
export const CREDENTIALS_TABLE = 'credentials';
/** The stick table that counts the open streams of each task. */
export const STREAMS_TABLE = 'streams';
/** The stick table with the addresses that have asked for the node's health, and how often each was told that it fails. */
export const BALANCERS_TABLE = 'balancers';

/** The stick table whose only entry counts the requests that have been passed to tasks. */
export const OPEN_TABLE = 'open';
/** The variables that limit these requests, and those that wait. */
export const REQUESTS_MAX = 'proc.requests_max';
export const WAITING_MAX = 'proc.waiting_max';
/** The variables with the streams among these requests, and with the second in which the daemon has counted them. */
export const MEASURED_STREAMS = 'proc.streams';
export const MEASURED_SECOND = 'proc.measured_second';
/** The variable with the last second in which a request has waited for memory. */
export const WAITING_SECOND = 'proc.waiting_second';
/** The environment variables with the limits that apply without a daemon: a number, and commands. */
export const UNWATCHED = {
  requests: 'SHOAL_UNWATCHED_REQUESTS',
  connections: 'SHOAL_UNWATCHED_CONNECTIONS',
} as const;
/** The stick table that counts the requests of each busy route whose response has begun. */
export const RESPONDING_TABLE = 'responding';
/** The frontends that accept the connections of clients. */
export const PUBLIC_FRONTENDS: readonly string[] = ['http', 'https', 'tls'];

/** Holds while a backend can use no task. Only its backup server has a `maxconn`, and a server without one makes this -1. */
export const HAS_NO_TASK = '{ be_conn_free ge 0 }';

/** Holds if the client did not use HTTPS. */
export const IS_PLAIN = '{ var(txn.plain) -m found }';

/** Status 308 keeps the method and the body. */
export const REDIRECT_TO_HTTPS =
  'redirect location https://%[var(txn.host)]%[var(txn.https_port)]%[pathq] code 308';

/** Stands for the name of a backend in its template. `quoted` escapes this character in the texts of users. */
export const BACKEND_NAME = '\0';

/** How often a request is sent again, for all reasons together. */
export const RETRIES_MAX = 5;

/** The bodies of the answers that HAProxy itself gives. */
export const STATUS_TEXTS = {
  400: 'Bad Request',
  401: 'Unauthorized',
  403: 'Forbidden',
  404: 'Not Found',
  405: 'Method Not Allowed',
  408: 'Request Timeout',
  411: 'Length Required',
  413: 'Content Too Large',
  421: 'Misdirected Request',
  429: 'Too Many Requests',
  431: 'Request Header Fields Too Large',
  500: 'Internal Server Error',
  501: 'Not Implemented',
  502: 'Bad Gateway',
  503: 'Service Unavailable',
  504: 'Gateway Timeout',
} as const;

export function statusPage(status: keyof typeof STATUS_TEXTS): string {
  return `${status} ${STATUS_TEXTS[status]}\n`;
}

/** Returns the action that answers with a status for which `deny` has no page in HAProxy 2.6. */
export function returnStatus(status: keyof typeof STATUS_TEXTS): string {
  return `return status ${status} content-type text/plain string ${quoted(statusPage(status))}`;
}
