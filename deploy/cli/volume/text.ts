import type { OperationView, VolumeView } from '#manager/api/volumes/replies.ts';
import type { OperationKind, OperationStep } from '#proto/types/volumes/volume.ts';
import { humanAge, humanSize } from '../output.ts';

export const VOLUME_HEADINGS = [
  'NAME',
  'NODE',
  'STATE',
  'GENERATION',
  'SIZE',
  'USED BY',
  'LAST BACKUP',
  'OTHER COPIES',
];

/** Returns the row of `shoal volume ls`. The nodes of a volume that is not followed are all that have a folder. */
export function volumeRow(volume: VolumeView, nowMs: number): string[] {
  const { Name, Node, State, Generation, Users, LastBackup, Copies, Followed } = volume;
  const own = Followed ? [] : Copies.filter(({ Kind }) => Kind === 'local');
  const others = Copies.filter((copy) => !own.includes(copy));
  const sizes = [volume, ...own].flatMap(({ SizeBytes }) => SizeBytes ?? []);
  return [
    Name,
    Node ?? shortList(own.map((copy) => copy.Node)),
    State,
    String(Generation ?? ''),
    sizes.length === 0 ? '' : humanSize(sizes.reduce((sum, bytes) => sum + bytes)),
    shortList(Users.map(({ Service }) => Service)),
    LastBackup === undefined ? '' : `${ageOf(LastBackup.At, nowMs)} ago`,
    shortList([...new Set(others.map((copy) => `${copy.Node} (${copy.Kind})`))]),
  ];
}

const LISTED_MAX = 3;

function shortList(names: readonly string[]): string {
  const listed = names.slice(0, LISTED_MAX).join(', ');
  return names.length > LISTED_MAX ? `${listed} and ${names.length - LISTED_MAX} more` : listed;
}

/** Returns the time since a date of the API, such as `3 hours`. */
export function ageOf(date: string, nowMs: number): string {
  return humanAge(Date.parse(date), nowMs).toLowerCase();
}

/** Whether no task can use the data until its node returns or the operator decides. */
export function isLost({ State }: VolumeView): boolean {
  return State === 'node down' || State === 'missing';
}

/** Managers keep the record of a removed volume for a minute, so that clients can read how its last operation has ended. */
export function isGone({ Followed, Users, Copies, Operation }: VolumeView): boolean {
  return !Followed && Users.length === 0 && Copies.length === 0 && Operation === undefined;
}

/** Returns what the users of a volume wait for: its operation, or the reason why its data is lost. */
export function statusText(volume: VolumeView): string | undefined {
  const { Name, Operation, Message, State } = volume;
  if (Operation !== undefined) return operationText(Name, Operation);
  return isLost(volume) ? `volume ${Name}: ${Message ?? State}` : undefined;
}

const ACTIVITIES: Readonly<Record<OperationKind, string>> = {
  move: 'moving to',
  backup: 'backing up on',
  restore: 'restoring on',
  reset: 'starting empty on',
  remove: 'removing from',
};

const STEPS: Readonly<Record<OperationStep, string>> = {
  copy: 'copying',
  stop: 'stopping its tasks',
  finish: 'copying the last changes',
  upload: 'writing to the repository',
};

/** For example `volume db: moving to w2: copying, 120MB of 1.07GB (11%)`. */
function operationText(name: string, operation: OperationView): string {
  const { Kind, Node, Step } = operation;
  const step = Kind === 'remove' ? '' : `: ${STEPS[Step]}${amountText(operation)}`;
  return `volume ${name}: ${ACTIVITIES[Kind]} ${Node}${step}`;
}

function amountText({ CopiedBytes, TotalBytes }: OperationView): string {
  if (TotalBytes === 0) return CopiedBytes === 0 ? '' : `, ${humanSize(CopiedBytes)}`;
  const percent = Math.floor(100 * Math.min(1, CopiedBytes / TotalBytes));
  return `, ${humanSize(CopiedBytes)} of ${humanSize(TotalBytes)} (${percent}%)`;
}

/** Names the data of a volume in a question. Without its size: an old measurement would understate what is lost. */
export function dataText({ Name, Node }: VolumeView): string {
  return `the data of volume ${Name}${Node === undefined ? '' : ` on ${Node}`}`;
}
