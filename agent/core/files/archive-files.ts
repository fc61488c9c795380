import { dirname } from 'node:path';
import { DiskReserve, throwWriteFailure } from '../image/disk.ts';
import { writeStreamTo } from '../linux/files/stream-file.ts';

/** Archives up to this size may use the disk reserve, so that an operator can copy a file on a nearly full disk. */
const SMALL_ARCHIVE_BYTES = 16 * 1024 * 1024;

/** Returns a function to call before each write to an archive. It throws RESOURCE_EXHAUSTED before the node's disk is full. */
export function archiveRoom(file: string): (bytes: number) => void {
  const reserve = new DiskReserve(dirname(file));
  let total = 0;
  return (bytes) => {
    total += bytes;
    if (total > SMALL_ARCHIVE_BYTES) reserve.take(bytes);
  };
}

/** Writes a client's archive to a new file, which the caller removes, also after a failure. */
export async function receiveArchive(file: string, archive: AsyncIterable<Uint8Array>): Promise<void> {
  await writeStreamTo(file, archive, archiveRoom(file)).catch(throwWriteFailure);
}
