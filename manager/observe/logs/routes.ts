import { type Answer, implement } from '#proto/api/routes.ts';
import { invalid, messageOf } from '#proto/base/errors.ts';
import { parseUserPattern } from '#proto/base/user-pattern.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, json, type Reply, streamReply } from '#proto/http/types.ts';
import { joinFrames, type LogFrame } from '#proto/logs/frames.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { type LineConditions, parseFieldCondition } from '#proto/types/log-search.ts';
import { HOSTS } from '#proto/types/settings/http-types.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { SWARM_SETTINGS } from '#proto/types/settings/table.ts';
import type { Handlers } from '../../api/handlers.ts';
import type { ManagerApiModules } from '../../api/manager.ts';
import { findService, findTask } from '../../control/lookup.ts';
import type { StoreView } from '../../store/view.ts';
import type { AccessLogQuery } from './access-logs.ts';
import type { LogBroker, LogPiece } from './broker.ts';
import { CLUSTER_TAIL_MAX } from './cluster-reading.ts';
import type { LogOpts, LogRange, LogRecord, LogSelector } from './records.ts';
import { endsLine } from './records.ts';

export type LogManager = ManagerApiModules & {
  readonly logs: Pick<LogBroker, 'read' | 'readAccessLogs' | 'summarizeRequests' | 'search'>;
};

export function logRoutes({ reads }: Handlers<LogManager>): Route[] {
  return [
    route('GET /services/{id}/logs', 'logs', reads(ofService)),
    route('GET /tasks/{id}/logs', 'logs', reads(ofTask)),
    implement('GET /shoal/logs', reads(ofCluster)),
    implement('GET /shoal/access-log', reads(ofRoutes)),
    implement('GET /shoal/access-log/summary', reads(summaryOfRoutes)),
  ];
}

function ofService(view: StoreView, request: ApiRequest, manager: LogManager): Reply {
  const opts = optsOf(request);
  const { id, spec } = findService(view, request.ref);
  return answer({ serviceId: id }, opts, request, manager, spec.task.container.tty ?? false);
}

function ofTask(view: StoreView, request: ApiRequest, manager: LogManager): Reply {
  // Shoal's own parameter, for `shoal run`.
  const opts = { ...optsOf(request), ...(boolQuery(request.query, 'as-written') && { asWritten: true }) };
  const { id, serviceId, specVersion } = findTask(view, request.ref);
  const tty = view.revision(serviceId, specVersion)?.task.container.tty ?? false;
  return answer({ taskId: id }, opts, request, manager, tty);
}

function ofCluster(
  _view: StoreView,
  { query, caller, signal }: ApiRequest,
  { logs }: LogManager,
): Answer<'GET /shoal/logs'> {
  const range = clusterRangeOf(query);
  if (range.follow && range.untilNs !== undefined)
    throw invalid('follow and until exclude each other: leave out one');
  if (range.untilNs !== undefined && range.untilNs < (range.sinceNs ?? 0n))
    throw invalid('until is before since: exchange them');
  const names = valuesOf(query, 'name');
  const marks = boolQuery(query, 'marks') && { hasMarks: true };
  return streamReply(
    'application/x-ndjson',
    logs.search({ caller, names, ...marks, ...conditionsOf(query), ...range }, signal),
  );
}

const VALUES_MAX = 100;
const VALUE_CHARS_MAX = 1_000;

function valuesOf(query: URLSearchParams, name: string, countMax = VALUES_MAX): string[] {
  const values = query.getAll(name);
  if (values.length > countMax)
    throw invalid(`${name} is given ${values.length} times: expected at most ${countMax}`);
  const bad = values.find(({ length }) => length === 0 || length > VALUE_CHARS_MAX);
  if (bad !== undefined)
    throw invalid(`${name} has ${bad.length} characters: expected 1 to ${VALUE_CHARS_MAX}`);
  return values;
}

/** Throws INVALID_ARGUMENT for conditions that every node would refuse. */
function conditionsOf(query: URLSearchParams): LineConditions {
  const [[text], [pattern]] = [valuesOf(query, 'text', 1), valuesOf(query, 'regex', 1)];
  const fields = valuesOf(query, 'field');
  for (const field of fields) parseFieldCondition(field);
  try {
    parseUserPattern(pattern ?? '');
  } catch (error) {
    throw invalid(`invalid regex: ${messageOf(error)}`);
  }
  return {
    ...(text && { text }),
    ...(pattern && { pattern }),
    ignoresCase: boolQuery(query, 'ignore-case'),
    fields,
    before: contextOf(query, 'before'),
    after: contextOf(query, 'after'),
  };
}

const CONTEXT_LINES_MAX = 1_000;

