import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { CoreModules } from '#agent/core/core-modules.ts';
import { entryNames } from '#agent/core/linux/files/maybe-read.ts';

/** The engine's fact that the node has had a session in a swarm, and has not left it since. */
export const IN_SWARM = 'in-swarm';

/** Returns a note if the image store is gone. Call it before the store is opened, which creates it. */
export function missingImages(dataRoot: string): string[] {
  const folder = join(dataRoot, 'image');
  if (existsSync(folder) || !existsSync(join(dataRoot, 'engine/engine.db'))) return [];
  return [`${folder} was missing, with all images of this node: pull or build them again`];
}

/** Returns a note for each folder that the engine's state needs and that does not exist. A lost swarm is noted once. */
export function missingFolders(
  dataRoot: string,
  { state, volumes, containers, rootfs }: CoreModules,
): string[] {
  const swarm = join(dataRoot, 'swarm');
  const hasLostSwarm = !existsSync(swarm) && state.facts.get(IN_SWARM) !== undefined;
  if (hasLostSwarm) state.facts.delete(IN_SWARM);
  return [
    ...containers
      .all()
      .filter(({ id }) => isMissing(rootfs.upper(id)))
      .map(
        ({ id, name }) =>
          `${rootfs.upper(id)} is missing, with the files that container ${name} wrote: restore it, or remove the container`,
      ),
    ...volumes
      .list()
      .filter(({ name, options }) => options === null && isMissing(volumes.path(name)))
      .map(
        ({ name }) =>
          `${volumes.path(name)} was missing, so volume ${name} is empty: restore its files, or mount the disk that has them`,
      ),
    ...(hasLostSwarm
      ? [
          `${swarm} was missing, so this node is in no swarm any more: restore it and restart the daemon, or join again`,
        ]
      : []),
  ];
}

/** Asks the parent folder only: the path may be the mount of a server that does not answer. */
function isMissing(path: string): boolean {
  return !entryNames(dirname(path)).includes(basename(path));
}
