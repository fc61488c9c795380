import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { lstatSync } from 'node:fs';
import { lstat, mkdtemp, realpath, rm, stat, statfs } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { Command } from 'commander';
import { ApiError, callApi, requestOf } from '#proto/api/client.ts';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { printable } from '../printable.ts';
import { withProgress } from '../progress/waiting.ts';
import { withProjectOptions } from '../stack/project-options.ts';
import { type ChoiceOpts, chooseTask, indexOption, nodeOption } from './choose.ts';
import { moveOrMerge } from './merge.ts';
import { packed } from './pack.ts';

/** The bit of a folder in Go's file modes, which the Engine API reports. */
const FOLDER_MODE = 2 ** 31;
/** A file system can refuse writes before its last block is used. */
const FULL_BELOW_BYTES = 2 ** 20;

const NOTE = `
A target that is a directory receives the source under its own name; a source that ends in /. is only its content.`;

/** The files of one task. */
interface Archive {
  readonly client: EngineClient;
  readonly id: string;
}

/** `shoal service cp`. */
export function addCopy(service: Command): void {
  service.addCommand(copyCommand());
}

/** `shoal cp`. */
export function copyCommand(): Command {
  return withProjectOptions(new Command('cp'))
    .arguments('<source> <target>')
    .description('Copy a file or directory from or to SERVICE[.SLOT]:PATH, on any node')
    .addOption(indexOption())
    .addOption(nodeOption())
    .addHelpText('after', NOTE)
    .action(async (source: string, target: string, opts: ChoiceOpts, command: Command) => {
      if (source === '' || target === '')
        throw invalid(
          `the ${source === '' ? 'source' : 'target'} is empty: give a path, or . for the current directory`,
        );
      const [from, to] = [inTask(source), inTask(target)];
      const remote = from ?? to;
      if (remote === undefined || (from && to))
        throw invalid('one of source and target must be SERVICE[.SLOT]:PATH, and the other a local path');
      const client = clientFor(command);
      const archive = { client, id: await chooseTask(client, remote.name, opts) };
      await withProgress(
        'copying',
        from ? download(archive, remote.path, target) : upload(archive, source, remote.path),
      );
    });
}

/** A local path with a colon begins with `.` or `/`. */
function inTask(argument: string): { readonly name: string; readonly path: string } | undefined {
  const [, name, path] = /^([^./:][^/:]*):(.+)$/s.exec(argument) ?? [];
  return name === undefined || path === undefined ? undefined : { name, path };
}

/** Such a path must be a directory, or a link to one, which is then followed. */
function namesFolder(path: string): boolean {
  return /\/\.?$/.test(path);
}

async function isLocalFolder(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.isDirectory() ?? false;
}

function noFolder(source: string): ShoalError {
  return refused(`${source} is not a directory: to copy a file, leave out the last slash`);
}

/** Returns the path that the copy of `source` gets. */
function placeOf(source: string, target: string, isFolder: boolean): string {
  if (/(^|\/)\.$/.test(source)) return target;
  if (!isFolder && target.endsWith('/')) throw refused(`${target} is not a directory: create it first`);
  return isFolder ? join(target, basename(resolve('/', source))) : target;
}

/** Unpacks into a new folder first: a broken copy changes nothing, and the task chooses no path outside the target. */
async function download({ client, id }: Archive, source: string, target: string): Promise<void> {
  const named = resolve('/', source);
  const path = (namesFolder(source) && (await folderAt({ client, id }, named))) || named;
  if (path === '/')
    throw invalid('cannot copy the root directory: use "docker export" with the id of the task');
  const isFolder = await isLocalFolder(target);
  if (!isFolder && !(await isLocalFolder(dirname(target))))
    throw refused(`${dirname(target)} is not a directory on this machine: create it first`);
  const place = placeOf(source, target, isFolder);
  const staging = await mkdtemp(join(isFolder ? target : dirname(target), '.shoal-cp-'));
  try {
    const response = await client.open(...requestOf('GET /containers/{id}/archive', { id, query: { path } }));
    const tar = spawn('tar', [
      '--extract',
      '--file=-',
      '--no-same-owner',
      '--no-same-permissions',
      '--directory',
      staging,
    ]);
    const [copied, unpacked] = await Promise.allSettled([pipeline(response, tar.stdin), success(tar)]);
    if (copied.status === 'rejected' && (copied.reason as NodeJS.ErrnoException).code === 'ECONNRESET')
      // A second request tells which node is lost.
      throw await client.open(...requestOf('GET /containers/{id}/archive', { id, query: { path } })).then(
        () => new ShoalError('UNAVAILABLE', `the connection was lost while ${path} was copied: try again`),
        (error: unknown) => error,
      );
    if (unpacked.status === 'rejected') throw await explained(unpacked.reason, dirname(staging));
    const copy = join(staging, basename(path));
    if (namesFolder(source) && !(await lstat(copy)).isDirectory()) throw noFolder(source);
    await moveOrMerge(copy, place);
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
}

/** On a full disk, tar may only say how many bytes it wrote. */
async function explained(error: Error, folder: string): Promise<Error> {
  const disk = await statfs(folder).catch(() => undefined);
  if (disk === undefined || disk.bavail * disk.bsize >= FULL_BELOW_BYTES) return error;
  return refused(
    `the disk of ${resolve(folder)} is full: free some space, or choose another target (${error.message})`,
  );
}

async function upload(archive: Archive, source: string, target: string): Promise<void> {
  const from = await localPathOf(source);
  const folder = await folderAt(archive, resolve('/', target));
  const place = resolve('/', placeOf(source, folder ?? target, folder !== undefined));
  await callApi(archive.client, 'PUT /containers/{id}/archive', {
    id: archive.id,
    query: { path: dirname(place), noOverwriteDirNonDir: true },
    content: { type: 'application/x-tar', data: packed(from, basename(place) || '.') },
  });
}

async function localPathOf(source: string): Promise<string> {
  const path = resolve(source);
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined)
    throw new ShoalError('NOT_FOUND', `${source} does not exist on this machine`);
  if (!namesFolder(source)) return path;
  if (!(await isLocalFolder(path))) throw noFolder(source);
  return await realpath(path);
}

/** Returns the folder that a path names, also through a link; undefined if there is none. */
async function folderAt(
  { client, id }: Archive,
  path: string,
  isTarget = false,
): Promise<string | undefined> {
  try {
    const { headers } = (
      await client.open(...requestOf('HEAD /containers/{id}/archive', { id, query: { path } }))
    ).resume();
    const found = Buffer.from(String(headers['x-docker-container-path-stat']), 'base64').toString();
    const { mode, linkTarget } = JSON.parse(found) as { mode: number; linkTarget: string };
    if (mode >= FOLDER_MODE) return path;
    return linkTarget === '' || isTarget ? undefined : await folderAt({ client, id }, linkTarget, true);
  } catch (error) {
    // The reply to HEAD has no message. That to the upload will.
    if (error instanceof ApiError) return undefined;
    throw error;
  }
}

async function success(tar: ChildProcessWithoutNullStreams): Promise<void> {
  const [message, [code]] = await Promise.all([text(tar.stderr), once(tar, 'close')]);
  if (code !== 0) throw refused(printable(message.split('\n', 1)[0] ?? '', process.stderr));
}