function contextOf(query: URLSearchParams, name: string): number {
  const text = query.get(name) ?? '0';
  if (/^\d+$/.test(text) && Number(text) <= CONTEXT_LINES_MAX) return Number(text);
  throw invalid(
    `invalid ${name} ${JSON.stringify(text.slice(0, 20))}: expected 0 to ${CONTEXT_LINES_MAX} lines`,
  );
}

function clusterRangeOf(query: URLSearchParams): LogRange {
  const range = rangeOf(query);
  if ((range.tail ?? 0) > CLUSTER_TAIL_MAX)
    throw invalid(`invalid tail ${range.tail}: expected at most ${CLUSTER_TAIL_MAX}, or "all"`);
  return range;
}

function ofRoutes(
  view: StoreView,
  { query, signal }: ApiRequest,
  { logs }: LogManager,
): Answer<'GET /shoal/access-log'> {
  const range = clusterRangeOf(query);
  requireAccessLog(view);
  const asked = requestsOf(view, query.get('name') ?? '');
  const selector = view.whole ? ofOneService(view, asked) : asked;
  return streamReply('application/x-ndjson', logs.readAccessLogs({ ...selector, ...range }, signal));
}

async function summaryOfRoutes(
  view: StoreView,
  { query, signal }: ApiRequest,
  { logs }: LogManager,
): Promise<Answer<'GET /shoal/access-log/summary'>> {
  const { sinceNs, untilNs } = rangeOf(query);
  if (untilNs !== undefined && untilNs < (sinceNs ?? 0n))
    throw invalid('until is before since: exchange them');
  const by = query.get('by') ?? 'path';
  if (by !== 'path' && by !== 'route')
    throw invalid(`invalid by ${JSON.stringify(by.slice(0, 20))}: expected path or route`);
  requireAccessLog(view);
  const { serviceId, host = '' } = requestsOf(view, query.get('name') ?? '');
  // Nodes know no projects, so they get the services that the caller may read.
  const allServices = serviceId === undefined && !view.whole;
  const serviceIds = serviceId
    ? [serviceId]
    : allServices
      ? []
      : [...view.services.all()].map(({ id }) => id);
  const [sinceMs, untilMs] = [sinceNs, untilNs].map((ns) =>
    ns === undefined ? ns : Number(ns / 1_000_000n),
  );
  const request = { allServices, serviceIds, host, sinceMs, untilMs, byPath: by === 'path' };
  return json(await logs.summarizeRequests(request, signal));
}

function requireAccessLog({ cluster }: StoreView): void {
  if (!swarmSettingsOf(cluster?.spec).accessLog)
    throw invalid(
      `the nodes keep no access log: remove the label ${SWARM_SETTINGS.accessLog.label} of the swarm`,
    );
}

/** A name with a dot need not belong to a route, because requests for other hosts are logged, too. */
function requestsOf(view: StoreView, ref: string): Pick<AccessLogQuery, 'serviceId' | 'host'> {
  if (ref === '') return {};
  const name = /^https?:\/\/([^/:]+)(:\d+)?\/?$/.exec(ref)?.[1] ?? ref;
  if (/[/,\s]/.test(name))
    throw invalid(
      `cannot select requests by ${ref}: expected one service or one host. Filter the lines by their fields "route" and "path"`,
    );
  const routes = [...view.services.withRoutes.all()].flatMap(({ spec }) => routesOf(spec));
  const [host] = view.services.byName(name) ? [] : (HOSTS.parse(name) ?? []);
  const isHost =
    host !== undefined && (host.includes('.') || routes.some(({ hosts }) => hosts.includes(host)));
  return isHost ? { host } : { serviceId: findService(view, name).id };
}

/** Nodes select the lines, and know no projects. So other callers than administrators read those of one service at a time. */
function ofOneService(view: StoreView, asked: ReturnType<typeof requestsOf>): ReturnType<typeof requestsOf> {
  if (asked.serviceId !== undefined) return asked;
  const { host } = asked;
  const [only, other] = [...view.services.withRoutes.all()].filter(({ spec }) =>
    routesOf(spec).some(({ hosts }) => host === undefined || hosts.includes(host)),
  );
  if (only !== undefined && other === undefined) return { ...asked, serviceId: only.id };
  throw invalid(
    'name one of your services with routes: only an administrator can read the requests of several at once',
  );
}

const RAW_STREAM = 'application/vnd.docker.raw-stream';
const MULTIPLEXED_STREAM = 'application/vnd.docker.multiplexed-stream';
/** Before this API version, multiplexed logs also have the content type of a raw stream. */
const MULTIPLEXED_SINCE_MINOR = 42;

