import { giveBackMemory } from '#agent/core/linux/memory.ts';
import { trimAllocatorAsync } from '#agent/core/linux/sys.ts';
import { systemClock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { collectGarbage, cpuMsOfProcess, returnMemoryWhenIdle } from './idle-memory.ts';

/** Keeps this process's memory small until disposed of. */
export function keepMemorySmall(log: Log): Disposable {
  return returnMemoryWhenIdle({
    clock: systemClock,
    cpuMs: cpuMsOfProcess,
    giveBack: () => giveBack(log),
    trim: trimAllocatorAsync,
  });
}

function giveBack(log: Log): void {
  try {
    collectGarbage();
    giveBackMemory();
  } catch (error) {
    log.warn('cannot return free memory to the system', { err: error });
  }
}
