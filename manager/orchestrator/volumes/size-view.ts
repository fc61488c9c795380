import type { SizeView } from '#proto/api/volumes.ts';
import { isoTime } from '#proto/base/duration.ts';
import type { FolderSize } from '#proto/types/volumes/volume.ts';

/** Returns the size of a folder as replies and plans have it. */
export function sizeView({ sizeBytes, measuredAtMs }: FolderSize = {}): SizeView {
  return {
    ...(sizeBytes !== undefined && { SizeBytes: sizeBytes }),
    ...(measuredAtMs !== undefined && { MeasuredAt: isoTime(measuredAtMs) }),
  };
}
