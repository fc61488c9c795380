import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { lstat, mkdtemp, rm, statfs } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { finished, pipeline } from 'node:stream/promises';
import { requestOf } from '#proto/api/client.ts';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import { printable } from '../printable.ts';
import {
  type Archive,
  type CopyOpts,
  followed,
  isLocalFolder,
  namesFolder,
  noFolder,
  placeOf,
  STREAM,
} from './copy-paths.ts';
import { moveOrMerge } from './merge.ts';

/** A file system can refuse writes before its last block is used. */
const FULL_BELOW_BYTES = 2 ** 20;

/** Copies a path of a task to this machine. */
export async function download(
  archive: Archive,
  source: string,
  target: string,
  opts: CopyOpts,
): Promise<void> {
  const { client, id } = archive;
  const path =
    namesFolder(source) || opts.followLink ? (await followed(archive, source)).path : resolve('/', source);
  if (path === '/')
    throw invalid('cannot copy the root directory: use "docker export" with the id of the task');
  if (target !== STREAM) return await unpack(archive, path, source, target);
  if (process.stdout.isTTY)
    throw refused('the output is a terminal: redirect the tar archive to a file or a pipe');
  const response = await client.open(...requestOf('GET /containers/{id}/archive', { id, query: { path } }));
  await pipeline(response, process.stdout, { end: false });
}

/** Unpacks into a new folder first: a broken copy changes nothing, and the task chooses no path outside the target. */
async function unpack({ client, id }: Archive, path: string, source: string, target: string): Promise<void> {
  const isFolder = await isLocalFolder(target);
  if (!isFolder && !(await isLocalFolder(dirname(target))))
    throw refused(`${dirname(target)} is not a directory on this machine: create it first`);
  const place = placeOf(source, target, isFolder);
  const staging = await mkdtemp(join(isFolder ? target : dirname(target), '.shoal-cp-'));
  try {
    const response = await client.open(...requestOf('GET /containers/{id}/archive', { id, query: { path } }));
    if (!(await extract(response, staging)))
      // A second request tells which node is lost.
      throw await client.open(...requestOf('GET /containers/{id}/archive', { id, query: { path } })).then(
        () => new ShoalError('UNAVAILABLE', `the connection was lost while ${path} was copied: try again`),
        (error: unknown) => error,
      );
    const copy = join(staging, basename(path));
    if (namesFolder(source) && !(await lstat(copy)).isDirectory()) throw noFolder(source);
    await moveOrMerge(copy, place);
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
}

/** Returns whether the whole response has arrived. tar accepts an archive that is cut between two files. */
async function extract(response: Readable, folder: string): Promise<boolean> {
  const tar = spawn('tar', [
    '--extract',
    '--file=-',
    '--no-same-owner',
    '--no-same-permissions',
    '--directory',
    folder,
  ]);
  const isWhole = finished(response).then(
    () => true,
    () => false,
  );
  response.once('close', () => tar.stdin.end()).pipe(tar.stdin.on('error', () => undefined));
  try {
    await success(tar);
  } catch (error) {
    if (response.errored) return false;
    response.destroy();
    throw await explained(error as Error, dirname(folder));
  }
  // tar ends at the archive's end mark, which may be before the end of the response.
  response.unpipe().resume();
  return await isWhole;
}

/** On a full disk, tar may only say how many bytes it wrote. */
async function explained(error: Error, folder: string): Promise<Error> {
  const disk = await statfs(folder).catch(() => undefined);
  if (disk === undefined || disk.bavail * disk.bsize >= FULL_BELOW_BYTES) return error;
  return refused(
    `the disk of ${resolve(folder)} is full: free some space, or choose another target (${error.message})`,
  );
}

async function success(tar: ChildProcessWithoutNullStreams): Promise<void> {
  const [message, [code]] = await Promise.all([text(tar.stderr), once(tar, 'close')]);
  if (code !== 0) throw refused(printable(message.split('\n', 1)[0] ?? '', process.stderr));
}
