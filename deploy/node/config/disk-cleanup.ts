import { invalid } from '#proto/base/errors.ts';
import { bytesOf } from './sizes.ts';

/** Free space: a size such as `20GB`, or a share of the disk such as `15%`. */
type Space = string | number;

/** The value of `disk-cleanup` in daemon.json. */
export interface DiskCleanupSetting {
  readonly enabled?: boolean;
  readonly minFreeSpace?: Space;
  readonly targetFreeSpace?: Space;
}

/** The clean-up begins when less than `minFreeBytes` are free, and ends at `targetFreeBytes`. */
export interface CleanupMarks {
  readonly minFreeBytes: number;
  readonly targetFreeBytes: number;
}

/**
 * The default mark is the smaller of these: a share alone is too much on a large disk. It lies above the limit of the
 * condition DiskNearlyFull, so the node cleans up before the scheduler avoids it.
 */
const MIN_FREE = { share: 0.15, bytes: 20 * 1024 ** 3 };
/** The default target in relation to the mark: 20 % for 15 %. */
const TARGET_FACTOR = 4 / 3;

/** Returns the marks for a disk of this size. Throws INVALID_ARGUMENT for a malformed setting. */
export function cleanupMarks(
  { minFreeSpace, targetFreeSpace }: DiskCleanupSetting,
  diskBytes: number,
): CleanupMarks {
  const target =
    targetFreeSpace === undefined ? undefined : spaceOf('targetFreeSpace', targetFreeSpace, diskBytes);
  const usual = Math.min(MIN_FREE.share * diskBytes, MIN_FREE.bytes, (target ?? Infinity) / TARGET_FACTOR);
  const min = minFreeSpace === undefined ? usual : spaceOf('minFreeSpace', minFreeSpace, diskBytes);
  return {
    minFreeBytes: Math.round(min),
    targetFreeBytes: Math.round(Math.max(min, target ?? min * TARGET_FACTOR)),
  };
}

/** Throws INVALID_ARGUMENT if the setting is malformed, or its target lies below its mark on every disk. */
export function checkCleanupSetting(setting: DiskCleanupSetting): void {
  const { minFreeSpace: min, targetFreeSpace: target } = setting;
  cleanupMarks(setting, 1);
  if (min === undefined || target === undefined || isShare(min) !== isShare(target)) return;
  if (spaceOf('targetFreeSpace', target, 1) < spaceOf('minFreeSpace', min, 1))
    throw invalid(`disk-cleanup.targetFreeSpace is ${target}: at least minFreeSpace (${min}) is expected`);
}

function spaceOf(key: string, space: Space, diskBytes: number): number {
  if (!isShare(space)) return bytesOf(`disk-cleanup.${key}`, space);
  const percent = Number(/^\d+(?:\.\d+)?(?=%$)/.exec(String(space))?.[0]);
  if (percent <= 100) return (percent / 100) * diskBytes;
  throw invalid(`disk-cleanup.${key} is ${JSON.stringify(space)}: a share from 0% to 100% is expected`);
}

function isShare(space: Space): boolean {
  return String(space).endsWith('%');
}
