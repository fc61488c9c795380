import { assert } from '#proto/base/assert.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { whyReadOnly } from '#proto/types/trial.ts';
import type { LogTarget } from '#proto/types/volumes/database-log.ts';
import { backupModeOf, repositoryAccessOf } from '#proto/types/volumes/repository.ts';
import { majorOperationOf } from '#proto/types/volumes/rules.ts';
import type {
  BackupChoice,
  OperationWork,
  Volume,
  VolumeData,
  VolumeOperation,
} from '#proto/types/volumes/volume.ts';
import { type StoreView, wholeOf } from '../../../store/view.ts';
import { nodeNameOf } from '../../slots.ts';
import { logBaseOf, wholeLogTargetsOf } from '../database/archive.ts';
import { replaysOf } from '../database/coverage.ts';
import { groupOf } from './group.ts';
import { dataLossOf, lossOf, whyUnreadable } from './nodes.ts';
import {
  begun,
  isOperating,
  nextGeneration,
  nextOperationId,
  type Operating,
  outcomeOf,
  type PutVolume,
  put,
  replacingStampOf,
  settingLabelsOf,
  settingsOfVolume,
  type VolumeRow,
} from './operation.ts';

/* Begins operations on groups of volumes, for users' requests and for the leader's own decisions alike. */

/** A volume whose data is on a node. */
export type Placed = Volume & { readonly data: VolumeData & { readonly nodeId: NodeId } };

export type Origin = Pick<VolumeOperation, 'reason' | 'isAutomatic' | 'isForced' | 'isForDeployment'> & {
  readonly nowMs: number;
};

export function hasData(volume: Volume): volume is Placed {
  return volume.data?.nodeId !== undefined && volume.data.state !== 'new';
}

/** Whether a volume has data on a node that is neither down nor removed, and has a working disk. */
export function hasLiveData(view: StoreView, volume: Volume): boolean {
  return hasData(volume) && dataLossOf(view, volume.data.nodeId) === undefined;
}

/** Returns the volumes that go through the phases of an operation together with this one, including itself. */
export function peersOf(view: StoreView, volume: Operating): Operating[] {
  const { id, kind, nodeId, isAutomatic, group, pausesWith } = volume.operation;
  if (kind === 'restore' && group !== undefined)
    return group
      .flatMap((name) => view.volumes.get(name) ?? [])
      .filter(isOperating)
      .filter(({ operation }) => operation.id === id && sameValue(operation.group, group));
  // An automatic move also takes volumes along that share no task. Each node is the target of one such move at a time.
  const others = kind === 'move' && isAutomatic ? view.volumes.byNode(nodeId) : undefined;
  // A round also follows the removal of the service that made its volumes a group.
  const named = kind === 'standby' ? pausesWith.flatMap((name) => view.volumes.get(name) ?? []) : undefined;
  const near = others ?? named ?? groupOf(view, volume);
  const isPeer = ({ operation: other }: Operating): boolean =>
    other.id === id && other.kind === kind && other.nodeId === nodeId && other.isAutomatic === isAutomatic;
  return near.filter(isOperating).filter(isPeer);
}

/** Returns the operation that keeps these volumes from beginning another, with the remedy; undefined if there is none. */
export function whyBusy(view: StoreView, volumes: readonly Volume[]): string | undefined {
  const busy = volumes.filter(isOperating).find(majorOperationOf);
  if (busy === undefined) return undefined;
  const { kind, nodeId } = busy.operation;
  const cancel = kind === 'remove' ? '' : `, or run "shoal volume cancel ${busy.id}"`;
  const where = `${kind === 'move' ? 'to' : 'on'} node ${nodeNameOf(view.nodes, nodeId)}`;
  return `a ${kind === 'remove' ? 'removal' : kind} of volume ${busy.id} ${where} is in progress: wait for its end${cancel}`;
}

/** Returns why the data of one of these volumes cannot be read; undefined if all can. */
export function whyAnyUnreadable(view: StoreView, volumes: readonly Volume[]): string | undefined {
  return volumes.map((volume) => whyUnreadable(view, volume)).find((reason) => reason !== undefined);
}

/** Returns what is wrong with the repository of a volume, with the remedy; undefined if nothing is. */
export function whyNoRepository(view: StoreView, { labels }: VolumeRow): string | undefined {
  try {
    return void repositoryAccessOf(wholeOf(view), labels);
  } catch (error) {
    return messageOf(error);
  }
}

/** Returns why a volume cannot be backed up now, apart from another operation; undefined if it can. */
export function whyNoBackup(view: StoreView, volume: Placed): string | undefined {
  return (
    whyReadOnly(wholeOf(view).cluster) ??
    whyUnreadable(view, volume) ??
    whyNotLoaded(view, volume) ??
    whyNoRepository(view, volume)
  );
}

/** Returns the volumes whose backups share the stop or pause of this one's, so that all show the same moment; and itself. */
export function backupGroupOf(view: StoreView, volume: Placed): Placed[] {
  const modeOf = (each: Volume): string => backupModeOf(settingLabelsOf(view, each));
  const joins = (other: Placed): boolean =>
    other.id !== volume.id &&
    other.data.nodeId === volume.data.nodeId &&
    modeOf(other) === modeOf(volume) &&
    (whyBusy(view, [other]) ?? whyNoBackup(view, other)) === undefined;
  return [volume, ...(modeOf(volume) === 'live' ? [] : groupOf(view, volume).filter(hasData).filter(joins))];
}

