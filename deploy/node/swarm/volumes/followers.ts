import type { ArchiveModules } from '#agent/volumes/database/archive/chain-archive.ts';
import { LogArchives } from '#agent/volumes/database/archive/log-archives.ts';
import { ChainFolders } from '#agent/volumes/database/follower/chain-folders.ts';
import { FollowerContainers } from '#agent/volumes/database/follower/follower-containers.ts';
import { Followers, type FollowersModules } from '#agent/volumes/database/follower/followers.ts';
import { endHelpers, programRunner } from '#agent/volumes/database/helper-containers.ts';
import type { LogDriver } from '#agent/volumes/database/log-driver.ts';
import { postgresDriver } from '#agent/volumes/database/postgres/driver.ts';
import type { Machine } from '../../machine.ts';

interface Modules
  extends Pick<FollowersModules, 'disk' | 'onChange' | 'clock' | 'log'>,
    Pick<ArchiveModules, 'repositories' | 'accessOf'> {
  readonly machine: Pick<Machine, 'engine' | 'images'>;
  readonly folders: ChainFolders;
}

/** Opens this node's followers. A second kind of database makes the driver a choice by `DatabaseLog.kind`. */
export function openFollowers(
  modules: Modules,
): AsyncDisposable & { followers: Followers; archives: LogArchives; driver: LogDriver } {
  const { machine, folders, log } = modules;
  // A program of the daemon before may still write to a copy.
  const ended = endHelpers(machine.engine, 'program');
  ended.catch((err: unknown) => log.error('cannot end an interrupted replay', { err }));
  const run = programRunner(machine);
  const driver = postgresDriver((...call) => ended.then(() => run(...call)));
  const processes = new FollowerContainers({ ...machine, folders, driver });
  const stack = new AsyncDisposableStack();
  const archives = stack.use(
    new LogArchives({ ...modules, catchUp: (...call) => followers.catchUp(...call) }),
  );
  const followers: Followers = stack.use(new Followers({ ...modules, driver, processes, archives }));
  return { followers, archives, driver, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

/** Removes the followers and the logs of a cluster that this node has left. */
export async function removeFollowers({ engine }: Pick<Machine, 'engine'>): Promise<void> {
  for (const role of ['follower', 'program'] as const) await endHelpers(engine, role);
  const folders = new ChainFolders(engine.modules.volumes.folders);
  for (const chain of folders.list()) await folders.remove(chain);
}
