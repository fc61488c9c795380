import { join, relative, resolve } from 'node:path';
import { refused } from '#proto/base/errors.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import type { HelperFolder } from '../../../core/containers/container-types.ts';
import type { VolumeDisk } from '../../disk.ts';
import type { DatabaseCopy } from './replay-log.ts';

/** Returns the directories of a copy, at the paths that they have in the server's container. */
export function mountsOf({ server, folders }: DatabaseCopy, isWritable: boolean): HelperFolder[] {
  return server.mounts.flatMap(({ volume, target, subpath }) => {
    const source = folders.get(volume);
    return source
      ? { source, destination: resolve('/', target), isWritable, ...(subpath && { subpath }) }
      : [];
  });
}

/** Returns the directory of this node that has the data directory, and the path within it. */
export function dataPlaceOf(copy: DatabaseCopy): { readonly root: string; readonly subpath: string } {
  const [mount] = mountsOf(copy, false)
    .filter(({ destination }) => !`${relative(destination, copy.dataPath)}/`.startsWith('../'))
    .sort((a, b) => b.destination.length - a.destination.length);
  if (mount === undefined)
    throw refused(
      `the database was in ${copy.dataPath}, where its service no longer mounts a volume of the copy: mount the volume as before`,
    );
  return {
    root: mount.source,
    subpath: join(mount.subpath ?? '', relative(mount.destination, copy.dataPath)),
  };
}

/** Returns this node's standby copy of a database, or the part of it in the volumes `names`; undefined if no log was set up. */
export function standbyCopyOf(
  { log, logServer: server }: AssignedVolume,
  disk: Pick<VolumeDisk, 'stagingPaths'>,
  names?: readonly string[],
): DatabaseCopy | undefined {
  const setup = log?.source?.setup;
  if (setup === undefined || server === undefined) return undefined;
  const folders = (names ?? setup.volumes).map(
    (name) => [name, disk.stagingPaths(name).standbyPath] as const,
  );
  return { server, dataPath: setup.dataPath, folders: new Map(folders) };
}
