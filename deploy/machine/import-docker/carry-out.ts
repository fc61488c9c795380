import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { lstat, mkdir, readdir, readFile, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { isDeepStrictEqual, promisify } from 'node:util';
import { replaceFile } from '#agent/core/linux/files/durable.ts';
import { callApi, requestOf } from '#proto/api/client.ts';
import type { VolumeJson } from '#proto/api/docker.ts';
import { messageOf, refused } from '#proto/base/errors.ts';
import type { EngineClient } from '../../cli/engine-client.ts';
import { apiLines } from '../../cli/engine-client.ts';
import { withProgress } from '../../cli/progress/waiting.ts';
import type { ImportPlan } from './plan.ts';

/** The source and the target of an import. Nothing is changed in `docker`. */
export interface Daemons {
  readonly docker: EngineClient;
  readonly shoal: EngineClient;
}

type Say = (line: string) => void;

/**
 * Creates the objects of the plan, and returns the failures. A failed step does not stop the others, but a container is neither
 * created nor started without its data: even its creation would fill an empty volume from the image.
 */
export async function carryOut(
  plan: ImportPlan,
  daemons: Daemons,
  start: boolean,
  say: Say,
): Promise<string[]> {
  const { shoal } = daemons;
  const failures: string[] = [];
  const step = async (what: string, work: () => Promise<unknown>): Promise<void> => {
    try {
      if ((await withProgress(`importing: ${what}`, work())) !== false) say(what);
    } catch (error) {
      failures.push(`${what}: ${messageOf(error)}`);
    }
  };
  for (const { name } of plan.images) await step(`image ${name}`, () => copyImage(name, daemons));
  const missing = new Set(plan.volumes.map(({ Name }) => Name));
  for (const volume of plan.volumes)
    await step(`volume ${volume.Name}`, async () => {
      const isNew = await importVolume(volume, daemons);
      missing.delete(volume.Name);
      return isNew;
    });
  const withData = (container: string, work: () => Promise<unknown>) => () => {
    const volume = plan.mounts.get(container)?.find((name) => missing.has(name));
    if (volume !== undefined) throw refused(`its volume ${volume} was not imported`);
    return work();
  };
  for (const { name, request: body } of plan.networks)
    await step(`network ${name}`, () => callApi(shoal, 'POST /networks/create', { body }));
  for (const { name, request: body } of plan.containers) {
    const create = () => callApi(shoal, 'POST /containers/create', { query: { name }, body });
    await step(`container ${name}`, withData(name, create));
  }
  for (const name of start ? plan.starts : [])
    await step(
      `started ${name}`,
      withData(name, () => startContainer(name, shoal)),
    );
  return failures;
}

/** Streams the image from one daemon to the other. */
async function copyImage(name: string, { docker, shoal }: Daemons): Promise<void> {
  const data = await docker.open(...requestOf('GET /images/get', { query: { names: name } }));
  const content = { type: 'application/x-tar', data };
  for await (const { error } of apiLines(shoal, 'POST /images/load', { content }))
    if (error !== undefined) throw refused(error);
}

const MAKE_ROOM = 'Save what you need from it, remove it from Shoal, and repeat this command';

/** Creates the volume if it is missing, and copies its files. Returns false if it was copied before. */
async function importVolume(volume: VolumeJson, { docker, shoal }: Daemons): Promise<boolean> {
  const { Name, Options: DriverOpts, Labels, Mountpoint: from } = volume;
  const body = { Name, Driver: 'local', DriverOpts, Labels };
  const { Mountpoint: to, Options } = await callApi(shoal, 'POST /volumes/create', { body });
  if (!isDeepStrictEqual(Options ?? {}, DriverOpts ?? {}))
    throw refused(`Shoal's volume of this name has other driver options. ${MAKE_ROOM}`);
  // The files of a volume with options are elsewhere, such as on a file server.
  if (Object.keys(DriverOpts ?? {}).length > 0) return true;
  for (const path of docker.isLocal ? [from, to] : [to])
    if (!existsSync(path))
      throw refused(`${path} is missing: run this command as root on the daemon's machine`);
  const copy = (into: string) => (docker.isLocal ? copyFiles(from, into) : fetchFiles(Name, docker, into));
  return copyOnce(to, copy, () => checkUnused(Name, to, shoal));
}

/** Throws if Shoal's volume has files, or a running container that may write some. */
async function checkUnused(volume: string, directory: string, shoal: EngineClient): Promise<void> {
  if ((await readdir(directory)).length > 0)
    throw refused(`Shoal's volume of this name already has files, in ${directory}. ${MAKE_ROOM}`);
  const [user] = await callApi(shoal, 'GET /containers/json', { query: { filters: { volume: [volume] } } });
  if (user !== undefined)
    throw refused(`container ${user.Id} uses Shoal's volume of this name: stop it, and repeat this command`);
}

/** Copies the files of a volume on another machine, through a container that mounts it. */
async function fetchFiles(volume: string, docker: EngineClient, to: string): Promise<void> {
  const query = { all: true, filters: { volume: [volume] } };
  const [user] = await callApi(docker, 'GET /containers/json', { query });
  const mount = user?.Mounts.find(({ Name }) => Name === volume);
  if (user === undefined || mount === undefined)
    throw refused(
      'no container there has this volume: "docker create -v" makes one, then repeat this command',
    );
  const path = `${mount.Destination}/.`;
  await unpack(
    await docker.open(...requestOf('GET /containers/{id}/archive', { id: user.Id, query: { path } })),
    to,
  );
}

const NOT_MODIFIED = 304;

/** Returns false if the container runs already. */
async function startContainer(name: string, shoal: EngineClient): Promise<boolean> {
  const response = await shoal.open(...requestOf('POST /containers/{id}/start', { id: name }));
  response.resume();
  return response.statusCode !== NOT_MODIFIED;
}

/** File beside a volume's data that says `done` once the copy is complete. */
const PROGRESS = '.import';
/** Directory beside a volume's data that holds an unfinished copy, so that no container sees half of the files. */
const STAGING = '.import-data';

type Copy = (into: string) => Promise<void>;

/** Fills the volume's directory `to`, unless an earlier import has done so. Returns whether files were copied. */
async function copyOnce(to: string, copy: Copy, check: () => Promise<void>): Promise<boolean> {
  const file = join(dirname(to), PROGRESS);
  if ((await readFile(file, 'utf8').catch(() => undefined)) === 'done') return false;
  await check();
  const copyDurably: Copy = async (into) => {
    await copy(into);
    await promisify(execFile)('sync', ['--file-system', '--', into]);
  };
  const [own, parent] = [await lstat(to), await lstat(dirname(to))];
  // A link to another disk, or its mount point, cannot be replaced.
  if (own.isSymbolicLink() || own.dev !== parent.dev) await copyDurably(to);
  else await replaceEmpty(to, copyDurably, check);
  await replaceFile(file, 'done');
  return true;
}

/** Replaces the directory `to` with a complete copy. rename(2) fails unless `to` is still empty. */
async function replaceEmpty(to: string, copy: Copy, check: () => Promise<void>): Promise<void> {
  const staging = join(dirname(to), STAGING);
  const clear = () => rm(staging, { recursive: true, force: true });
  await clear();
  await mkdir(staging);
  try {
    await copy(staging);
    await check();
    await rename(staging, to);
  } finally {
    await clear();
  }
}

/** Copies files with owners, modes, times, links and extended attributes. */
async function copyFiles(from: string, to: string): Promise<void> {
  await promisify(execFile)('cp', ['--archive', '--reflink=auto', '--sparse=auto', '--', `${from}/.`, to]);
}

/** Unpacks a tar archive, keeping owners, modes, times, links and extended attributes. */
export async function unpack(archive: Readable, to: string): Promise<void> {
  const options = ['--numeric-owner', '--same-permissions', '--xattrs', '--xattrs-include=*'];
  // Without --ignore-zeros, tar ends at the archive's end mark, and the stream would fail at its last bytes.
  const child = execFile('tar', ['--extract', '--ignore-zeros', ...options, '--directory', to]);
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
  if (reasons.length > 0) throw refused(reasons.join('; '));
}
