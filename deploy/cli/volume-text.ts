import type { StandbyView, VolumeView } from '#proto/api/volumes.ts';
import { humanAge } from '#proto/text/age.ts';
import { isLost, operationText } from '#proto/text/volumes.ts';
import { humanSize } from './output.ts';

export const VOLUME_HEADINGS = [
  'NAME',
  'NODE',
  'STATE',
  'GENERATION',
  'SIZE',
  'USED BY',
  'LAST BACKUP',
  'OTHER COPIES',
  'STANDBY',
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
    volume.Standby === undefined ? '' : standbyText(volume.Standby, nowMs),
  ];
}

function standbyText({ Node, At, NoLoss, LossSince, Error: error }: StandbyView, nowMs: number): string {
  const failing = error === undefined ? '' : ' (failing)';
  if (At === undefined) return `none yet${failing}`;
  const risk = LossSince ? `may lose ${ageOf(LossSince, nowMs)}` : `${ageOf(At, nowMs)} old`;
  return `${Node}, ${NoLoss ? 'no loss' : risk}${failing}`;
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

/** Returns what the users of a volume wait for: its operation, or the reason why its data is lost. */
export function statusText(volume: VolumeView): string | undefined {
  const { Name, Operation, Message, State } = volume;
  if (Operation !== undefined) return `volume ${Name}: ${operationText(Operation)}`;
  return isLost(volume) ? `volume ${Name}: ${Message ?? State}` : undefined;
}

/** Names the data of a volume in a question. Without its size: an old measurement would understate what is lost. */
export function dataText({ Name, Node }: VolumeView): string {
  return `the data of volume ${Name}${Node === undefined ? '' : ` on ${Node}`}`;
}
