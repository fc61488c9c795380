import type { Volume, VolumeFolder, VolumeStamp, WriteMark } from './volume.ts';

/* The one comparison of a volume's copies: the data's directory, directories that are set aside, standby copies and backups. */

/** Where a copy comes from, and how far it has followed the writes. Without `count`, it is from before the first mark. */
export type CopyRecord = VolumeStamp & Partial<Pick<WriteMark, 'count'>>;

/** `unknown`: a record is missing, or the copies come from different volumes of one name. */
export type CopyOrder = 'older' | 'same' | 'newer' | 'unknown';

/** Returns what `copy` is in relation to `other`. Clocks play no part. */
export function compareCopies(copy: CopyRecord | undefined, other: CopyRecord | undefined): CopyOrder {
  if (copy === undefined || copy.uid !== other?.uid) return 'unknown';
  const lead = copy.generation - other.generation || (copy.count ?? 0) - (other.count ?? 0);
  if (lead === 0) return 'same';
  return lead < 0 ? 'older' : 'newer';
}

export function isOlder(copy: CopyRecord | undefined, other: CopyRecord | undefined): boolean {
  return compareCopies(copy, other) === 'older';
}

export function recordOf(folder: Pick<VolumeFolder, 'stamp' | 'mark'> | undefined): CopyRecord | undefined {
  return folder?.mark ?? folder?.stamp;
}

/** Returns the newest state of a volume's data that the managers know. */
export function newestOf(volume: Pick<Volume, 'data' | 'mark'> | undefined): CopyRecord | undefined {
  const { data, mark } = volume ?? {};
  const isOfData = mark?.generation === data?.stamp.generation && isOlder(data?.stamp, mark);
  return isOfData ? mark : data?.stamp;
}
