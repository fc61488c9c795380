import { systemClock } from '#proto/base/clock.ts';
import { allPids, isAlive, processStat, signalProcess } from '../process.ts';

const POLL_MS = 10;
/** A killed process needs the processor to end, and one with a low priority has to wait for it. */
const WAIT_MS_MAX = 30_000;

/**
 * Kills the session of a launcher that has just ended, and waits for its end. restic does not wait for its ssh, which may have a
 * process group of its own, and whose connection counts against the server's limit. Never rejects.
 */
export async function killLeftovers(launcherPid: number): Promise<void> {
  try {
    const leftovers = allPids()
      .flatMap((pid) => processStat(pid) ?? [])
      .filter(({ session }) => session === launcherPid);
    for (const leftover of leftovers) signalProcess(leftover, 'SIGKILL');
    for (let waitedMs = 0; waitedMs < WAIT_MS_MAX && leftovers.some(isAlive); waitedMs += POLL_MS)
      await systemClock.sleep(POLL_MS);
  } catch {
    // Without free file descriptors, /proc cannot be read. The program's result still holds.
  }
}