function answer(
  selector: LogSelector,
  opts: LogOpts,
  { query, version, signal }: ApiRequest,
  { logs }: LogManager,
  tty: boolean,
): Reply {
  const type = tty || version.minor < MULTIPLEXED_SINCE_MINOR ? RAW_STREAM : MULTIPLEXED_STREAM;
  const shape = {
    multiplexed: !tty,
    timestamps: boolQuery(query, 'timestamps'),
    details: boolQuery(query, 'details'),
  };
  return streamReply(type, encodeLogs(logs.read(selector, opts, signal), shape));
}

function optsOf({ query }: ApiRequest): LogOpts {
  const stdout = boolQuery(query, 'stdout');
  const stderr = boolQuery(query, 'stderr');
  if (!stdout && !stderr) throw invalid('Bad parameters: you must choose at least one stream');
  return { stdout, stderr, ...rangeOf(query) };
}

function rangeOf(query: URLSearchParams): LogRange {
  const sinceNs = momentNs(query.get('since'));
  const untilNs = momentNs(query.get('until'));
  const tail = tailOf(query.get('tail') ?? '');
  return {
    follow: boolQuery(query, 'follow'),
    ...(sinceNs !== undefined && { sinceNs }),
    ...(untilNs !== undefined && { untilNs }),
    ...(tail !== undefined && { tail }),
  };
}

const TAIL_MAX = 2 ** 31 - 1;

function tailOf(text: string): number | undefined {
  if (text === '' || text === 'all') return undefined;
  const lines = Number(text);
  if (/^\d+$/.test(text)) return Math.min(lines, TAIL_MAX);
  if (/^-\d+$/.test(text)) throw invalid('negative tail values not supported');
  throw invalid('tail value must be a positive integer or "all"');
}

const NS_PER_SECOND = 1_000_000_000n;

/**
 * Parses Unix seconds with up to nine decimals into exact nanoseconds. Returns undefined for 0 and missing values,
 * which mean no limit.
 */
function momentNs(text: string | null): bigint | undefined {
  if (text === null || /^0*(\.0*)?$/.test(text)) return undefined;
  const match = /^(\d+)(?:\.(\d{1,9}))?$/.exec(text);
  if (!match) throw invalid(`invalid timestamp: ${text}`);
  return BigInt(match[1] as string) * NS_PER_SECOND + BigInt((match[2] ?? '').padEnd(9, '0'));
}

/** Format of a logs response. */
export interface LogResponseFormat {
  /**
   * Whether each record has a header that names its stream. Otherwise the streams are mixed, as for a container with a
   * terminal.
   */
  readonly multiplexed: boolean;
  readonly timestamps: boolean;
  /** Whether each line begins with the ids of its node, service and task. */
  readonly details: boolean;
}

const NEWLINE = Buffer.from('\n');

const INCOMPLETE =
  'Error grabbing logs: rpc error: code = Unknown desc = warning: incomplete log stream. some logs could not be retrieved for the following reasons: ';

/**
 * Encodes the body of a logs response as Docker does, with one frame for each line. A missing newline is added only if lines
 * have a prefix or another task's output follows, so that the unprefixed output of a single task is unchanged.
 */
export async function* encodeLogs(
  batches: AsyncIterable<readonly LogPiece[]>,
  shape: LogResponseFormat,
): AsyncGenerator<Uint8Array> {
  /** For each stream, the task whose last line has no newline yet. */
  const unfinished: Record<'stdout' | 'stderr', TaskId | undefined> = {
    stdout: undefined,
    stderr: undefined,
  };
  for await (const pieces of batches) {
    const frames: LogFrame[] = [];
    for (const piece of pieces) {
      if ('gaps' in piece) {
        frames.push({ stream: 'error', data: Buffer.from(`${INCOMPLETE}${piece.gaps.join(', ')}\n`) });
        continue;
      }
      const stream = piece.stderr && shape.multiplexed ? 'stderr' : 'stdout';
      if ((unfinished[stream] ?? piece.taskId) !== piece.taskId) frames.push({ stream, data: NEWLINE });
      const prefix = prefixOf(piece, shape);
      const data = prefix === '' || endsLine(piece) ? piece.data : Buffer.concat([piece.data, NEWLINE]);
      unfinished[stream] = prefix === '' && !endsLine(piece) ? piece.taskId : undefined;
      frames.push({ stream, prefix, data });
    }
    yield joinFrames(frames, shape.multiplexed);
  }
}

function prefixOf(
  { at, nodeId, serviceId, taskId }: LogRecord,
  { timestamps, details }: LogResponseFormat,
): string {
  const time = timestamps ? `${at} ` : '';
  if (!details) return time;
  return `${time}com.docker.swarm.node.id=${nodeId},com.docker.swarm.service.id=${serviceId},com.docker.swarm.task.id=${taskId} `;
}
