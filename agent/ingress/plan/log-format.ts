import type { ServiceId } from '#proto/types/ids.ts';

/*
 * The lines that HAProxy sends to the daemon; ../requests/log-line.ts reads them. HAProxy outlives the daemon, so a line may
 * come from the configuration of an older release: add new fields at the end.
 */

/** The variable that the configuration sets to the `routeKey` of a request's route, if it has one. */
export const ROUTE_VARIABLE = 'txn.route';

/** Has the task if the server's name is not its id. */
export const TASK_VARIABLE = 'txn.log_task';
/** Has the task that gave no answer, if the request was then sent again. */
export const FAILED_TASK_VARIABLE = 'txn.log_failed_task';
/** Has HAProxy's code for the end of a request that Lua has ended in its place. */
export const TERMINATION_VARIABLE = 'txn.log_termination';

/** Is true if the answer is a WebSocket, server-sent events or gRPC. */
export const STREAM_VARIABLE = 'txn.log_stream';

export const REQUEST_ID_HEADER = 'x-request-id';
export const REQUEST_ID_VARIABLE = 'txn.log_id';

/** Names a route in log lines. Neither part contains a slash or white space. */
export function routeKey(serviceId: ServiceId, routeName: string): string {
  return `${serviceId}/${routeName}`;
}

/** Begins the line that a held request sends at once and then every second. The `routeKey` follows. */
export const HELD_PREFIX = 'held ';

/** The first field of the line of a request, or of a connection that is passed through. */
export const REQUEST_MARK = 'request';

/** HAProxy cuts longer lines. Escaping makes the client's texts up to six times as long. */
export const LOG_LINE_BYTES_MAX = 12_288;

/** The first rules of an HTTP frontend. They record what the client sent, before other rules change it, and give the request an id. */
export const LOG_RULES: readonly string[] = [
  'http-request set-var(txn.log_host) req.fhdr(host),bytes(0,260)',
  'http-request set-var(txn.log_path) path,bytes(0,1024)',
  'http-request set-var(txn.log_agent) req.fhdr(user-agent),bytes(0,256)',
  `http-request set-header ${REQUEST_ID_HEADER} %[uuid] if !{ req.fhdr(${REQUEST_ID_HEADER}) -m len gt 0 }`,
  `http-request set-var(${REQUEST_ID_VARIABLE}) req.fhdr(${REQUEST_ID_HEADER}),bytes(0,200)`,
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
  ...[TERMINATION_VARIABLE, FAILED_TASK_VARIABLE, TASK_VARIABLE, STREAM_VARIABLE].map(
    (variable) => `%[var(${variable})]`,
  ),
  escaped(REQUEST_ID_VARIABLE),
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
