import type { ServiceId } from '#proto/types/ids.ts';

/*
 * The lines that HAProxy sends to the daemon; ../requests/log-line.ts reads them. HAProxy outlives the daemon, so a line may
 * come from the configuration of an older release: add new fields at the end.
 */

/** The variable that the configuration sets to the `routeKey` of a request's route, if it has one. */
export const ROUTE_VARIABLE = 'txn.route';

/** Names a route in log lines. Neither part contains a slash or white space. */
export function routeKey(serviceId: ServiceId, routeName: string): string {
  return `${serviceId}/${routeName}`;
}

/** Begins the line that a held request sends at once and then every second. The `routeKey` follows. */
export const HELD_PREFIX = 'held ';

/** The first field of the line of a request, or of a connection that is passed through. */
export const REQUEST_MARK = 'request';

/** HAProxy cuts longer lines. Escaping makes a text up to six times as long, so the client's texts are the last fields. */
export const LOG_LINE_BYTES_MAX = 4_096;

/** The first rules of an HTTP frontend. They record what the client sent, before other rules change it. */
export const LOG_RULES: readonly string[] = [
  'http-request set-var(txn.log_host) req.fhdr(host),bytes(0,260)',
  'http-request set-var(txn.log_path) path,bytes(0,1024)',
  'http-request set-var(txn.log_agent) req.fhdr(user-agent),bytes(0,256)',
];

/** `json` escapes tabs, line ends and every byte outside printable ASCII. */
const escaped = (variable: string): string => `%[var(${variable}),json(ascii)]`;

/** The name of a server must be the id of its task. */
const COMMON_FIELDS = [
  REQUEST_MARK,
  '%[date(0,ms)]',
  `%[var(${ROUTE_VARIABLE})]`,
  '%s',
  '%ci',
  '%ts',
  '%rc',
  '%U',
  '%B',
];

const logFormat = (fields: readonly string[]): string =>
  `log-format "${[...COMMON_FIELDS, ...fields].join('\\t')}"`;

/** The directive for a frontend in mode `http`. */
export const HTTP_LOG_FORMAT = logFormat([
  '%Ta',
  '%Td',
  '%Tr',
  '%ST',
  '%HV',
  '%HM',
  escaped('txn.log_host'),
  escaped('txn.log_path'),
  escaped('txn.log_agent'),
]);

/** The protocol in the lines of connections that are passed through. */
export const PASSED_THROUGH = 'TLS';

/** The rule that records the server name in a frontend in mode `tcp`, once the client's hello has arrived. */
export const TLS_LOG_RULE = 'tcp-request content set-var(txn.log_host) req.ssl_sni,bytes(0,260)';

/** The directive for a frontend in mode `tcp`. Lines without a route are ignored, since an HTTP frontend logs their requests. */
export const TLS_LOG_FORMAT = logFormat([
  '%Tt',
  '%Td',
  '-1',
  '0',
  PASSED_THROUGH,
  '-',
  escaped('txn.log_host'),
]);
