import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { codeOf, messageOf, refused, ShoalError } from '#proto/base/errors.ts';
import { untilAborted } from '#proto/rpc/streams.ts';
import { PHASES } from '#proto/types/volumes/phases.ts';
import { holdsTasks } from '#proto/types/volumes/rules.ts';
import { syncFileSystem } from '../../core/linux/sys.ts';
import type { PhaseJob } from '../phase-runner.ts';
import { COPIED_LISTING, NEXT_LISTING, OVERWRITTEN } from './helper/protocol.ts';
import type { TransferModules, TransferOpts } from './modules.ts';
import { afterPasses, type PassReport } from './pacing.ts';
import { listingsPathOf, type PassFigures, type PassRunner, type TargetPass } from './receive.ts';
import { PartialPassError } from './rsync.ts';

/** Long enough for a restart of the source's daemon. */
const UNREACHABLE_MS_MAX = 30_000;
const RETRY_MS = 1_000;
const SYNC_EVERY_MS = 1_000;
/** Attempts of one pass that may begin and then break off, or leave files out. */
const BROKEN_MAX = 5;

type Modules = Pick<TransferModules, 'clock' | 'log'> & TransferOpts & { readonly runPass: PassRunner };

/** Makes the job's staging folder equal to the source, and syncs it. */
export async function copyVolume(job: PhaseJob, modules: Modules): Promise<void> {
  if (PHASES[job.operation.step].completesStaging) await syncedPass({ job, isLast: true }, modules);
  else await copyAhead(job, modules);
}

/** Repeats passes while the tasks run, until the rest can be sent in a short stop. */
async function copyAhead(job: PhaseJob, modules: Modules): Promise<void> {
  const reports: PassReport[] = [];
  for (;;) {
    const report = await recordedPass({ job, isLast: false }, modules);
    reports.push(report);
    const next = afterPasses(reports);
    if (next === 'stop') return;
    if (next === 'tooFast') throw tooFast(job, reports.length, report);
  }
}

/** Runs a pass on which the next one builds. A last pass qualifies only if no program maps the source's files. */
export async function recordedPass(pass: TargetPass, modules: Modules): Promise<PassReport> {
  const report = await syncedPass(pass, modules);
  const listings = listingsPathOf(pass.job);
  // Only after the sync: the listing claims that the staging folder has these versions, also after a power loss.
  await rename(join(listings, NEXT_LISTING), join(listings, COPIED_LISTING));
  await rm(join(listings, OVERWRITTEN), { force: true });
  return report;
}

async function syncedPass(pass: TargetPass, modules: Modules): Promise<PassReport> {
  const { clock, log } = modules;
  const { volume, operation, stagingPath, signal } = pass.job;
  const startedAtMs = clock.monotonicMs();
  const received = new AbortController();
  const syncing = holdsTasks(operation) ? undefined : syncUntil(received.signal, stagingPath, modules);
  // Awaited below: the kernel reports a write error to only one sync.
  syncing?.catch(() => undefined);
  const figures = await retriedPass(pass, modules).finally(() => received.abort());
  await untilAborted(Promise.all([syncing, syncFileSystem(stagingPath)]), signal);
  const report = { ...figures, durationMs: clock.monotonicMs() - startedAtMs };
  log.debug('pass of a volume copy ended', { volume: volume.id, isLast: pass.isLast, ...report });
  return report;
}

/** Syncs a file system at intervals, so that the disk writes while data arrives, and not only afterwards. */
async function syncUntil(ended: AbortSignal, path: string, { clock }: Modules): Promise<void> {
  for (;;) {
    const due = Promise.withResolvers<void>();
    const cancel = clock.timer(SYNC_EVERY_MS, due.resolve);
    await untilAborted(due.promise, ended).catch(cancel);
    if (ended.aborted) return;
    await syncFileSystem(path);
  }
}

async function retriedPass(pass: TargetPass, modules: Modules): Promise<PassFigures> {
  const { clock, log } = modules;
  const { job } = pass;
  let [broken, reachedAtMs] = [0, clock.monotonicMs()];
  for (;;) {
    const attempt = { hasBegun: false };
    const onProgress: PhaseJob['onProgress'] = (progress) => {
      attempt.hasBegun = true;
      job.onProgress(progress);
    };
    try {
      return await modules.runPass({ ...pass, job: { ...job, onProgress } });
    } catch (err) {
      job.signal.throwIfAborted();
      const isUnreachable = codeOf(err) === 'UNAVAILABLE';
      if (!isUnreachable && !(err instanceof PartialPassError)) throw err;
      if (attempt.hasBegun || !isUnreachable) [broken, reachedAtMs] = [broken + 1, clock.monotonicMs()];
      if (broken >= BROKEN_MAX || clock.monotonicMs() - reachedAtMs >= UNREACHABLE_MS_MAX)
        throw isUnreachable ? unreachable(job, modules, err) : err;
      log.info('pass of a volume copy failed, retrying', { volume: job.volume.id, err });
      if (isUnreachable) await clock.sleep(RETRY_MS, job.signal);
    }
  }
}

function unreachable({ volume }: PhaseJob, { hostname }: TransferOpts, cause: unknown): ShoalError {
  return new ShoalError(
    'UNAVAILABLE',
    `node ${hostname} cannot reach the node that has volume ${volume.id} (${messageOf(cause)}): check that node's daemon, and that its peer port (7946/tcp by default) is open`,
    { cause },
  );
}

function tooFast(job: PhaseJob, passes: number, last: PassReport): ShoalError {
  const rest = `${Math.ceil(last.receivedBytes / 1_000_000)} MB in ${Math.round(last.sendMs / 1000)} seconds`;
  const faster = job.operation.bytesPerSecondMax === undefined ? '' : 'allow a higher rate, ';
  return refused(
    `volume ${job.volume.id} changes faster than it can be copied: pass ${passes} still sent ${rest}: ${faster}try again when it is less busy, or scale its services to 0 first`,
  );
}
