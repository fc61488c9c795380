import type { BackupModules } from '#agent/volumes/backup/back-up.ts';
import type { Repositories } from '#agent/volumes/backup/repositories.ts';
import { restoreRunner, withAsides } from '#agent/volumes/backup/restore.ts';
import { type RollForwardModules, rollForwardRunners } from '#agent/volumes/database/archive/roll-forward.ts';
import type { EngineDisk } from '#agent/volumes/engine-disk.ts';
import type { PhaseRunners } from '#agent/volumes/phase-run.ts';

interface Modules
  extends BackupModules,
    Pick<RollForwardModules, 'hostname' | 'replay' | 'fetchImage' | 'assignedVolume'> {
  readonly repositories: Repositories;
  readonly disk: EngineDisk;
}

export function restoreRunners(
  modules: Modules,
): Pick<PhaseRunners, 'download' | 'download-base' | 'roll-forward'> {
  const download = restoreRunner(modules);
  return { download: withAsides(download, modules), ...rollForwardRunners({ ...modules, download }) };
}
