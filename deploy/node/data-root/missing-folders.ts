import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { CoreModules } from '#agent/core/core-modules.ts';
import { entryNames } from '#agent/core/linux/files/maybe-read.ts';

/** Key in the engine's database: set once the node has had a session in a swarm, deleted when it leaves. */
export const IN_SWARM = 'in-swarm';

/** Returns a note if the image store is gone. Call it before the store is opened, which creates it. */
export function missingImages(dataRoot: string): string[] {
  const folder = join(dataRoot, 'image');
  if (existsSync(folder) || !existsSync(join(dataRoot, 'engine/engine.db'))) return [];
  return [`${folder} was missing, with all images of this node: pull or build them again`];
}

/** Returns a note for each missing folder that the engine's state refers to. The swarm folder is reported only once. */
export function missingFolders(
  dataRoot: string,
  { state, volumes, containers, rootfs }: CoreModules,
): string[] {
  const swarm = join(dataRoot, 'swarm');
  const hasLostSwarm = !existsSync(swarm) && state.facts.get(IN_SWARM) !== undefined;
  if (hasLostSwarm) {
    volumes.claims.replace(new Map());
    state.facts.delete(IN_SWARM);
  }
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

/** Lists the parent folder instead of calling stat: the path may be a network mount whose server does not answer. */
function isMissing(path: string): boolean {
  return !entryNames(dirname(path)).includes(basename(path));
}
