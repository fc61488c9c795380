import { fileURLToPath } from 'node:url';
import {
  DetachedProcess,
  type DetachedProcessModules,
  type DetachedReply,
} from '#agent/net/detached-process.ts';
import { recordsDir } from '#agent/net/places.ts';
import type { KeeperConfig, KeeperPlace } from './config.ts';

type Modules = Pick<DetachedProcessModules<DetachedReply>, 'clock' | 'log'>;

const PROGRAM = {
  file: fileURLToPath(new URL('main.ts', import.meta.url)),
  nodeFlags: ['--max-semi-space-size=1', '--single-threaded-gc', '--optimize-for-size'],
};

/** Returns the daemon's handle of the lease keeper (main.ts), which runs only while a task with data on this node does. */
export function leaseKeeperProcess(
  place: KeeperPlace,
  { clock, log }: Modules,
): DetachedProcess<KeeperConfig, DetachedReply> {
  return new DetachedProcess<KeeperConfig, DetachedReply>(
    {
      directory: recordsDir(place),
      name: 'lease',
      group: `/shoal/${place.instance || 'default'}.lease`,
      program: PROGRAM,
      purpose: 'keeps databases reachable without the daemon',
      isIdle: ({ work }) => work === undefined,
    },
    { clock, log },
  );
}

/** Ends the lease keeper, and removes its files and control group. */
export async function endLeaseKeeper(place: KeeperPlace, modules: Modules): Promise<void> {
  await using keeper = leaseKeeperProcess(place, modules);
  await keeper.apply({});
}
