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
 * Calls `copy`, which writes the files of a volume to the folder, once. A volume that has other files already is left as it
 * is. Returns whether files were copied.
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

/** Unpacks an archive with the same care. */
export async function unpack(archive: Readable, to: string): Promise<void> {
  const options = ['--numeric-owner', '--same-permissions', '--xattrs', '--xattrs-include=*'];
  const child = execFile('tar', ['--extract', ...options, '--directory', to]);
  const ended = once(child, 'close');
  let message = '';
  child.stderr?.on('data', (text: string) => {
    message += text;
  });
  // Either side can fail first, and then the other fails, too: only both messages surely have the cause.
  const [failure, [code]] = await Promise.all([
    pipeline(archive, child.stdin as Writable).then(() => '', messageOf),
    ended,
  ]);
  const reasons = [failure, code === 0 ? '' : `tar: ${message.trim()}`].filter(Boolean);
  if (reasons.length > 0) throw new Error(reasons.join('; '));
}
