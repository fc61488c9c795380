import { createReadStream, createWriteStream, lstatSync } from 'node:fs';
import { mkdtempDisposable, realpath } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { callApi } from '#proto/api/client.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import type { EngineClient } from '../engine-client.ts';
import { errorText } from '../error-text.ts';
import type { Replica } from './choose.ts';
import {
  type Archive,
  type CopyOpts,
  followed,
  isLocalFolder,
  namesFolder,
  noFolder,
  placeOf,
  STREAM,
  statAt,
} from './copy-paths.ts';
import { packed } from './pack.ts';

/** A tar archive, and the directory of a task in which it is unpacked. */
interface Upload {
  readonly path: string;
  readonly data: () => AsyncIterable<Uint8Array>;
}

interface Destination {
  readonly client: EngineClient;
  readonly replicas: readonly Replica[];
  readonly path: string;
}

/** Copies a path of this machine to each replica, one after the other. */
export async function upload(source: string, to: Destination, opts: CopyOpts): Promise<void> {
  if (source !== STREAM) {
    const from = await localPathOf(source, opts);
    return await sendAll(to, opts, (archive) =>
      uploadOfPath(archive, { source, from, target: to.path }, opts),
    );
  }
  await using folder = await mkdtempDisposable(join(tmpdir(), 'shoal-cp-'));
  const file = join(folder.path, 'input.tar');
  await pipeline(process.stdin, createWriteStream(file));
  await sendAll(to, opts, async (archive) => ({
    path: (await followed(archive, to.path)).path,
    data: () => createReadStream(file),
  }));
}

async function sendAll(
  { client, replicas }: Destination,
  { archive: copyUIDGID = false }: CopyOpts,
  plan: (archive: Archive) => Promise<Upload>,
): Promise<void> {
  // Replicas may share a volume, in which the first copy creates the target. So all places are found before it.
  const uploads: (Replica & Upload)[] = [];
  for (const replica of replicas) uploads.push({ ...replica, ...(await plan({ client, id: replica.id })) });
  for (const [done, { id, path, data }] of uploads.entries())
    await callApi(client, 'PUT /containers/{id}/archive', {
      id,
      query: { path, noOverwriteDirNonDir: true, copyUIDGID },
      content: { type: 'application/x-tar', data: data() },
    }).catch((error: unknown) => {
      if (done === 0) throw error;
      const [copied, left] = [uploads.slice(0, done), uploads.slice(done)].map((each) =>
        each.map(({ name }) => name).join(', '),
      );
      throw refused(`copied to ${copied}, but not to ${left}: ${errorText(error)}`);
    });
}

async function uploadOfPath(
  archive: Archive,
  { source, from, target }: Readonly<Record<'source' | 'from' | 'target', string>>,
  { archive: keepsOwners = false }: CopyOpts,
): Promise<Upload> {
  const found = await followed(archive, target);
  const place = found.isFolder ? placeOf(source, found.path, true) : found.path;
  if (!found.isFolder && target.endsWith('/') && !(await isLocalFolder(from)))
    throw refused(`${target} is not a directory: create it first`);
  const isFolderAt = async (path: string): Promise<boolean> => (await statAt(archive, path)).isFolder;
  // The parent of an existing directory may be read-only, as that of a volume is with `read_only: true`.
  const isMerged = lstatSync(from).isDirectory() && (await isFolderAt(place));
  const [path, name] = isMerged ? [place, '.'] : [dirname(place), basename(place)];
  const hasDirectory = (inside: string): Promise<boolean> => isFolderAt(join(path, inside));
  return { path, data: () => packed(from, name, { keepsOwners, hasDirectory }) };
}

async function localPathOf(source: string, { followLink }: CopyOpts): Promise<string> {
  const path = resolve(source);
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined)
    throw new ShoalError('NOT_FOUND', `${source} does not exist on this machine`);
  if (namesFolder(source) && !(await isLocalFolder(path))) throw noFolder(source);
  return namesFolder(source) || followLink ? await realpath(path) : path;
}
