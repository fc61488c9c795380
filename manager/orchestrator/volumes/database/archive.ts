import { MINUTE_MS } from '#proto/base/duration.ts';
import { withPinnedImage } from '#proto/types/specs.ts';
import {
  chainOf,
  type LogArchive,
  type LogBase,
  type LogTarget,
  setupOf,
} from '#proto/types/volumes/database-log.ts';
import { isArchived, LOG_KEPT_MS } from '#proto/types/volumes/log-archive.ts';
import { isAt } from '#proto/types/volumes/parts.ts';
import { backupModeOf, locationOf } from '#proto/types/volumes/repository.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { boundTasksOf, mountsOf } from '../bindings.ts';
import { outcomeOf, retryAtMs, settingLabelsOf, type VolumeRow } from '../operations/operation.ts';
import { backoffOf } from '../operations/pauses.ts';

/* Decides which backups the archived log of a database continues, and when it needs another. */

/** Each further attempt of a backup that stops the database waits for the schedule. */
const STOPS_MAX = 3;
/** A backup that has succeeded, and still does not count, must not be repeated without a break. */
const REPEAT_MS_MIN = 10 * MINUTE_MS;

/** Returns what the follower's node has reported of the archive of the present chain. */
export function archiveOf(volume: VolumeRow): LogArchive | undefined {
  const chain = chainOf(volume);
  return volume.log?.copies.find(({ chainId, nodeId }) => chainId === chain?.id && nodeId === chain.nodeId)
    ?.archive;
}

/** Returns the names of the volumes that hold a database, if its log is archived; otherwise none. */
export function archivedPartsOf(view: StoreView, volume: VolumeRow): readonly string[] {
  return (isArchived(settingLabelsOf(view, volume)) && setupOf(volume)?.volumes) || [];
}

/** Returns what a replay must know of a backup that begins now with `group`; undefined if no log can continue that backup. */
export function logBaseOf(view: StoreView, volume: Volume, group: readonly Volume[]): LogBase | undefined {
  const [{ log }, setup, parts] = [volume, setupOf(volume), archivedPartsOf(view, volume)];
  const service = log && view.services.get(log.serviceId);
  const isWhole = parts.length > 0 && parts.every((name) => group.some(({ id }) => id === name));
  if (!log || !setup || !service || !isWhole) return undefined;
  const slot = volume.users.find(({ serviceId }) => serviceId === service.id)?.slot ?? 1;
  const tasks = boundTasksOf(view, volume).filter(({ serviceId }) => serviceId === service.id);
  // During an update, the oldest task has written the files.
  const specVersion = Math.min(service.specVersion, ...tasks.map((task) => task.specVersion));
  const mounts = mountsOf(view, { serviceId: service.id, specVersion, slot })
    .filter(({ source }) => parts.includes(source))
    .map(({ source, target, volume: { subpath } = {} }) => ({
      volume: source,
      target,
      ...(subpath && { subpath }),
    }));
  const { image } = withPinnedImage((view.revision(service.id, specVersion) ?? service.spec).task).container;
  return { kind: log.kind, chainId: setup.chainId, image, dataPath: setup.dataPath, mounts };
}

/** Whether the repository has a backup that the present log continues. */
function hasBase(view: StoreView, volume: VolumeRow): boolean {
  const [{ log, lastBackup, labels }, archive] = [volume, archiveOf(volume)];
  const isThere = isAt(lastBackup, locationOf(view, labels) ?? '') && !lastBackup?.isMissing;
  if (log?.lastBase === undefined || log.lastBase.chainId !== chainOf(volume)?.id || !isThere) return false;
  // While the uploads fail, the next gap would follow the backup.
  return archive?.error !== undefined || log.lastBase.beganAtMs >= (archive?.sinceMs ?? 0);
}

/** Returns when the log needs a backup, whatever the schedule is; Infinity if it needs none. */
export function baseDueAtMs(view: StoreView, volume: VolumeRow): number {
  const last = outcomeOf(volume, 'backup');
  const stopsInVain =
    (last?.failures ?? 0) > STOPS_MAX && backupModeOf(settingLabelsOf(view, volume)) === 'stop';
  // The log begins when the follower has its first file.
  const { sinceMs } = archiveOf(volume) ?? {};
  if (sinceMs === undefined || archivedPartsOf(view, volume).length === 0 || stopsInVain)
    return Number.POSITIVE_INFINITY;
  // Without a new backup, no log would ever expire.
  const neededMs = hasBase(view, volume) ? (volume.log?.lastBase?.beganAtMs ?? 0) + LOG_KEPT_MS : sinceMs;
  const backoffMs = backoffOf(view, volume, 'backup')?.untilMs;
  const repeatMs =
    last?.isAutomatic && !last.error && last.startedAtMs >= sinceMs ? last.endedAtMs + REPEAT_MS_MIN : 0;
  return Math.max(neededMs, repeatMs, backoffMs ?? retryAtMs(last, MINUTE_MS));
}

/** Returns the field `log` after a backup has succeeded. */
export function logAfterBackup({ log, operation }: VolumeRow): Pick<VolumeRow, 'log'> {
  if (log === undefined || operation?.base === undefined) return {};
  const lastBase = { chainId: operation.base.chainId, beganAtMs: Math.floor(operation.startedAtMs) };
  return { log: { ...log, lastBase } };
}

/** Returns the targets with which lost volumes get all of their archived logs; none if no volume has a log. */
export function wholeLogTargetsOf(volumes: readonly Volume[]): Map<string, LogTarget> {
  const databases = volumes.filter(({ log }) => log?.lastBase !== undefined);
  const targetOf = ({ id }: Volume): LogTarget => {
    const database = databases.find(
      (each) => each.id === id || each.log?.source?.setup?.volumes.includes(id),
    );
    return database ? { database: database.id } : {};
  };
  return new Map(databases.length === 0 ? [] : volumes.map((volume) => [volume.id, targetOf(volume)]));
}
