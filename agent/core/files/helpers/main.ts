import { messageOf, ShoalError } from '#proto/base/errors.ts';
import { writeFailure } from '../../image/disk.ts';
import { endWithDaemon, messagesOfDaemon, sendToDaemon } from '../../linux/processes/helper-process.ts';
import type { JobContext } from './container-view.ts';
import { JOBS, type JobAnswer, type JobMessage, type JobRequest } from './jobs.ts';

/*
 * Entry point of a helper process. It runs the jobs that file-helpers.ts sends, one at a time.
 */

const PROGRESS_EVERY_MS = 100;

for await (const message of messagesOfDaemon()) {
  const request = message as JobRequest;
  // A `fill` job outlives the daemon, because a half-filled volume would look complete. Other jobs die with the daemon,
  // because they could interfere with the next one.
  endWithDaemon(request.kind !== 'fill');
  if (!sendToDaemon({ type: 'progress', writtenBytes: 0 } satisfies JobMessage)) break;
  const answer = await run(request);
  sendToDaemon(answer);
  if (answer.isLast) break;
}
process.exit(0);

async function run({ kind, args }: JobRequest): Promise<JobAnswer> {
  let isLast = false;
  const retire = (): void => {
    isLast = true;
  };
  const context = { progress: progressReporter(), retire };
  const job = JOBS[kind] as (args: unknown, context: JobContext) => unknown;
  try {
    const result = await job(args, context);
    return { type: 'answer', result, isLast };
  } catch (thrown) {
    const error = writeFailure(thrown);
    const message = messageOf(error).replace(/\/proc\/self\/fd\/\d+\/?/g, '');
    return {
      type: 'answer',
      failure: { message, ...(error instanceof ShoalError && { code: error.code }) },
      isLast,
    };
  }
}

function progressReporter(): JobContext['progress'] {
  let [writtenBytes, reportedAtMs] = [0, performance.now()];
  return (bytes) => {
    writtenBytes += bytes;
    if (performance.now() - reportedAtMs < PROGRESS_EVERY_MS) return;
    reportedAtMs = performance.now();
    sendToDaemon({ type: 'progress', writtenBytes } satisfies JobMessage);
  };
}
