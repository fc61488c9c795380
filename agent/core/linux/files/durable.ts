import { closeSync, fsyncSync, openSync } from 'node:fs';
import { mkdir, open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';

/*
 * File operations that survive a power loss once the call has resolved. For a tree of many files, it is cheaper to call
 * `syncFileSystem` (../sys.ts) once before recording the tree as complete.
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

/** Replaces a file atomically: after a crash it has either the old or the new content. Only its owner may read it. */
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

/** Durably renames a file or folder. Its content must be synced already. */
export async function renameFile(from: string, to: string): Promise<void> {
  await rename(from, to);
  await syncToDisk(dirname(to));
}

/** Deletes a file and any temporary file of an interrupted `replaceFile`. Succeeds if the file does not exist. */
export async function removeFile(path: string): Promise<void> {
  await rm(path, { force: true });
  await rm(`${path}.new`, { force: true });
  await syncToDisk(dirname(path));
}

/** Creates a folder that only its owner may enter, unless it exists. */
export async function makeFolder(path: string): Promise<void> {
  if ((await mkdir(path, { recursive: true, mode: 0o700 })) !== undefined) await syncToDisk(dirname(path));
}