/** Returns the field that names the volumes of an operation. */
export function asGroup(volumes: readonly VolumeRow[]): Pick<VolumeOperation, 'group'> {
  return { group: volumes.map(({ id }) => id).sort() };
}

/** Returns why the files of a restored volume are not its data yet; undefined if they are. */
export function whyNotLoaded(view: StoreView, volume: VolumeRow): string | undefined {
  const pending = volume.data?.pendingLoad;
  if (pending?.triedWith !== undefined)
    return `the dump of backup ${pending.from.backupId} is not loaded, so its tasks wait: ${waysOutOfLoad(view, volume)}`;
  return pending && settingsOfVolume(view, volume).restoreCommand
    ? `the dump of backup ${pending.from.backupId} will be loaded when a task starts with the volume`
    : undefined;
}

function waysOutOfLoad(view: StoreView, volume: VolumeRow): string {
  const { id, data } = volume;
  if (data?.nodeId && lossOf(view, data.nodeId) && !outcomeOf(volume, 'restore')?.failures)
    return 'the restore starts again when its node is back. If the node is gone, run "shoal volume restore --lost"';
  const undo = data?.replacement?.former
    ? `. "shoal volume restore --undo ${id}" brings the replaced data back`
    : '';
  return `fix the cause, then deploy your fix or restore again${undo}`;
}

/** Without `rate`, each volume is copied at the rate of its label. */
export function startMove(
  view: StoreView,
  volumes: readonly Placed[],
  nodeId: NodeId,
  { nowMs, ...origin }: Origin,
  rate?: number,
): PutVolume[] {
  const common = {
    id: nextOperationId(view, volumes),
    kind: 'move',
    step: 'receive',
    nodeId,
    ...origin,
  } as const;
  return volumes.map((volume) => {
    const bytesPerSecondMax = rate ?? settingsOfVolume(view, volume).moveBytesPerSecondMax;
    const limit = bytesPerSecondMax === undefined ? {} : { bytesPerSecondMax };
    return put(begun(volume, { ...common, stamp: nextGeneration(volume.data.stamp), ...limit }, nowMs));
  });
}

export function startBackup(
  view: StoreView,
  volumes: readonly Placed[],
  { nowMs, ...origin }: Origin,
): PutVolume[] {
  const id = nextOperationId(view, volumes);
  return volumes.map((volume) => {
    const { nodeId, stamp } = volume.data;
    const mode = backupModeOf(settingLabelsOf(view, volume));
    const step = mode === 'live' ? 'upload' : 'prepare';
    const base = logBaseOf(view, volume, volumes);
    const backup = {
      id,
      kind: 'backup',
      step,
      nodeId,
      stamp,
      ...asGroup(volumes),
      ...(base && { base }),
      ...origin,
    } as const;
    const pausesWith = volumes.map((each) => each.id);
    return put(begun(volume, mode === 'pause' ? { ...backup, pausesWith } : backup, nowMs));
  });
}

/** Begins to replace the data of each volume: by its last backup with all its log, or by an empty folder. */
export function startReplacement(
  view: StoreView,
  volumes: readonly (Volume & { readonly data: VolumeData })[],
  { kind, nodeId }: { readonly kind: 'restore' | 'reset'; readonly nodeId: NodeId },
  { nowMs, ...origin }: Origin,
): PutVolume[] {
  const common = { id: nextOperationId(view, volumes), nodeId, ...origin };
  const targets = wholeLogTargetsOf(volumes);
  return volumes.map((volume) => {
    const first =
      kind === 'reset'
        ? ({ kind, step: 'stop' } as const)
        : { ...firstPhaseOfRestore({ volume: volume.id }, targets.get(volume.id)), ...asGroup(volumes) };
    return put(begun(volume, { ...common, ...first, stamp: replacingStampOf(volume.data) }, nowMs));
  });
}

export function firstPhaseOfRestore(
  restoreFrom: BackupChoice,
  logTarget: LogTarget | undefined,
): OperationWork {
  const kind = 'restore';
  return logTarget
    ? { kind, step: 'download-base', restoreFrom, logTarget }
    : { kind, step: 'download', restoreFrom };
}

/** Begins to make the standby copy of each volume its data. */
export function startFailover(
  view: StoreView,
  volumes: readonly Placed[],
  { nowMs, ...origin }: Origin,
): PutVolume[] {
  const common = {
    id: nextOperationId(view, volumes),
    kind: 'failover',
    step: 'outlast-lease',
    ...origin,
  } as const;
  const replays = replaysOf(view, volumes);
  return volumes.map((volume) => {
    const [{ standby, data }, replay] = [volume, replays.get(volume.id)];
    assert(standby !== undefined, 'a failover has a standby copy');
    const own = { ...common, nodeId: standby.nodeId, standby, stamp: replacingStampOf(data) };
    return put(begun(volume, replay ? { ...own, replay } : own, nowMs));
  });
}
