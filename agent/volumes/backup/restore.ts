import { existsSync } from 'node:fs';
import { readdir, rm, statfs, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ShoalError } from '#proto/base/errors.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { chooseVolumeBackup } from '#proto/types/volumes/backups.ts';
import { removeFile } from '../../core/linux/files/durable.ts';
import { syncFileSystem } from '../../core/linux/sys.ts';
import type { VolumeDisk } from '../disk.ts';
import type { StepJob, StepRunner } from '../step-runner.ts';
import type { BackupModules } from './back-up.ts';
import { runCommand } from './command.ts';
import { hasFailed } from './failures.ts';
import { type Repositories, repeatAfterPrune } from './repositories.ts';

export interface RestoreModules extends Pick<BackupModules, 'accessOf'> {
  readonly repositories: Pick<Repositories, 'list' | 'sizeOf' | 'restoresHoles' | 'restore'>;
  /** The machine's name, for messages. */
  readonly hostname: string;
}

const MB = 1_000_000;

/** Returns the runner of the step `download`, which fills the staging folder. */
export function restoreRunner({ repositories, accessOf, hostname }: RestoreModules): StepRunner {
  return async (job) => {
    const { volume, operation, stagingPath: folder, onProgress, signal } = job;
    const access = await accessOf(volume.id, signal);
    const choice = operation.restoreFrom ?? { volume: volume.id };
    const { id, atMs, sizeBytes } = chooseVolumeBackup(
      await repositories.list(access, signal),
      choice,
      access,
    );
    const totalBytes = sizeBytes ?? (await repositories.sizeOf(access, id, signal));
    const hasHoles = await repositories.restoresHoles(signal);
    const onWritten = (bytes: number): void =>
      onProgress({ copiedBytes: Math.min(bytes, totalBytes), totalBytes });
    await repeatAfterPrune(async () => {
      await empty(job);
      // With holes, the files may need far less room than their size.
      if (!hasHoles && (await freeBytesOf(folder)) < totalBytes)
        throw await noRoom(folder, totalBytes, hostname);
      await repositories.restore(access, { id, folder, hasHoles, onWritten, signal });
    }).catch(async (error: unknown) => {
      if (!hasFailed(error, 'full')) throw error;
      await empty(job);
      throw await noRoom(folder, totalBytes, hostname);
    });
    if (volumeSettingsOf({ labels: volume.settings }).restoreCommand) await writeFile(markBeside(folder), '');
    await syncFileSystem(folder);
    return { backup: { id, atMs, sizeBytes: totalBytes, repository: access.repository } };
  };
}

/** The mark stays beside the restored files, through the commit, until the volume's restore command has succeeded. */
function markBeside(dataPath: string): string {
  return join(dirname(dataPath), 'restore-command-due');
}

/** Returns the function that runs a volume's restore command in a task that has just started, if that is due there. */
export function restoreCompleter(
  modules: Pick<BackupModules, 'taskOf' | 'clock'> & { readonly disk: Pick<VolumeDisk, 'dataPath'> },
): (volume: AssignedVolume, taskId: TaskId, signal: AbortSignal) => Promise<void> {
  return async (volume, taskId, signal) => {
    const mark = markBeside(modules.disk.dataPath(volume.id));
    const task = existsSync(mark) ? modules.taskOf(volume) : undefined;
    if (task?.taskId !== taskId) return;
    await runCommand('restoreCommand', volume, { ...modules, task }, signal);
    await removeFile(mark);
  };
}

/** restic would keep the files of an interrupted attempt that the backup does not have. */
async function empty({ stagingPath }: StepJob): Promise<void> {
  for (const name of await readdir(stagingPath, 'buffer'))
    await rm(Buffer.concat([Buffer.from(join(stagingPath, '/')), name]), { recursive: true, force: true });
}

async function freeBytesOf(folder: string): Promise<number> {
  const { bavail, bsize } = await statfs(folder);
  return bavail * bsize;
}

async function noRoom(folder: string, neededBytes: number, hostname: string): Promise<ShoalError> {
  const [needed, free] = [Math.ceil(neededBytes / MB), Math.floor((await freeBytesOf(folder)) / MB)];
  return new ShoalError(
    'RESOURCE_EXHAUSTED',
    `${hostname} has no room for the backup: it needs ${needed} MB, and ${free} MB are free. Free space there, or choose another node with --node`,
  );
}
