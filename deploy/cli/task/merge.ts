import { cp, lstat, readdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { refused } from '#proto/base/errors.ts';

/** Another file system is mounted at the target, or a directory is read-only. */
const NEEDS_COPY = new Set(['EXDEV', 'EACCES']);

/** Puts a file or directory at `to`; a directory there keeps its other files. Renames where it can, which needs no space. */
export async function moveOrMerge(from: string, to: string): Promise<void> {
  const [source, target] = await Promise.all([lstat(from), lstat(to).catch(() => undefined)]);
  if (target && source.isDirectory() !== target.isDirectory()) {
    const [kind, other] = source.isDirectory() ? ['directory', 'file or link'] : ['file', 'directory'];
    throw refused(`cannot replace the ${other} ${to} by a ${kind}: remove it, or choose another target`);
  }
  if (source.isDirectory() && target?.isDirectory())
    for (const name of await readdir(from)) await moveOrMerge(join(from, name), join(to, name));
  else
    await rename(from, to).catch((error: NodeJS.ErrnoException) => {
      if (!NEEDS_COPY.has(error.code ?? '')) throw error;
      return replaceByCopy(from, to);
    });
}

/** `cp` deletes the old file first, so a copy straight to `to` would leave neither file on a full disk. */
async function replaceByCopy(from: string, to: string): Promise<void> {
  const copy = join(dirname(to), `.shoal-cp-${crypto.randomUUID()}`);
  try {
    await cp(from, copy, { recursive: true, verbatimSymlinks: true, preserveTimestamps: true });
    await rename(copy, to);
  } catch (error) {
    await rm(copy, { recursive: true, force: true }).catch(() => undefined);
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    throw refused(
      `the disk of ${dirname(to)} is full, so ${to} is unchanged: free some space, and copy again`,
    );
  }
}
