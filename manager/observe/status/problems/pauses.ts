import { projectOfName } from '#proto/types/access/owners.ts';
import type { Problem } from '#proto/types/problem.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import { backupModeOf } from '#proto/types/volumes/repository.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { nextBackupAtMs } from '../../../orchestrator/volumes/operations/backup-schedule.ts';
import {
  outcomeOf,
  settingLabelsOf,
  settingsOfVolume,
} from '../../../orchestrator/volumes/operations/operation.ts';
import { backoffOf } from '../../../orchestrator/volumes/operations/pauses.ts';
import { getsStandby } from '../../../orchestrator/volumes/operations/standby.ts';
import type { StoreView } from '../../../store/view.ts';
import { type ProblemContext, timeText } from './context.ts';

const { pauseMsMax: LIMIT, backupCommand: COMMAND, backupMode: MODE } = VOLUME_SETTINGS;

/** Returns a warning if a volume's last pause took half of its limit or more, and further pauses will follow. */
export function pauseProblemOf({ view }: ProblemContext, volume: Volume): Problem | undefined {
  const { id: name, lastPause } = volume;
  if (lastPause === undefined) return undefined;
  const { pauseMsMax } = settingsOfVolume(view, volume);
  const { lengthMs, overruns } = lastPause;
  const alternatives = alternativesOf(view, volume);
  if (lengthMs < pauseMsMax / 2 || alternatives.length === 0) return undefined;
  const effect =
    overruns > 0 ? `the copy has failed${retryText(view, volume)}` : 'at the limit, the copy fails';
  return {
    ...{ key: `pause/${name}`, kind: 'pause-long', level: 'warning' },
    subject: { type: 'volume', name, project: projectOfName(view, 'volume', name) },
    summary:
      overruns > 0
        ? `volume ${name}: the pause of its tasks has reached the limit of ${lengthMs / 1_000} s`
        : `volume ${name}: the last pause of its tasks took ${lengthMs / 1_000} s, and the limit is ${pauseMsMax / 1_000} s`,
    cause: `${effect}. The pause grows with the number of files and the size of the changed ones. Use ${alternatives.join(', and ')}. Or keep large files on XFS or btrfs, which have reflinks, or raise ${LIMIT.label}`,
    next: `shoal volume inspect ${name}`,
  };
}

/** Returns what could replace each cause of a volume's pauses. */
function alternativesOf(view: StoreView, volume: Volume): string[] {
  const pausesForBackups =
    volume.users.length > 0 &&
    (volume.backupSchedule !== undefined || outcomeOf(volume, 'backup') !== undefined) &&
    backupModeOf(settingLabelsOf(view, volume)) === 'pause';
  return [
    getsStandby(view, volume) ? "the database's own replication instead of a standby copy" : [],
    pausesForBackups ? `a dump (${COMMAND.label}) or, for plain files, ${MODE.label}=live for backups` : [],
  ].flat();
}

function retryText(view: StoreView, volume: Volume): string {
  const atMs = backoffOf(view, volume, 'standby')?.untilMs ?? nextBackupAtMs(view, volume);
  return atMs === undefined ? '' : `, and the next attempt is at ${timeText(atMs)}`;
}
