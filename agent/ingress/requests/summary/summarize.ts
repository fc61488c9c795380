import { closeSync, existsSync, fstatSync, openSync, readSync } from 'node:fs';
import type { AccessSummary, AccessSummaryRequest } from '#proto/gen/shoal.ts';
import { RequestTable } from '#proto/logs/request-table.ts';
import { PASSED_THROUGH } from '../../plan/log-format.ts';
import { ACCESS_LOG_FILES } from '../access-log.ts';
import { type Entry, entryOf, isForHost } from '../entry.ts';
import { statusClassOf } from '../route-metrics.ts';
import { pathPatternOf } from './path-pattern.ts';

export interface SummaryJob {
  /** The current file of the access log. */
  readonly path: string;
  readonly request: AccessSummaryRequest;
}

const PIECE_BYTES = 64 * 1024;
/** Times of files are coarser than those of records. */
const FILE_TIME_SLACK_MS = 2_000;
const RECORD_MARK = ' stdout F ';

/** Counts the requests in all files of the access log. Synchronous: never use it on the daemon's main thread. */
export function summarize({ path, request }: SummaryJob): AccessSummary {
  using stack = new DisposableStack();
  const files = openFiles(path, stack);
  const table = new RequestTable();
  const count = counterOf(table, request);
  for (const file of files)
    if (fstatSync(file).mtimeMs + FILE_TIME_SLACK_MS >= request.sinceMs)
      for (const entry of entriesOf(file)) count(entry);
  const oldest = existsSync(`${path}.${ACCESS_LOG_FILES.filesMax - 1}`) ? files.at(-1) : undefined;
  const [first] = oldest === undefined ? [] : entriesOf(oldest);
  return {
    rows: table.finish().map(({ counts, ...name }) => ({ ...name, ...counts.toRow() })),
    beginsAtMs: first?.request.atMs ?? 0,
  };
}

function counterOf(table: RequestTable, query: AccessSummaryRequest): (entry: Entry) => void {
  const serviceIds = new Set(query.serviceIds);
  return ({ serviceName: service, request }) => {
    const { atMs, routeKey, protocol } = request;
    if (atMs < query.sinceMs || atMs > query.untilMs || protocol === PASSED_THROUGH) return;
    const slash = routeKey.indexOf('/');
    if (!(query.allServices || serviceIds.has(routeKey.slice(0, slash))) || !isForHost(request, query.host))
      return;
    const path = query.byPath ? pathPatternOf(request.path) : '';
    const counts = table.countsOf({ service, route: routeKey.slice(slash + 1), path });
    const status = statusClassOf(request);
    counts.count(request.latencyMs);
    if (status === '4xx') counts.clientErrors++;
    if (status === '5xx') counts.serverErrors++;
  };
}

/** Opens the files, the newest first. A rotation raises their numbers, so it can make this meet a file twice, but miss none. */
function openFiles(path: string, stack: DisposableStack): number[] {
  const byInode = new Map<bigint, number>();
  for (let number = 0; number < ACCESS_LOG_FILES.filesMax; number++)
    try {
      const file = stack.adopt(openSync(number === 0 ? path : `${path}.${number}`, 'r'), closeSync);
      byInode.set(fstatSync(file, { bigint: true }).ino, file);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  return [...byInode.values()];
}

/** Leaves out damaged records, and a last one that is still being written. */
function* entriesOf(file: number): Generator<Entry> {
  const piece = Buffer.allocUnsafe(PIECE_BYTES);
  let rest = '';
  for (let at = 0; ;) {
    const bytes = readSync(file, piece, 0, PIECE_BYTES, at);
    if (bytes === 0) return;
    at += bytes;
    const lines = (rest + piece.toString('latin1', 0, bytes)).split('\n');
    rest = (lines.pop() ?? '').slice(-PIECE_BYTES);
    for (const line of lines) {
      const mark = line.indexOf(RECORD_MARK);
      const entry = mark < 0 ? undefined : entryOf(line.slice(mark + RECORD_MARK.length));
      if (entry !== undefined) yield entry;
    }
  }
}
