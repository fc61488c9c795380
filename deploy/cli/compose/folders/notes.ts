import { humanSize } from '#proto/base/bytes.ts';
import { decodeFileName } from '#proto/image/tar-entry.ts';
import { parseFilesTag } from '#proto/types/volumes/folders.ts';
import { counted } from '../../stack/terminal.ts';
import { type Entry, totalSizeOf } from './entries.ts';
import type { Upload } from './places.ts';

/* What the plan says about a folder that is kept in a volume. `shown` is its path, such as `./data`. */

const NAMES_MAX = 3;

export function newVolumeNote(
  shown: string,
  volume: string,
  data: readonly Entry[],
  upload: Upload | undefined,
): string {
  const kept = `${shown} is kept in the new volume ${volume}`;
  if (upload === undefined || data.length === 0) return kept;
  return `${kept}. Copied now, and never again: ${namesOf(shown, data)} (${humanSize(totalSizeOf(upload.entries))})`;
}

export function unsentDataNotes(shown: string, volume: string, data: readonly Entry[]): string[] {
  if (data.length === 0) return [];
  return [
    `${namesOf(shown, data)}: this data is not sent, because volume ${volume} has its own. For files that each deployment should update, see x-shoal-path in docs/compose.md`,
  ];
}

export function fewerFilesNotes(shown: string, lastImage: string | undefined, count: number): string[] {
  const before = parseFilesTag(lastImage ?? '')?.count ?? 0;
  if (count >= before) return [];
  if (count === 0) return [`${shown} has no files here, so those of the last deployment stay in its volume`];
  return [
    `${shown} has ${counted(before - count, 'file')} fewer than before. Its volume loses them, too, unless a task has changed them`,
  ];
}

function namesOf(shown: string, data: readonly Entry[]): string {
  const names = data.slice(0, NAMES_MAX).map(({ name }) => shown + decodeFileName(name));
  return names.join(', ') + (data.length > NAMES_MAX ? ` and ${data.length - NAMES_MAX} more` : '');
}
