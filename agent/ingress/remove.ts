import { existsSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { isReachableByAll } from '../core/linux/files/reachable.ts';
import { removeDetachedGroup } from '../core/linux/processes/detached.ts';
import { haproxyProcesses } from '../core/linux/processes/haproxy.ts';
import { isAlive, signalProcess } from '../core/linux/processes/process.ts';

/** Where the HAProxy of one daemon lives. */
export interface IngressPlace {
  /** In memory, because it contains keys. */
  readonly folder: string;
  /** Control group, below the root of each hierarchy. */
  readonly group: string;
}

const POLL_MS = 20;
const KILL_MS_MAX = 5_000;

/**
 * `instance` distinguishes several daemons on one machine, and is empty for a single one. HAProxy enters its working
 * directory by the absolute path, so if only root can reach the exec root, the folder is in /run.
 */
export function ingressPlace(execRoot: string, instance: string): IngressPlace {
  const name = instance || 'default';
  const [inside, outside] = [resolve(execRoot, 'ingress'), `/run/shoal-ingress-${name}`];
  const isInside = existsSync(inside) || (!existsSync(outside) && isReachableByAll(execRoot));
  return { folder: isInside ? inside : outside, group: `/shoal/${name}.ingress` };
}

/** Ends HAProxy at once, and removes its files and control group. */
export async function removeIngress(place: IngressPlace, modules: { readonly clock: Clock }): Promise<void> {
  if (!existsSync(place.folder)) return;
  await killHaproxy(place, modules.clock);
  await removeDetachedGroup(place.group, modules);
  rmSync(place.folder, { recursive: true, force: true });
}

/** Closes HAProxy's ports at once. Resolves when its requests have ended, or the signal aborts. */
export async function drainHaproxy(
  { folder }: IngressPlace,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const processes = haproxyProcesses(folder);
  // This signal is HAProxy's soft stop, and it ends the restart loop.
  for (const each of processes) signalProcess(each, 'SIGUSR1');
  while (processes.some(isAlive) && !signal.aborted) await clock.sleep(POLL_MS);
}

export async function killHaproxy({ folder }: IngressPlace, clock: Clock): Promise<void> {
  const untilMs = clock.monotonicMs() + KILL_MS_MAX;
  for (let left = haproxyProcesses(folder); left.length > 0; left = haproxyProcesses(folder)) {
    if (clock.monotonicMs() > untilMs)
      throw new ShoalError('UNAVAILABLE', `haproxy (pid ${left[0]?.pid}) does not end after SIGKILL`);
    for (const each of left) signalProcess(each, 'SIGKILL');
    await clock.sleep(POLL_MS);
  }
}
