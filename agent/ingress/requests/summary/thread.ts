import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { Limiter } from '#proto/base/limiter.ts';
import type { AccessSummary } from '#proto/gen/shoal.ts';
import type { SummaryJob } from './summarize.ts';

/** A full log takes a few seconds of one CPU. Further ones wait until their callers give up. */
const threads = new Limiter(1);
/** Lines live shortly, so a small young generation costs little time. */
const LIMITS = { maxYoungGenerationSizeMb: 4, maxOldGenerationSizeMb: 256 };

/** Runs `summarize` in a thread of its own, which ends when the signal aborts. */
export function summarizeInThread(job: SummaryJob, signal: AbortSignal): Promise<AccessSummary> {
  // A decoded message inherits its empty fields, which a copy for the thread would lack.
  const { allServices, serviceIds, host, sinceMs, untilMs, byPath } = job.request;
  const request = { allServices, serviceIds, host, sinceMs, untilMs, byPath };
  return threads.run(async () => {
    await using worker = new Worker(new URL('./worker.ts', import.meta.url), {
      name: 'shoal-requests',
      workerData: { ...job, request } satisfies SummaryJob,
      resourceLimits: LIMITS,
    });
    // An error after the signal has aborted must not end the daemon.
    worker.on('error', () => undefined);
    const [summary] = await once(worker, 'message', { signal });
    return summary as AccessSummary;
  }, signal);
}
