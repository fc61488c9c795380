import { mkdirSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { entryNames } from '#agent/core/linux/files/maybe-read.ts';
import { unmountUnder } from '#agent/core/linux/files/mounts.ts';
import { ACCEPT_LOSS } from '#agent/core/state-file.ts';
import { ingressPlace, removeIngress } from '#agent/ingress/remove.ts';
import { teardownNodeNetwork } from '#agent/net/open.ts';
import { systemClock } from '#proto/base/clock.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import { systemRandom } from '#proto/base/random.ts';
import { confirm } from '../cli/confirm.ts';
import type { DaemonOpts } from './config/flags.ts';
import { ownFiles, removeIfEmpty, removeTree } from './config/own-files.ts';
import { optsOfEveryRemap } from './config/userns-remap.ts';
import { instanceOf } from './data-root/instance.ts';
import { Reserve } from './data-root/reserve.ts';
import { lockDataRoot, lockExecRoot } from './data-root-lock.ts';
import { endLeaseKeeper } from './lease-keeper/process.ts';
import { openLog } from './log.ts';
import { openStoppedMachine } from './machine.ts';

const REMOVED_AT_ONCE = 16;

/**
 * Removes every container, interface, mount and file of a stopped daemon, and prints what it removes. At a terminal
 * it asks first unless `yes` is set; scripts have no terminal.
 */
export async function removeEverything(opts: DaemonOpts, { yes }: { readonly yes: boolean }): Promise<void> {
  using _data = lockDataRoot(opts.dataRoot);
  using _run = lockExecRoot(opts.execRoot);
  console.log(`of the daemon with data root ${opts.dataRoot}:\n${belongings(opts).join('\n')}`);
  if (
    process.stdin.isTTY &&
    !(await confirm(`Machine ${hostname()}`, 'critical', 'This removes all of it.', { yes }))
  )
    throw new ShoalError('CANCELLED', 'nothing was removed');
  for (const each of optsOfEveryRemap(opts)) await removeContainers(each);
  for (const path of ownFiles(opts)) removeTree(path);
  for (const folder of [opts.execRoot, opts.dataRoot]) removeIfEmpty(folder);
}

/** `shoald --remove-network`. The next daemon makes all of it again. */
export async function removeNetwork(opts: DaemonOpts): Promise<void> {
  using _data = lockDataRoot(opts.dataRoot);
  using _run = lockExecRoot(opts.execRoot);
  const running = entryNames(join(opts.execRoot, 'netns')).filter((name) => /^[0-9a-f]{64}$/.test(name));
  if (running.length > 0)
    throw refused(
      `${running.length} containers still use the network: stop them first, with shoald --stop-containers`,
    );
  const modules = { clock: systemClock, log: openLog('warn') };
  await removeIngress(ingressPlace(opts.execRoot, instanceOf(opts.dataRoot)), modules);
  await endLeaseKeeper({ ...opts, instance: instanceOf(opts.dataRoot) }, modules);
  await teardownNodeNetwork({ instance: instanceOf(opts.dataRoot), execRoot: opts.execRoot }, modules);
}

function belongings(opts: DaemonOpts): string[] {
  const roots = optsOfEveryRemap(opts).map(({ dataRoot }) => dataRoot);
  const count = (folder: string): number =>
    roots.reduce((sum, root) => sum + entryNames(join(root, folder)).length, 0);
  return [
    `  ${count('containers')} containers`,
    `  ${count('volumes')} volumes with their content`,
    ...ownFiles(opts).map((path) => `  ${path}`),
  ];
}

async function removeContainers(opts: DaemonOpts): Promise<void> {
  const modules = { clock: systemClock, random: systemRandom, log: openLog('warn') };
  new Reserve(opts.dataRoot).freeDiskSpace('start');
  // Lets the engine open even a damaged database. It then stops and removes containers that the database no longer lists.
  mkdirSync(join(opts.dataRoot, 'engine'), { recursive: true, mode: 0o700 });
  writeFileSync(join(opts.dataRoot, 'engine', ACCEPT_LOSS), '');
  {
    await using machine = await openStoppedMachine(opts, modules);
    await removeIngress(machine.ingress, modules);
    await endLeaseKeeper(machine.leaseKeeper, modules);
    const { containers } = machine.engine;
    const ids = machine.engine.modules.containers.all().map(({ id }) => id);
    while (ids.length > 0) {
      const some = ids.splice(0, REMOVED_AT_ONCE);
      await Promise.all(some.map((id) => containers.remove(id, { force: true, volumes: true })));
    }
  }
  await teardownNodeNetwork({ instance: instanceOf(opts.dataRoot), execRoot: opts.execRoot }, modules);
  // Deleting the folder would also delete files behind a remaining mount.
  unmountUnder(join(opts.execRoot, 'engine'));
}
