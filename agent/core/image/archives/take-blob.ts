import { chmod, link, stat } from 'node:fs/promises';
import { algorithmOf } from '#proto/image/digest.ts';
import { syncToDisk } from '../../linux/files/durable.ts';
import { pathInRoot } from '../../linux/files/root-path.ts';
import { settleBoth } from '../../settle-both.ts';
import { throwWriteFailure } from '../disk.ts';
import type { ImageStore } from '../image-store.ts';
import type { Descriptor } from '../oci.ts';
import { type ArchiveFiles, blobPath, sizeOf } from './archive-files.ts';
import { temporaryOf } from './spool.ts';

const BLOCK_BYTES = 512;

/**
 * Moves a blob of an unpacked archive into the store without a copy. Returns false if the file is missing, sparse or has other
 * content: the download of the blob then reports what is wrong, and observes the disk reserve.
 */
export async function maybeTakeBlob(
  store: ImageStore,
  archive: ArchiveFiles,
  { digest, size }: Descriptor,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const name = blobPath(digest);
  if (sizeOf(archive, name) !== size) return false;
  const source = pathInRoot(archive.root, name);
  if ((await stat(source)).blocks * BLOCK_BYTES < size) return false;
  await using blob = temporaryOf(store);
  await link(source, blob.path).catch(throwWriteFailure);
  await chmod(blob.path, 0o600);
  const [found] = await settleBoth(
    store.pool.run('digest', { file: blob.path, algorithm: algorithmOf(digest) }, { signal }),
    syncToDisk(blob.path).catch(throwWriteFailure),
  );
  if (found !== digest) return false;
  await store.blobs.adopt(blob.path, digest, size);
  return true;
}
