import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import type { Log } from '#proto/base/log.ts';

const TASKS = '/proc/self/task';
/** Nice value of this session. The kernel divides processor time between sessions first (sched(7)). */
const SESSION = '/proc/self/autogroup';
/** Node's name for V8's threads that collect garbage and compile. */
const HELPER = 'node-V8Worker';
/** Nice value of the session; the Raft thread has the same. */
const PRIORITY = -10;

/**
 * Gives the manager priority over containers, so that busy containers cannot delay heartbeats. The nice value of
 * the Raft thread alone is not enough: the kernel may apply it only within the session, and the Raft thread waits for
 * garbage collection threads. Containers have sessions of their own. Without the permission, the manager runs at
 * normal priority.
 */
export function raiseManagerPriority(log: Log): void {
  try {
    if (existsSync(SESSION)) writeFileSync(SESSION, String(PRIORITY));
    for (const thread of helperThreads()) setPriority(thread, PRIORITY);
  } catch (error) {
    log.debug('cannot raise the priority of this manager', { err: error });
  }
}

/** Returns the ids of the threads that collect garbage. */
function helperThreads(): readonly number[] {
  return readdirSync(TASKS)
    .filter((thread) => readFileSync(`${TASKS}/${thread}/comm`, 'utf8').trim() === HELPER)
    .map(Number);
}
