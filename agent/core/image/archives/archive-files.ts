import { lstatSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { invalid } from '#proto/base/errors.ts';
import { algorithmOf, type Digest, hexOf, isDigest } from '#proto/image/digest.ts';
import { pathInRoot } from '../../linux/files/root-path.ts';
import { chunksOf } from '../blobs.ts';
import { DOCUMENT_BYTES_MAX } from '../oci.ts';
import type { ContentSource } from '../transfer/source.ts';

/** An unpacked image archive. */
export interface ArchiveFiles {
  readonly root: string;
}

export function archiveSource(archive: ArchiveFiles): ContentSource {
  return {
    async document(digest) {
      const bytes = await readDocument(archive, blobPath(digest));
      if (!bytes) throw invalid(`archive does not contain ${digest}`);
      return bytes;
    },
    blob(digest, start) {
      const path = blobPath(digest);
      if (sizeOf(archive, path) === undefined) throw invalid(`archive does not contain ${digest}`);
      return Promise.resolve(chunksOf(pathInRoot(archive.root, path), start));
    },
  };
}

export function blobPath(digest: Digest): string {
  return isDigest(digest) ? `blobs/${algorithmOf(digest)}/${hexOf(digest)}` : '';
}

export async function readJson(archive: ArchiveFiles, path: string): Promise<unknown> {
  const bytes = await readDocument(archive, path);
  if (!bytes) return undefined;
  try {
    return JSON.parse(bytes.toString('utf8'));
  } catch (error) {
    throw invalid(`${path} in the archive is not valid JSON`, { cause: error });
  }
}

/** Returns a file of the archive; undefined if the archive does not have it. */
export async function readDocument(archive: ArchiveFiles, path: string): Promise<Buffer | undefined> {
  const size = sizeOf(archive, path);
  if (size === undefined) return undefined;
  if (size > DOCUMENT_BYTES_MAX) throw invalid(`${path} exceeds the size limit for documents`);
  return await readFile(pathInRoot(archive.root, path));
}

/**
 * Returns the size of a regular file in the archive; undefined for anything else. Symbolic links are resolved within
 * the archive's root.
 */
export function sizeOf({ root }: ArchiveFiles, path: string): number | undefined {
  try {
    const stats = lstatSync(pathInRoot(root, path));
    return stats.isFile() ? stats.size : undefined;
  } catch {
    return undefined;
  }
}
