import { prepared } from '#proto/api/client.ts';
import type { RestorePlan } from '#proto/api/restores.ts';
import type { BackupView, OutcomeView, SizeView, VolumeStateWord, VolumeView } from '#proto/api/volumes.ts';
import { isGone, isLost } from '#proto/text/volumes.ts';
import { acceptanceOf } from '#proto/types/acceptance.ts';
import { durationText } from '../format.ts';
import type { State, Tone } from '../tones.ts';
import { type Change, shoalCommand } from './changes.ts';

const TONES: Readonly<Record<VolumeStateWord, Tone>> = {
  'per node': 'neutral',
  new: 'neutral',
  found: 'busy',
  ready: 'good',
  missing: 'error',
  outdated: 'error',
  'node down': 'error',
  moving: 'busy',
  'backing up': 'busy',
  'failing over': 'busy',
  restoring: 'busy',
  resetting: 'busy',
  removing: 'busy',
};

export function volumeState({ State, Users, CannotMove }: VolumeView): State {
  if (TONES[State] === 'good' && CannotMove) return { tone: 'warning', text: 'not moved' };
  if (TONES[State] === 'good' && Users.some(({ Warning }) => Warning))
    return { tone: 'warning', text: 'split' };
  return { tone: TONES[State], text: State };
}

/** Returns the volumes that exist: the lost ones first, then those with an operation. */
export function listedVolumes(volumes: readonly VolumeView[]): VolumeView[] {
  const rankOf = (volume: VolumeView): number => (isLost(volume) ? 0 : volume.Operation ? 1 : 2);
  return volumes.filter((volume) => !isGone(volume)).sort((a, b) => rankOf(a) - rankOf(b));
}

/** Returns the nodes that have the data, and its size. A volume that is not followed has a folder on each of its nodes. */
export function placeOf(volume: VolumeView): SizeView & { readonly nodes: string[] } {
  const folders = volume.Followed ? [volume] : volume.Copies.filter(({ Kind }) => Kind === 'local');
  const sizes = folders.flatMap(({ SizeBytes }) => SizeBytes ?? []);
  const [oldest] = folders.flatMap(({ MeasuredAt }) => MeasuredAt ?? []).sort();
  return {
    nodes: folders.flatMap(({ Node }) => Node ?? []),
    ...(sizes.length > 0 && { SizeBytes: sizes.reduce((sum, bytes) => sum + bytes) }),
    ...(oldest !== undefined && { MeasuredAt: oldest }),
  };
}

export function repositoryOf({ Settings }: VolumeView): string | undefined {
  return Settings['shoal.backup.repository'];
}

export function outcomeState(outcome: OutcomeView): State {
  return outcome.Error === undefined
    ? { tone: 'done', text: 'completed' }
    : { tone: 'error', text: 'not completed' };
}

export const ON_NODE_LOSS = {
  wait: 'tasks wait for the node',
  standby: 'tasks continue from the standby copy',
  restore: 'the last backup is restored on another node',
  empty: 'tasks start empty on another node',
};

/** Without a node, the managers choose one. */
export type MoveValues = Readonly<Record<'node' | 'rate', string>>;

export function moveChange(
  name: string,
  { node, rate }: MoveValues,
): Change<'POST /shoal/volumes/{name}/move'> {
  return {
    command: shoalCommand(['volume', 'move', name, ...(node === '' ? [] : [node])], { rate }),
    ...prepared('POST /shoal/volumes/{name}/move', {
      name,
      query: { node: node || undefined, rate: rate || undefined },
    }),
  };
}

export function operationChange(
  name: string,
  operation: 'backup' | 'cancel',
): Change<'POST /shoal/volumes/{name}/backup'> {
  return {
    command: shoalCommand(['volume', operation, name]),
    ...prepared(`POST /shoal/volumes/{name}/${operation}`, { name }),
  };
}

export interface RestoreValues {
  readonly replaces: boolean;
  /** The name of the new volume, unless the backup replaces the data. */
  readonly newName: string;
  readonly node: string;
  readonly accepted?: readonly string[];
}

/** An empty name must not turn a restore beside the volume into one over its data. */
export function restoreLack({ replaces, newName }: RestoreValues): string | undefined {
  return !replaces && newName === '' ? 'Enter the name of the new volume.' : undefined;
}

export function restoreChange(
  name: string,
  { ID }: Pick<BackupView, 'ID'>,
  values: RestoreValues,
): Change<'POST /shoal/volumes/{name}/restore'> {
  const accept = values.accepted?.join() ?? '';
  const options = { backup: ID, node: values.node, as: values.replaces ? '' : values.newName, accept };
  return {
    command: shoalCommand(['volume', 'restore', name], options),
    ...prepared('POST /shoal/volumes/{name}/restore', {
      name,
      query: {
        backup: ID,
        node: options.node || undefined,
        as: options.as || undefined,
        accept: accept || undefined,
      },
    }),
  };
}

export function failoverChange(
  name: string,
  takesOld: boolean,
): Change<'POST /shoal/volumes/{name}/failover'> {
  const accept = takesOld ? acceptanceOf('old-data', name) : undefined;
  return {
    command: shoalCommand(['volume', 'failover', name, ...(accept ? ['--accept', accept] : [])]),
    ...prepared('POST /shoal/volumes/{name}/failover', { name, query: { accept } }),
  };
}

export function keepChange(name: string): Change<'POST /shoal/volumes/{name}/keep'> {
  const accept = acceptanceOf('old-data', name);
  return {
    command: shoalCommand(['volume', 'keep', name], { accept }),
    ...prepared('POST /shoal/volumes/{name}/keep', { name, query: { accept } }),
  };
}

/** Returns what users notice of a backup that does not stop the tasks; undefined if it does. */
export function backupNotice({ BackupMode, Users, Standby }: VolumeView): string | undefined {
  const services = Users.flatMap(({ Service, Bound }) => (Bound ? Service : [])).join(', ');
  if (services === '' || BackupMode === 'stop') return undefined;
  if (BackupMode !== 'pause') return `${services} keeps serving requests.`;
  const time = Standby?.PauseMs
    ? `about ${durationText(Math.max(1_000, Standby.PauseMs), Math.round)}`
    : 'a moment';
  return `${services} pauses for ${time}. Its connections stay open.`;
}

/** Returns a line for each volume that the restore of volume `name` replaces. */
export function restoreLines(name: string, { Volumes }: RestorePlan): string[] {
  return Volumes.map(({ Name, BackupID, Services, LoadsDump }) =>
    [
      `Volume ${Name}${Name === name ? '' : ' was saved in the same pause, and'} gets backup ${BackupID}.`,
      ...(Services.length > 0 ? [`The tasks of ${Services.join(', ')} stop.`] : []),
      ...(LoadsDump ? ['Its dump is loaded before they get traffic again.'] : []),
    ].join(' '),
  );
}
