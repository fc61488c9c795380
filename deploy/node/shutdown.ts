import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { entryNames, maybeReadText } from '#agent/core/linux/files/maybe-read.ts';
import type { IngressPlace } from '#agent/ingress/remove.ts';
import { type Clock, systemClock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { systemRandom } from '#proto/base/random.ts';
import { ANNOUNCEMENTS, ConditionKind } from '#proto/types/conditions.ts';
import type { DaemonOpts } from './config/flags.ts';
import { withRemappedRoots } from './config/userns-remap.ts';
import { isInUse, lockDataRoot, lockExecRoot } from './data-root-lock.ts';
import { openLog } from './log.ts';
import { type Machine, openStoppedMachine } from './machine.ts';
import type { SwarmNode } from './swarm/swarm-node.ts';

/** Makes the daemon stop all containers and then end. */
export const STOP_CONTAINERS_SIGNAL = 'SIGUSR2';
/** Time for the last task statuses to reach a manager, so that replacement tasks start before the node is marked down. */
const REPORT_MS = 500;
const POLL_MS = 50;

/** The modules of routes are loaded only on a node that has some. */
async function leaveLoadBalancers(place: IngressPlace, clock: Clock): Promise<void> {
  if (existsSync(place.folder))
    await (await import('#agent/ingress/shutdown.ts')).leaveLoadBalancers(place, clock);
}

/** Stops all containers with their signals and grace periods. Restart policies apply when the next daemon starts. */
export async function stopForShutdown(
  { engine, conditions, ingress }: Machine,
  node: Pick<SwarmNode, 'leaveBalancing' | 'announceAbsence'> | undefined,
): Promise<void> {
  await leaveLoadBalancers(ingress, engine.modules.clock);
  conditions.set(ConditionKind.ShuttingDown, ANNOUNCEMENTS.ShuttingDown);
  await node?.leaveBalancing();
  await engine.containers.stopAll();
  await Promise.all([
    node?.announceAbsence(ConditionKind.ShuttingDown),
    engine.modules.clock.sleep(REPORT_MS),
  ]);
}

/**
 * `shoald --stop-containers`. If a daemon runs, it stops the containers, because they need its DNS resolver until they have
 * ended. Containers that have outlived a stopped or crashed daemon are stopped by this process.
 */
export async function stopContainers(given: DaemonOpts): Promise<void> {
  const pid = isInUse(given.dataRoot) ? runningDaemonPid(given.pidFile) : undefined;
  if (pid !== undefined) {
    process.kill(pid, STOP_CONTAINERS_SIGNAL);
    while (isInUse(given.dataRoot) && runningDaemonPid(given.pidFile) === pid)
      await systemClock.sleep(POLL_MS);
  }
  const log = openLog(given.logLevel);
  const opts = withRemappedRoots(given, log);
  if (entryNames(join(opts.execRoot, 'engine', 'c')).length === 0) return;
  using _data = lockDataRoot(given.dataRoot);
  using _run = lockExecRoot(given.execRoot);
  await using machine = await openStoppedMachine(opts, { clock: systemClock, random: systemRandom, log });
  await leaveLoadBalancers(machine.ingress, systemClock);
  await machine.engine.containers.stopAll();
}

/** Writes the pid file. Throws CONFLICT if the file names another daemon that still runs. */
export function writePidFile(path: string): Disposable {
  const other = runningDaemonPid(path);
  if (other !== undefined) {
    throw new ShoalError(
      'CONFLICT',
      `pid file found, ensure shoald is not running or delete ${path}: process ${other} is a shoald. A second daemon needs a --pidfile of its own`,
    );
  }
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, String(process.pid));
  return { [Symbol.dispose]: () => rmSync(path, { force: true }) };
}

/** Returns the process id of the daemon that wrote this file; undefined if it has ended. */
function runningDaemonPid(path: string): number | undefined {
  const pid = pidIn(path);
  return pid !== undefined && isDaemon(pid) ? pid : undefined;
}

function pidIn(path: string): number | undefined {
  const text = maybeReadText(path);
  return text === undefined ? undefined : Number.parseInt(text, 10);
}

/** Whether the process is another shoald. The id in a pid file may have been reused by another program. */
function isDaemon(pid: number): boolean {
  if (pid === process.pid) return false;
  return maybeReadText(`/proc/${pid}/cmdline`)?.includes('shoald') ?? false;
}
