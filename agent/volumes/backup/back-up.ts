import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { Limiter } from '#proto/base/limiter.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { AssignedVolume, RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import { contentsOf } from '#proto/types/volumes/contents.ts';
import { FILES } from '#proto/types/volumes/folders.ts';
import { backupModeOf } from '#proto/types/volumes/repository.ts';
import type { PhaseJob, PhaseRunner } from '../phase-runner.ts';
import { runCommand, type TaskShell } from './command.ts';
import type { Repositories, SaveRequest } from './repositories.ts';

export interface BackupModules {
  readonly repositories: Pick<Repositories, 'prepare' | 'save'>;
  /** Asks the managers for the repository of a volume on whose operation this node works. */
  readonly accessOf: (volume: string, signal: AbortSignal) => Promise<RepositoryAccess>;
  /** Copies the data to the staging folder. */
  readonly localCopy: PhaseRunner;
  /** Returns a running task that is bound to the volume. */
  readonly taskOf: (volume: AssignedVolume) => TaskShell | undefined;
  readonly clock: Clock;
}

/** Each restic takes about 100 MB and all processors, and volumes often share their schedule. */
const RESTICS_MAX = 2;
/** In a restored database, the slot of a follower that never returns would keep all log. */
const FOLLOWER_SLOTS = 'pg_replslot/shoal_*';

/** Returns the runners of the phases that only backups have. */
export function backupRunners(modules: BackupModules): Record<'prepare' | 'upload', PhaseRunner> {
  const uploads = new Limiter(RESTICS_MAX);
  return {
    async prepare(job) {
      await prepare(job, modules);
      return await modules.localCopy(job);
    },
    async upload(job) {
      const { volume, onProgress, signal } = job;
      const { access, source } = await sourceOf(job, modules);
      const { backupKeep: keep } = volumeSettingsOf({ labels: volume.settings });
      const of = { ...subjectOfJob(job, access), isLive: source === job.dataPath };
      const request = { of, source, excludes: excludesOf(volume), keep, onProgress, signal };
      return { backup: await uploads.run(() => modules.repositories.save(access, request), signal) };
    },
  };
}

function subjectOfJob(
  { volume, operation, mark }: PhaseJob,
  { volumesElsewhere, hostname }: RepositoryAccess,
): SaveRequest['of'] {
  const { stamp, startedAtMs, group = operation.pausesWith?.toSorted() } = operation;
  const contents = contentsOf(volume.settings);
  const stack = volume.labels?.[STACK_LABEL];
  return {
    volume: { name: volume.id, ...stamp },
    ...(mark && { markCount: mark.count }),
    isMoved: volume.data?.movedFrom !== undefined,
    isForDeployment: operation.isForDeployment === true,
    ...(contents && { contents }),
    ...(group && { moment: { beganAtMs: Math.floor(startedAtMs), volumes: group } }),
    ...(volumesElsewhere && { volumesElsewhere }),
    ...(hostname && { hostname }),
    ...(operation.base && { base: operation.base }),
    // A comma would begin another tag.
    ...(stack && /^[\w.-]+$/.test(stack) && { stack }),
  };
}

/** The tasks see a directory of a project without the level FILES. Patterns that name that level keep working. */
function excludesOf({ settings, log }: AssignedVolume): readonly string[] {
  const { backupExcludes = [], folder } = volumeSettingsOf({ labels: settings });
  if (log !== undefined) return [...backupExcludes, FOLLOWER_SLOTS];
  if (folder === undefined) return backupExcludes;
  return backupExcludes.map((pattern) =>
    pattern.startsWith(`/${FILES}/`)
      ? pattern
      : `/${FILES}${pattern.startsWith('/') ? '' : '/**/'}${pattern}`,
  );
}

/** Checks the repository, so that no task stops in vain, and runs the volume's command. */
async function prepare({ volume, signal }: PhaseJob, modules: BackupModules): Promise<RepositoryAccess> {
  const access = await modules.repositories.prepare(() => modules.accessOf(volume.id, signal), signal);
  await runCommand('backupCommand', volume, { ...modules, task: modules.taskOf(volume) }, signal);
  return access;
}

/** Returns the folder to upload. The labels may have changed since the backup began, so they alone do not decide. */
async function sourceOf(
  job: PhaseJob,
  modules: BackupModules,
): Promise<{ access: RepositoryAccess; source: string }> {
  if (job.isStaged)
    return { access: await modules.accessOf(job.volume.id, job.signal), source: job.stagingPath };
  if (backupModeOf(job.volume.settings) === 'live' && !job.operation.pausesWith)
    return { access: await prepare(job, modules), source: job.dataPath };
  throw new ShoalError('UNAVAILABLE', 'the mode of the backup has changed while it ran: start it again');
}
