import { asciiJson } from '#proto/base/text.ts';
import type { AccessLogRequest } from '#proto/gen/shoal.ts';
import type { Implementation } from '#proto/rpc/types.ts';
import type { LogRecord } from '../../core/engine.ts';
import { readLog } from '../../core/logs/reader.ts';
import { inMessages, rangeOf } from '../../exec/container/task-logs.ts';
import { accessLogIn } from './access-log.ts';
import { causeOf } from './cause.ts';
import { type Entry, entryOf, isForHost } from './entry.ts';
import { clientText } from './log-line.ts';
import { summarizeInThread } from './summary/thread.ts';

export interface AccessLogOpts {
  readonly folder: string;
  /** The name of this node. */
  readonly hostname: string;
}

/** Provides this node's access log to managers, as lines of JSON or as a summary (proto/logs.proto). */
export function accessLogService({ folder, hostname }: AccessLogOpts): Implementation<'AccessLogs'> {
  async function* records(request: AccessLogRequest, signal: AbortSignal): AsyncGenerator<LogRecord[]> {
    const accepts = ({ data }: LogRecord): boolean => isWanted(entryIn(data), request);
    const isFiltered = request.serviceId !== '' || request.host !== '';
    const opts = { stdout: true, stderr: false, ...rangeOf(request), ...(isFiltered && { accepts }) };
    for await (const batch of readLog(await accessLogIn(folder), opts, signal, signal))
      yield batch.flatMap((record) => {
        const entry = entryIn(record.data);
        return entry === undefined ? [] : { ...record, data: Buffer.from(`${jsonOf(entry, hostname)}\n`) };
      });
  }
  return {
    read: (request, { signal }) => inMessages(records(request, signal)),
    summarize: async (request, { signal }) =>
      summarizeInThread({ path: await accessLogIn(folder), request }, signal),
  };
}

function entryIn(data: Uint8Array): Entry | undefined {
  return entryOf(
    Buffer.from(data.buffer, data.byteOffset, data.length).toString('latin1', 0, data.length - 1),
  );
}

function isWanted(entry: Entry | undefined, { serviceId, host }: AccessLogRequest): boolean {
  if (entry === undefined) return false;
  if (serviceId !== '' && !entry.request.routeKey.startsWith(`${serviceId}/`)) return false;
  return isForHost(entry.request, host);
}

function jsonOf({ serviceName, request }: Entry, node: string): string {
  const { routeKey, taskId, client, method, protocol, status, termination, retries } = request;
  return asciiJson({
    time: new Date(request.atMs).toISOString(),
    node,
    client,
    method,
    host: clientText(request.host),
    path: clientText(request.path),
    protocol,
    status: status ?? 0,
    latencyMs: request.latencyMs,
    durationMs: request.durationMs,
    bytesIn: request.bytesIn,
    bytesOut: request.bytesOut,
    service: serviceName,
    route: routeKey.slice(routeKey.indexOf('/') + 1),
    task: taskId,
    retries,
    termination,
    cause: causeOf(request),
    failedTask: request.failedTaskId || undefined,
    userAgent: clientText(request.userAgent),
    requestId: clientText(request.requestId) || undefined,
  });
}
