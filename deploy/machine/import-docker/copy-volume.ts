import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readdir, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { replaceFile } from '#agent/core/linux/files/durable.ts';
import { messageOf } from '#proto/base/errors.ts';

/** File beside a volume's data that says how far the copy is: `started` or `done`. */
const PROGRESS = '.import';

/**
 * Calls `copy` to fill the volume folder `to`, unless an earlier import has finished that, or the folder has files that no
 * import wrote. Returns whether files were copied.
 */
export async function copyOnce(to: string, copy: () => Promise<unknown>): Promise<boolean> {
  const file = join(dirname(to), PROGRESS);
  const progress = await readFile(file, 'utf8').catch(() => undefined);
  const hasOtherFiles = progress === undefined && (await readdir(to)).length > 0;
  if (progress === 'done' || hasOtherFiles) return false;
  await replaceFile(file, 'started');
  await copy();
  await promisify(execFile)('sync', ['--file-system', '--', to]);
  await replaceFile(file, 'done');
  return true;
}

/** Copies files with owners, modes, times, links and extended attributes. */
export async function copyFiles(from: string, to: string): Promise<void> {
  await promisify(execFile)('cp', ['--archive', '--reflink=auto', '--sparse=auto', '--', `${from}/.`, to]);
}

/** Unpacks a tar archive, keeping owners, modes, times, links and extended attributes. */
export async function unpack(archive: Readable, to: string): Promise<void> {
  const options = ['--numeric-owner', '--same-permissions', '--xattrs', '--xattrs-include=*'];
  const child = execFile('tar', ['--extract', ...options, '--directory', to]);
  const ended = once(child, 'close');
  let message = '';
  child.stderr?.on('data', (text: string) => {
    message += text;
  });
  // If the stream or tar fails, the other fails, too. Either message may have the cause, so both are reported.
  const [failure, [code]] = await Promise.all([
    pipeline(archive, child.stdin as Writable).then(() => '', messageOf),
    ended,
  ]);
  const reasons = [failure, code === 0 ? '' : `tar: ${message.trim()}`].filter(Boolean);
  if (reasons.length > 0) throw new Error(reasons.join('; '));
}
