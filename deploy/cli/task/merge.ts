import { cp, lstat, readdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { refused } from '#proto/base/errors.ts';

/** Another file system is mounted at the target, or a directory is read-only. */
const NEEDS_COPY = new Set(['EXDEV', 'EACCES']);

/**
 * Puts a file or directory at `to`; a directory there keeps its other files. Renames where it can, because `cp` deletes
 * the old file first and needs the space a second time: a full disk would leave neither file.
 */
export async function moveOrMerge(from: string, to: string): Promise<void> {
  const [source, target] = await Promise.all([lstat(from), lstat(to).catch(() => undefined)]);
  if (target && source.isDirectory() !== target.isDirectory()) {
    const [kind, other] = source.isDirectory() ? ['directory', 'file or link'] : ['file', 'directory'];
    throw refused(`cannot replace the ${other} ${to} by a ${kind}: remove it, or choose another target`);
  }
  const copy = () => cp(from, to, { recursive: true, verbatimSymlinks: true, preserveTimestamps: true });
  if (source.isDirectory() && target?.isDirectory())
    for (const name of await readdir(from)) await moveOrMerge(join(from, name), join(to, name));
  else if (target === undefined || source.isFile())
    await rename(from, to).catch((error: NodeJS.ErrnoException) => {
      if (!NEEDS_COPY.has(error.code ?? '')) throw error;
      return copy();
    });
  else await copy();
}
