import type { CheckedRepositoryView } from '../api/managers.ts';
import type { BackupView, OperationView, VolumeView } from '../api/volumes.ts';
import { humanSize } from '../base/bytes.ts';
import type { StoredPhase } from '../types/volumes/phases.ts';
import type { OperationKind } from '../types/volumes/volume.ts';
import { humanAge } from './age.ts';

/* What commands and the console say about a volume. Pure. */

/** Whether no task can use the data until its node returns or the operator decides. */
export function isLost({ State }: Pick<VolumeView, 'State'>): boolean {
  return State === 'node down' || State === 'missing';
}

/** Managers keep the record of a removed volume for a minute, so that clients can read how its last operation has ended. */
export function isGone({ Followed, Users, Copies, Operation }: VolumeView): boolean {
  return !Followed && Users.length === 0 && Copies.length === 0 && Operation === undefined;
}

const ACTIVITIES: Readonly<Record<OperationKind, string>> = {
  move: 'moving to',
  backup: 'backing up on',
  standby: 'renewing the standby copy on',
  failover: 'failing over to',
  restore: 'restoring on',
  reset: 'starting empty on',
  remove: 'removing from',
};

const PHASES: Readonly<Record<StoredPhase, string>> = {
  copy: 'copying',
  stop: 'stopping its tasks',
  finish: 'copying the last changes',
  upload: 'writing to the repository',
  replay: "replaying the database's log",
  load: 'starting its task, and loading the dump',
};

/** For example `moving to w2: copying, 120MB of 1.07GB (11%)`. */
export function operationText(operation: OperationView, sizeText = humanSize): string {
  const { Kind, Node, Step } = operation;
  if (operation.Waits !== undefined)
    return `${ACTIVITIES[Kind]} ${Node}: waiting, because ${operation.Waits}`;
  if (Kind === 'failover' && Step === 'copy')
    return `${ACTIVITIES[Kind]} ${Node}: making sure that the old task is fenced off`;
  const phase =
    Kind === 'remove'
      ? ''
      : `: ${Kind === 'standby' ? 'copying' : PHASES[Step]}${amountText(operation, sizeText)}`;
  return `${ACTIVITIES[Kind]} ${Node}${phase}`;
}

function amountText({ Step, CopiedBytes, TotalBytes }: OperationView, sizeText: typeof humanSize): string {
  // A replay counts only to show that it is alive, and its last count stays while the tasks stop.
  if (Step === 'replay' || Step === 'stop') return '';
  if (TotalBytes === 0) return CopiedBytes === 0 ? '' : `, ${sizeText(CopiedBytes)}`;
  const percent = Math.floor(100 * Math.min(1, CopiedBytes / TotalBytes));
  return `, ${sizeText(CopiedBytes)} of ${sizeText(TotalBytes)} (${percent}%)`;
}

const NAMED_MAX = 8;

/** `names` are such as `volume shop_data`. */
export function withoutBackupLine(names: readonly string[]): string {
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : '';
  return `no backup: ${names.slice(0, NAMED_MAX).join(', ')}${more} (see "shoal backup --help")`;
}

/** Says how far the data of a repository is known to be readable. */
export function checkLines(
  { Repository, CheckedAt, AllReadAt, Damage, Error: error }: CheckedRepositoryView,
  nowMs: number,
): string[] {
  const ago = (time: string): string => `${humanAge(Date.parse(time), nowMs).toLowerCase()} ago`;
  const all = AllReadAt ? `The last full check began ${ago(AllReadAt)}` : 'No full check has finished yet';
  return [
    `Repository ${Repository}: ${CheckedAt ? `${error === undefined ? 'last checked' : 'a check was last tried'} ${ago(CheckedAt)}` : 'not checked yet'}. ${all}.`,
    ...(Damage === undefined ? [] : [`IT IS DAMAGED: ${Damage}`]),
    ...(error === undefined ? [] : [`THE LAST CHECK FAILED: ${error}`]),
  ];
}

/** Returns what a restore of this backup must say; undefined if its files show one moment. */
export function liveWarning(
  { Live }: Pick<BackupView, 'Live'>,
  volume: Pick<VolumeView, 'Settings'> | undefined,
): string | undefined {
  if (!Live) return undefined;
  // The table of settings needs libraries that the console cannot load.
  const label = 'shoal.backup.restore-command';
  const remedy = volume?.Settings[label] ? `${label} will run in the task` : `load its dump, as ${label} can`;
  return `Its files were read while tasks wrote to them. Database files may be unusable, even if it starts: ${remedy}.`;
}
