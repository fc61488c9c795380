import type { Engine } from '#agent/core/open-engine.ts';
import type { ManagerCall } from '#agent/session/manager-calls.ts';
import { askForRepository } from '#agent/volumes/backup/access.ts';
import { type BackupModules, backupRunners } from '#agent/volumes/backup/back-up.ts';
import type { TaskShell } from '#agent/volumes/backup/command.ts';
import type { Repositories } from '#agent/volumes/backup/repositories.ts';
import { restoreRunner } from '#agent/volumes/backup/restore.ts';
import type { VolumeDisk } from '#agent/volumes/disk.ts';
import type { StepRunners } from '#agent/volumes/step-run.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { isBoundTo } from '#proto/types/volumes/rules.ts';

interface Modules extends Pick<BackupModules, 'localCopy' | 'clock'> {
  readonly hostname: string;
  readonly repositories: Repositories;
  readonly callManager: ManagerCall<'Volumes'>;
  readonly engine: Pick<Engine, 'containers' | 'execs'>;
  readonly disk: Pick<VolumeDisk, 'containers'>;
  readonly assigned: () => NodeAssignments | undefined;
}

/** Returns the runners of backups and restores. */
export function repositoryRunners(modules: Modules): Pick<StepRunners, 'backup' | 'restore'> {
  const accessOf: BackupModules['accessOf'] = (volume, signal) => askForRepository(volume, modules, signal);
  return {
    backup: backupRunners({ ...modules, accessOf, taskOf: (volume) => taskOf(volume, modules) }),
    restore: { copy: restoreRunner({ ...modules, accessOf }) },
  };
}

/** Returns the first running task by name that is bound to the volume, and prefers those that may write. */
function taskOf(volume: AssignedVolume, { engine, disk, assigned }: Modules): TaskShell | undefined {
  const [found] = disk
    .containers(volume.id)
    .filter(({ taskId, isRunning }) => {
      const task = taskId && assigned()?.tasks.get(taskId);
      return isRunning && task !== undefined && isBoundTo(volume, task);
    })
    .sort((a, b) => Number(b.writes) - Number(a.writes) || a.name.localeCompare(b.name));
  if (found === undefined) return undefined;
  return {
    name: found.name,
    // Two runs of the command at once would write to the same dump.
    run: (...call) =>
      engine.execs.runToEnd(engine.containers.find(found.id), ...call, { name: `backup of ${volume.id}` }),
  };
}
