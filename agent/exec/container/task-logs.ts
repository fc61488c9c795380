import { setImmediate } from 'node:timers/promises';
import type { LogRequest, LogSearchRequest, LogRecord as WireRecord } from '#proto/gen/shoal.ts';
import type { EncodableMessage } from '#proto/rpc/codec.ts';
import type { Implementation } from '#proto/rpc/types.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';
import type { Containers, LogOpts, LogRecord } from '../../core/engine.ts';
import type { KeptLogs } from '../../core/logs/kept/kept-logs.ts';
import type { LogQuery } from '../../core/logs/kept/search/search.ts';

const RECORDS_PER_MESSAGE = 64;

interface TaskLogsModules {
  readonly containers: Pick<Containers, 'withLabel' | 'logs'>;
  readonly keptLogs: Pick<KeptLogs, 'search' | 'ofRemovedTask'>;
}

/** Provides the output of this node's tasks to managers (proto/logs.proto). */
export function taskLogs(
  hostname: string,
  { containers, keptLogs }: TaskLogsModules,
): Implementation<'NodeLogs'> {
  return {
    async *read(request, { signal }) {
      const { taskId, stdout, stderr } = request;
      const range = rangeOf(request);
      const [container] = containers.withLabel(TASK_LABEL, taskId);
      if (container !== undefined)
        return yield* inMessages(
          containers.logs(container.id, { stdout, stderr, ...range }, signal),
          range.follow,
        );
      for await (const found of keptLogs.ofRemovedTask(
        taskId,
        { ...range, streams: { stdout, stderr } },
        signal,
      ))
        yield {
          records: found.flatMap(({ isBacklog: _, ...record }) => (record.data.length > 0 ? [record] : [])),
        };
    },
    async *search(request, { signal }) {
      for await (const records of keptLogs.search({ ...queryOf(request), node: hostname }, signal))
        yield { records };
    },
  };
}

/** Names every field, because a decoded message has its default values on its prototype, where copies lose them. */
function queryOf(request: LogSearchRequest): LogQuery {
  const { names, rights, text, pattern, ignoresCase, fields, before, after } = request;
  const query = {
    names,
    ...(text && { text }),
    ...(pattern && { pattern }),
    ignoresCase,
    ...{ fields, before, after },
    ...rangeOf(request),
  };
  if (!rights) return query;
  const { nodeId, allowedServices, deniedServices, projects, projectIds } = rights;
  return { ...query, rights: { nodeId, allowedServices, deniedServices, projects, projectIds } };
}

/** Returns the part of a log that a manager asks for. */
export function rangeOf({
  follow,
  sinceNs,
  untilNs,
  tail,
}: Pick<LogRequest, 'follow' | 'sinceNs' | 'untilNs' | 'tail'>): Omit<LogOpts, 'stdout' | 'stderr'> {
  return {
    follow,
    ...(sinceNs === '' ? {} : { sinceNs: BigInt(sinceNs) }),
    ...(untilNs === '' ? {} : { untilNs: BigInt(untilNs) }),
    ...(tail < 0 ? {} : { tail }),
  };
}

/** Groups records into messages. With `follow`, a message takes only the records that are there already, and waits for no more. */
export async function* inMessages(
  records: AsyncIterable<LogRecord>,
  follow: boolean,
): AsyncGenerator<{ records: EncodableMessage<WireRecord>[] }> {
  const iterator = records[Symbol.asyncIterator]();
  let next = iterator.next();
  try {
    while (!(await next).done) {
      const group: EncodableMessage<WireRecord>[] = [];
      const idle = follow ? [setImmediate(undefined)] : [];
      while (group.length < RECORDS_PER_MESSAGE) {
        const result = await Promise.race([next, ...idle]);
        if (result === undefined || result.done) break;
        const { stream, at, data } = result.value;
        group.push({ stderr: stream === 'stderr', at, data });
        next = iterator.next();
        // A failure is thrown when `next` is awaited, which may be after the message was sent.
        next.catch(() => undefined);
      }
      yield { records: group };
    }
  } finally {
    void iterator.return?.().catch(() => undefined);
  }
}
