import {
  closeSync,
  constants,
  fsyncSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { ShoalError } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { syncToDiskNow } from '../../linux/files/durable.ts';
import { Handle, unlessMissing } from '../../linux/files/handle.ts';
import type { Version } from './merge.ts';

/** Beside `files` in the volume, where tasks do not see it. So it moves, and is backed up, with the data. */
const RECORD = 'deployed.json';
/** Above the record of the most files that a client sends, with paths of 200 bytes. */
const RECORD_BYTES_MAX = 256 * 1024 * 1024;

/** What deployments have written to a volume. Paths start at its top, and are in latin1 form (../../image/tar/entry.ts). */
export interface FillRecord {
  readonly written: Map<string, readonly Version[]>;
  /** By mounted path: the id of the image that was applied there without a conflict. */
  readonly images: Map<string, string>;
}

export function readRecord(volume: string): FillRecord {
  using file = unlessMissing(() => Handle.openUnfollowed(join(volume, RECORD)));
  if (file === undefined) return { written: new Map(), images: new Map() };
  const stats = file.stat();
  const isReadable = stats.isFile() && stats.size <= RECORD_BYTES_MAX;
  const found = isReadable ? maybeParseJson(readFileSync(file.path, 'utf8')) : undefined;
  const { written, images } = isJsonObject(found) ? found : {};
  if (Array.isArray(written) && Array.isArray(images))
    return { written: new Map(written), images: new Map(images) };
  throw new ShoalError(
    'FAILED_PRECONDITION',
    `${join(volume, RECORD)} is damaged: delete it. Files that differ from the project's then count as written by tasks`,
  );
}

export function writeRecord(volume: string, { written, images }: FillRecord): void {
  const next = join(volume, `${RECORD}.new`);
  rmSync(next, { force: true });
  const fd = openSync(next, constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL, 0o600);
  try {
    writeFileSync(fd, JSON.stringify({ written: [...written], images: [...images] }));
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
  renameSync(next, join(volume, RECORD));
  syncToDiskNow(volume);
}
