import { readlinkSync } from 'node:fs';
import { codeOf } from '#proto/base/errors.ts';
import { pathOf } from '#proto/image/tar-entry.ts';
import { decompressed } from '../../image/jobs/compression.ts';
import type { JobContext } from '../../image/jobs/job-context.ts';
import { isTarHeader, TarReader } from '../../image/tar/reader.ts';
import { TreeWriter } from '../../image/tree/tree-writer.ts';
import { Handle } from '../../linux/files/handle.ts';
import type { Owner } from './owner.ts';

/* The archives of ADD. Paths are in latin1 form (tar/entry.ts). */

const HEADER_BYTES = 512;

/** True if a file's content is a tar archive, compressed or not. */
export async function isArchive(path: string): Promise<boolean> {
  let head = Buffer.alloc(0);
  try {
    for await (const chunk of uncompressed(path)) {
      head = Buffer.concat([head, chunk.subarray(0, HEADER_BYTES)]);
      if (head.length >= HEADER_BYTES) break;
    }
  } catch (error) {
    // If the program for a compression is missing, copying the archive as a file would give a wrong image.
    if (codeOf(error) !== 'INVALID_ARGUMENT') throw error;
  }
  return isTarHeader(head.subarray(0, HEADER_BYTES));
}

/** Unpacks an archive into an existing folder. Without `owner`, files have the owners that the archive records. */
export async function unpackArchive(
  archive: string,
  dest: string,
  owner: Owner | undefined,
  context: JobContext,
): Promise<void> {
  using folder = Handle.open(pathOf(dest));
  using writer = new TreeWriter({
    root: folder.path,
    whiteouts: false,
    asChroot: true,
    ...(owner && { owner }),
  });
  const reader = new TarReader(writer);
  for await (const chunk of uncompressed(archive)) {
    context.check();
    reader.write(chunk);
  }
  reader.end();
  writer.finish();
}

/** Reads a file by a path of its descriptor, which can be an argument of `xz` even if the file's name is not UTF-8. */
async function* uncompressed(path: string): AsyncGenerator<Buffer, void> {
  using file = Handle.open(pathOf(path));
  yield* decompressed(file.path.replace('self', readlinkSync('/proc/self')));
}
