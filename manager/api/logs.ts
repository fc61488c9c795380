import { invalid } from '#proto/base/errors.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, type Reply, streamReply } from '#proto/http/types.ts';
import { findService, findTask } from '../control/lookup.ts';
import { encodeLogs } from '../logs/frames.ts';
import type { LogOpts, LogSelector } from '../logs/records.ts';
import type { StoreView } from '../store/view.ts';
import type { Handlers } from './handlers.ts';
import type { ManagerApiModules } from './manager.ts';

export function logRoutes({ reads }: Handlers): Route[] {
  return [
    route('GET /services/{id}/logs', 'logs', reads(ofService)),
    route('GET /tasks/{id}/logs', 'logs', reads(ofTask)),
  ];
}

function ofService(view: StoreView, request: ApiRequest, manager: ManagerApiModules): Reply {
  const opts = optsOf(request);
  const { id, spec } = findService(view, request.ref);
  return answer({ serviceId: id }, opts, request, manager, spec.task.container.tty ?? false);
}

function ofTask(view: StoreView, request: ApiRequest, manager: ManagerApiModules): Reply {
  // Shoal's own parameter, for `shoal run`.
  const opts = { ...optsOf(request), ...(boolQuery(request.query, 'as-written') && { asWritten: true }) };
  const { id, serviceId, specVersion } = findTask(view, request.ref);
  const tty = view.revision(serviceId, specVersion)?.task.container.tty ?? false;
  return answer({ taskId: id }, opts, request, manager, tty);
}

const RAW_STREAM = 'application/vnd.docker.raw-stream';
const MULTIPLEXED_STREAM = 'application/vnd.docker.multiplexed-stream';
/** Before this API version, multiplexed logs also have the content type of a raw stream. */
const MULTIPLEXED_SINCE_MINOR = 42;

function answer(
  selector: LogSelector,
  opts: LogOpts,
  { query, version, signal }: ApiRequest,
  { logs }: ManagerApiModules,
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
  const sinceNs = momentNs(query.get('since'));
  const untilNs = momentNs(query.get('until'));
  const tail = tailOf(query.get('tail') ?? '');
  return {
    stdout,
    stderr,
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
