import { HELD_PREFIX, PASSED_THROUGH, REQUEST_MARK } from '../plan/log-format.ts';

/*
 * Reads the lines of ../plan/log-format.ts. This runs for every request, so the client's texts stay escaped until they are shown.
 */

export type LogLine =
  | RequestLine
  | { readonly kind: 'held'; readonly routeKey: string }
  /** HAProxy's buffer was full. */
  | { readonly kind: 'dropped'; readonly lines: number };

/** A request that has ended, or a connection that was passed through. */
export interface RequestLine {
  readonly kind: 'request';
  /** The end of the request, on the wall clock. */
  readonly atMs: number;
  /** Empty if no route has matched. */
  readonly routeKey: string;
  /** The task of the last attempt; empty if HAProxy has answered by itself. */
  readonly taskId: string;
  /** The task that gave no answer before the request was sent again; usually empty. */
  readonly failedTaskId: string;
  readonly isStream: boolean;
  readonly client: string;
  /** HAProxy's two letters for who ended the request, and in which phase; `--` for a normal end. */
  readonly termination: string;
  readonly retries: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
  readonly durationMs: number;
  /** The time until the headers of the answer, including the time for which the request was held. */
  readonly latencyMs: number;
  /** The task's part of `latencyMs`; undefined if no task has answered. */
  readonly taskMs: number | undefined;
  /** Undefined if the client has left before an answer, and for connections that are passed through. */
  readonly status: number | undefined;
  readonly protocol: string;
  readonly method: string;
  /** These four are escaped: see `clientText`. */
  readonly host: string;
  readonly path: string;
  readonly userAgent: string;
  readonly requestId: string;
}

/** HAProxy writes this for a value that is missing. */
const MISSING = '-';
/** Lines of earlier releases, and those of connections, lack some of the later fields. */
const FIELDS_MIN = 15;
const TIME_MS_MAX = Date.UTC(9999, 0);
/** The names that HAProxy gives to no server, or to its own applets, begin with `<`. */
const TASK_ID = /^[a-z\d]*/;
const DROPPED = /^(\d{1,10}) events? dropped$/;

/** Returns undefined for a line of another kind, such as a notice of HAProxy, and for a damaged one. Never throws. */
export function parseLogLine(line: string): LogLine | undefined {
  const fields = line.split('\t');
  if (fields[0] === REQUEST_MARK) return fields.length < FIELDS_MIN ? undefined : requestOf(fields);
  if (line.startsWith(HELD_PREFIX)) return { kind: 'held', routeKey: line.slice(HELD_PREFIX.length).trim() };
  const [, lines] = DROPPED.exec(line) ?? [];
  return lines === undefined ? undefined : { kind: 'dropped', lines: Number(lines) };
}

function requestOf(fields: readonly string[]): RequestLine | undefined {
  const [, at, routeKey, server, client, ownTermination = '', retries, bytesIn, bytesOut] = fields;
  const [duration, transfer, answer, status, protocol, method, host, path, userAgent] = fields.slice(9);
  const [luaTermination, failedTask, laterTask, stream, requestId] = fields.slice(18);
  const termination = textIn(luaTermination) || ownTermination;
  const atMs = countIn(at);
  if (atMs === undefined || atMs > TIME_MS_MAX) return undefined;
  const durationMs = countIn(duration) ?? 0;
  const taskMs = countIn(answer);
  return {
    kind: 'request',
    atMs,
    routeKey: textIn(routeKey),
    taskId: taskIn(server) || taskIn(laterTask),
    // HAProxy does not send a request again whose answer was invalid.
    failedTaskId: countIn(retries) ? taskIn(failedTask) : '',
    isStream: stream === '1',
    client: textIn(client),
    termination,
    retries: countIn(retries) ?? 0,
    bytesIn: countIn(bytesIn) ?? 0,
    bytesOut: countIn(bytesOut) ?? 0,
    durationMs,
    latencyMs: Math.max(0, durationMs - (countIn(transfer) ?? 0)),
    taskMs,
    status:
      protocol === PASSED_THROUGH ? undefined : statusOf(statusIn(status), termination, taskMs !== undefined),
    protocol: textIn(protocol),
    method: textIn(method),
    host: textIn(host),
    path: textIn(path),
    userAgent: textIn(userAgent),
    requestId: textIn(requestId),
  };
}

/** HAProxy logs no status for the answers that Lua gives in its place. */
const OWN_STATUSES: Readonly<Record<string, number>> = {
  SH: 502,
  SD: 502,
  sH: 504,
  sQ: 503,
  PQ: 503,
  RQ: 503,
};

/** If the client has left, HAProxy logs status 400 or 503, although no answer was sent and no task has failed. */
function statusOf(logged: number | undefined, termination: string, hasAnswer: boolean): number | undefined {
  if (hasAnswer) return logged;
  return termination.startsWith('C') ? undefined : (logged ?? OWN_STATUSES[termination]);
}

/** HAProxy writes -1 for a phase that was not reached, and a plus sign before the retries that went to another task. */
function countIn(field: string | undefined): number | undefined {
  const count = field === '' ? Number.NaN : Number(field);
  return Number.isSafeInteger(count) && count >= 0 ? count : undefined;
}

function statusIn(field: string | undefined): number | undefined {
  const status = countIn(field) ?? 0;
  return status >= 100 && status <= 999 ? status : undefined;
}

function taskIn(field = ''): string {
  return TASK_ID.exec(field)?.[0] ?? '';
}

function textIn(field: string | undefined): string {
  return field === undefined || field === MISSING ? '' : field;
}

const ESCAPE = /\\(?:u00([\da-f]{2})|(.))/gi;
const CONTROLS: Readonly<Record<string, string>> = { b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' };

/** Returns the text that a client has sent. HAProxy escapes byte by byte; bytes that are not UTF-8 are replaced. */
export function clientText(escaped: string): string {
  if (!escaped.includes('\\')) return escaped;
  const bytes = escaped.replace(ESCAPE, (_, hex: string | undefined, letter: string) =>
    hex === undefined ? (CONTROLS[letter] ?? letter) : String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return Buffer.from(bytes, 'latin1').toString();
}
