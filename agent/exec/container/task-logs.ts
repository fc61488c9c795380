import { setImmediate } from 'node:timers/promises';
import { ShoalError } from '#proto/base/errors.ts';
import type { LogRequest, LogRecord as WireRecord } from '#proto/gen/shoal.ts';
import type { EncodableMessage } from '#proto/rpc/codec.ts';
import type { Implementation } from '#proto/rpc/types.ts';
import type { Containers, LogOpts, LogRecord } from '../../core/engine.ts';
import { TASK_LABEL } from './spec.ts';

const RECORDS_PER_MESSAGE = 64;

/** Provides the output of this node's tasks to managers (proto/logs.proto). */
export function taskLogs(containers: Pick<Containers, 'withLabel' | 'logs'>): Implementation<'NodeLogs'> {
  return {
    async *read(request, call) {
      const [container] = containers.withLabel(TASK_LABEL, request.taskId);
      if (container === undefined) {
        throw new ShoalError('NOT_FOUND', `no container of task ${request.taskId} is on this node`);
      }
      const opts = { stdout: request.stdout, stderr: request.stderr, ...rangeOf(request) };
      yield* inMessages(containers.logs(container.id, opts, call.signal), opts.follow);
    },
  };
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
