import { closeSync, fsyncSync, openSync } from 'node:fs';
import { mkdir, open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';

/*
 * Changes of files that survive a power loss once the call has resolved. A tree of many files is cheaper with one
 * `syncFileSystem` (../sys.ts) before it is recorded as complete.
 */

/** Syncs a file, or a folder, so that files renamed or created in it survive a power loss. */
export async function syncToDisk(path: string): Promise<void> {
  await using handle = await open(path, 'r');
  await handle.sync();
}

/** Like `syncToDisk`, but blocks the thread. */
export function syncToDiskNow(path: string): void {
  const fd = openSync(path, 'r');
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/** Replaces a file, which only its owner may read. After a crash it has either the old or the new content. */
export async function replaceFile(path: string, content: string | Uint8Array): Promise<void> {
  const next = `${path}.new`;
  await rm(next, { force: true });
  try {
    await using handle = await open(next, 'wx', 0o600);
    await handle.writeFile(content);
    await handle.sync();
  } catch (error) {
    await rm(next, { force: true });
    throw error;
  }
  await renameFile(next, path);
}

/** Renames a file or folder whose content is on the disk. */
export async function renameFile(from: string, to: string): Promise<void> {
  await rename(from, to);
  await syncToDisk(dirname(to));
}

/** Deletes a file, and what an interrupted `replaceFile` has left of it. Succeeds if it does not exist. */
export async function removeFile(path: string): Promise<void> {
  await rm(path, { force: true });
  await rm(`${path}.new`, { force: true });
  await syncToDisk(dirname(path));
}

/** Creates a folder that only its owner may enter, unless it exists. */
export async function makeFolder(path: string): Promise<void> {
  if ((await mkdir(path, { recursive: true, mode: 0o700 })) !== undefined) await syncToDisk(dirname(path));
}
