import { stat } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { ApiError, requestOf } from '#proto/api/client.ts';
import { refused, type ShoalError } from '#proto/base/errors.ts';
import type { EngineClient } from '../engine-client.ts';

/* What the paths of `shoal cp` mean, on this machine and in a task. */

/** As the local path: a tar archive on standard input or output. */
export const STREAM = '-';
/** The bit of a folder in Go's file modes, which the Engine API reports. */
const FOLDER_MODE = 2 ** 31;

export interface CopyOpts {
  readonly archive?: boolean;
  readonly followLink?: boolean;
}

/** The files of one task. */
export interface Archive {
  readonly client: EngineClient;
  readonly id: string;
}

/** Such a path must be a directory, or a link to one, which is then followed. */
export function namesFolder(path: string): boolean {
  return /\/\.?$/.test(path);
}

export async function isLocalFolder(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.isDirectory() ?? false;
}

export function noFolder(source: string): ShoalError {
  return refused(`${source} is not a directory: to copy a file, leave out the last slash`);
}

/** Returns the path that the copy of `source` gets. */
export function placeOf(source: string, target: string, isFolder: boolean): string {
  if (/(^|\/)\.$/.test(source)) return target;
  if (!isFolder && target.endsWith('/')) throw refused(`${target} is not a directory: create it first`);
  return isFolder ? join(target, basename(resolve('/', source))) : target;
}

/** What a task has at a path. `linkTarget` is absolute, and empty unless it is a symbolic link. */
export async function statAt(
  { client, id }: Archive,
  path: string,
): Promise<{ readonly isFolder: boolean; readonly linkTarget: string }> {
  try {
    const { headers } = (
      await client.open(...requestOf('HEAD /containers/{id}/archive', { id, query: { path } }))
    ).resume();
    const found = Buffer.from(String(headers['x-docker-container-path-stat']), 'base64').toString();
    const { mode, linkTarget } = JSON.parse(found) as { mode: number; linkTarget: string };
    return { isFolder: mode >= FOLDER_MODE, linkTarget };
  } catch (error) {
    // The reply to HEAD has no message. That to the copy will.
    if (error instanceof ApiError) return { isFolder: false, linkTarget: '' };
    throw error;
  }
}

/** Returns the absolute path in a task, or that to which its symbolic link leads. */
export async function followed(
  archive: Archive,
  given: string,
): Promise<{ readonly path: string; readonly isFolder: boolean }> {
  const path = resolve('/', given);
  const { isFolder, linkTarget } = await statAt(archive, path);
  if (linkTarget === '') return { path, isFolder };
  return { path: linkTarget, isFolder: (await statAt(archive, linkTarget)).isFolder };
}
