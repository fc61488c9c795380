import { opendir, rmdir, unlink } from 'node:fs/promises';
import { mapLimited } from '#proto/base/limiter.ts';
import { FILE_CALLS_MAX } from './folder.ts';
import { ignoreMissing } from './maybe-read.ts';

const ENTRIES_AT_ONCE = 256;
const SLASH = Buffer.from('/');
/** Names need not be UTF-8. Node's types lack this encoding for `opendir`. */
const AS_BYTES = { encoding: 'buffer' as BufferEncoding, bufferSize: ENTRIES_AT_ONCE };

/**
 * Removes a file, or a folder with its contents, if it exists. Follows no link. For trees of any size: Node's `rm` starts a
 * request for each file at once, which holds the main thread and all other file operations for seconds.
 */
export async function removeTree(root: string | Buffer): Promise<void> {
  const waiting = [{ path: Buffer.from(root), mayBeFolder: true, depth: 0 }];
  const foldersByDepth: Buffer[][] = [];
  const visit = async ({ path, mayBeFolder, depth }: (typeof waiting)[number]): Promise<void> => {
    if (!mayBeFolder) return await unlink(path);
    if (await removeUnlessFilled(path)) return;
    foldersByDepth[depth] ??= [];
    foldersByDepth[depth].push(path);
    for await (const entry of await opendir(path, AS_BYTES)) {
      const inner = Buffer.concat([path, SLASH, Buffer.from(entry.name)]);
      waiting.push({ path: inner, mayBeFolder: entry.isDirectory(), depth: depth + 1 });
    }
  };
  // The newest entries go first, so that the list never holds a whole level of a large tree.
  while (waiting.length > 0)
    await mapLimited(waiting.splice(-ENTRIES_AT_ONCE), FILE_CALLS_MAX, (one) =>
      visit(one).catch(ignoreMissing),
    );
  for (const folders of foldersByDepth.toReversed())
    await mapLimited(folders, FILE_CALLS_MAX, (path) => rmdir(path).catch(ignoreMissing));
}

/** Returns false for a folder with entries. Most folders of a container are empty, and listing one takes four requests. */
async function removeUnlessFilled(path: Buffer): Promise<boolean> {
  try {
    await rmdir(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOTEMPTY') return false;
    if (code !== 'ENOTDIR') throw error;
    await unlink(path);
  }
  return true;
}
