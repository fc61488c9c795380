import type { LogRequest, LogSearchRequest, LogRecord as WireRecord } from '#proto/gen/shoal.ts';
import type { EncodableMessage } from '#proto/rpc/codec.ts';
import type { Implementation } from '#proto/rpc/types.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';
import type { Containers, LogOpts, LogRecord } from '../../core/engine.ts';
import type { KeptLogs } from '../../core/logs/kept/kept-logs.ts';
import type { LogQuery } from '../../core/logs/kept/search/search.ts';

/** A manager holds a message for each of the tasks that it merges. */
const RECORDS_PER_MESSAGE = 512;
/** A batch stands for a read of 64 to 256 KiB. */
const EMPTY_BATCHES_PER_MESSAGE = 8;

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
      const { taskId, stdout, stderr, wholeLines } = request;
      const range = rangeOf(request);
      const [container] = containers.withLabel(TASK_LABEL, taskId);
      if (container !== undefined)
        return yield* inMessages(
          containers.logs(container.id, { stdout, stderr, cutsLines: !wholeLines, ...range }, signal),
        );
      for await (const found of keptLogs.ofRemovedTask(taskId, range, signal))
        yield {
          records: found.flatMap(({ isBacklog: _, ...record }) =>
            record.data.length > 0 && (record.stderr ? stderr : stdout) ? [record] : [],
          ),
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

/** Turns batches into messages. During a search it sends empty ones, because a manager gives up on a silent node. */
export async function* inMessages(
  batches: AsyncIterable<readonly LogRecord[]>,
): AsyncGenerator<{ records: EncodableMessage<WireRecord>[] }> {
  let empty = 0;
  for await (const batch of batches) {
    if (batch.length === 0 && ++empty % EMPTY_BATCHES_PER_MESSAGE === 0) yield { records: [] };
    for (let from = 0; from < batch.length; from += RECORDS_PER_MESSAGE) {
      const records = batch.slice(from, from + RECORDS_PER_MESSAGE);
      yield { records: records.map(({ stream, at, data }) => ({ stderr: stream === 'stderr', at, data })) };
    }
  }
}
