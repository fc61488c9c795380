import { mkdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { codeOf, messageOf, refused, ShoalError } from '#proto/base/errors.ts';
import { untilAborted } from '#proto/rpc/streams.ts';
import { syncFileSystem } from '../../core/linux/sys.ts';
import type { StepJob } from '../step-runner.ts';
import { COPIED_LISTING, NEXT_LISTING } from './helper/protocol.ts';
import type { TransferModules, TransferOpts } from './modules.ts';
import { afterPasses, type PassReport } from './pacing.ts';
import { type PassSource, receivePass, type TargetPass } from './receive.ts';
import { PartialPassError } from './rsync.ts';

/** Long enough for a restart of the source's daemon. */
const UNREACHABLE_MS_MAX = 30_000;
const RETRY_MS = 1_000;
const SYNC_EVERY_MS = 1_000;
/** Attempts of one pass that may begin and then break off, or leave files out. */
const BROKEN_MAX = 5;

/** Performs the step `copy` or `finish`: makes the job's staging folder equal to the folder of `source`, and syncs it. */
export async function copyVolume(
  job: StepJob,
  source: PassSource,
  opts: TransferOpts,
  modules: TransferModules,
): Promise<void> {
  const listingsPath = join(job.workPath, 'transfer');
  await mkdir(listingsPath, { recursive: true });
  const isLast = job.operation.step === 'finish';
  const bytesPerSecondMax = isLast ? undefined : job.operation.bytesPerSecondMax;
  const pass = { job, source, listingsPath, isLast, bytesPerSecondMax };
  if (isLast) await syncedPass(pass, opts, modules);
  else await copyAhead(pass, opts, modules);
}

/** Repeats passes while the tasks run, until the rest can be sent in a short stop. */
async function copyAhead(pass: TargetPass, opts: TransferOpts, modules: TransferModules): Promise<void> {
  const reports: PassReport[] = [];
  for (;;) {
    const report = await syncedPass(pass, opts, modules);
    // Only after the sync: the listing claims that the staging folder has these versions, also after a power loss.
    await rename(join(pass.listingsPath, NEXT_LISTING), join(pass.listingsPath, COPIED_LISTING));
    reports.push(report);
    const next = afterPasses(reports);
    if (next === 'stop') return;
    if (next === 'tooFast') throw tooFast(pass, reports.length, report);
  }
}

async function syncedPass(
  pass: TargetPass,
  opts: TransferOpts,
  modules: TransferModules,
): Promise<PassReport> {
  const { clock, log } = modules;
  const { volume, stagingPath, signal } = pass.job;
  const startedAtMs = clock.monotonicMs();
  const received = new AbortController();
  const syncing = pass.isLast ? undefined : syncUntil(received.signal, stagingPath, modules);
  // Awaited below: the kernel reports a write error to only one sync.
  syncing?.catch(() => undefined);
  const figures = await retriedPass(pass, opts, modules).finally(() => received.abort());
  await untilAborted(Promise.all([syncing, syncFileSystem(stagingPath)]), signal);
  const report = { ...figures, durationMs: clock.monotonicMs() - startedAtMs };
  log.debug('pass of a volume copy ended', { volume: volume.id, isLast: pass.isLast, ...report });
  return report;
}

/** Syncs a file system at intervals, so that the disk writes while data arrives, and not only afterwards. */
async function syncUntil(ended: AbortSignal, path: string, { clock }: TransferModules): Promise<void> {
  for (;;) {
    const due = Promise.withResolvers<void>();
    const cancel = clock.timer(SYNC_EVERY_MS, due.resolve);
    await untilAborted(due.promise, ended).catch(cancel);
    if (ended.aborted) return;
    await syncFileSystem(path);
  }
}

async function retriedPass(
  pass: TargetPass,
  opts: TransferOpts,
  modules: TransferModules,
): ReturnType<typeof receivePass> {
  const { clock, log } = modules;
  const { job } = pass;
  let [broken, reachedAtMs] = [0, clock.monotonicMs()];
  for (;;) {
    const attempt = { hasBegun: false };
    const onProgress: StepJob['onProgress'] = (progress) => {
      attempt.hasBegun = true;
      job.onProgress(progress);
    };
    try {
      return await receivePass({ ...pass, job: { ...job, onProgress } }, opts, modules);
    } catch (err) {
      job.signal.throwIfAborted();
      const isUnreachable = codeOf(err) === 'UNAVAILABLE';
      if (!isUnreachable && !(err instanceof PartialPassError)) throw err;
      if (attempt.hasBegun || !isUnreachable) [broken, reachedAtMs] = [broken + 1, clock.monotonicMs()];
      if (broken >= BROKEN_MAX || clock.monotonicMs() - reachedAtMs >= UNREACHABLE_MS_MAX)
        throw isUnreachable ? unreachable(job, opts, err) : err;
      log.info('pass of a volume copy failed, retrying', { volume: job.volume.id, err });
      if (isUnreachable) await clock.sleep(RETRY_MS, job.signal);
    }
  }
}

function unreachable({ volume }: StepJob, { hostname }: TransferOpts, cause: unknown): ShoalError {
  return new ShoalError(
    'UNAVAILABLE',
    `node ${hostname} cannot reach the node that has volume ${volume.id} (${messageOf(cause)}): check that node's daemon, and that its peer port (7946/tcp by default) is open`,
    { cause },
  );
}

function tooFast({ job, bytesPerSecondMax }: TargetPass, passes: number, last: PassReport): ShoalError {
  const rest = `${Math.ceil(last.receivedBytes / 1_000_000)} MB in ${Math.round(last.sendMs / 1000)} seconds`;
  const faster = bytesPerSecondMax === undefined ? '' : 'allow a higher rate, ';
  return refused(
    `volume ${job.volume.id} changes faster than it can be copied: pass ${passes} still sent ${rest}: ${faster}try again when it is less busy, or scale its services to 0 first`,
  );
}
