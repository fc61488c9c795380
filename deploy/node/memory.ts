import { flushCompileCache } from 'node:module';
import { maybeReadText } from '#agent/core/linux/files/maybe-read.ts';
import { giveBackMemory } from '#agent/core/linux/memory.ts';
import { trimAllocatorAsync } from '#agent/core/linux/sys.ts';
import type { Clock } from '#proto/base/clock.ts';
import { systemClock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';

/** Keeps this process's memory small until disposed of. */
export function keepMemorySmall(log: Log): Disposable {
  return returnMemoryWhenIdle({
    clock: systemClock,
    cpuMs: cpuMsOfProcess,
    heldBytes: anonymousBytesOfProcess,
    scheduling: schedulingOfThread,
    giveBack: () => giveBack(log),
    trim: trimAllocatorAsync,
  });
}

function giveBack(log: Log): void {
  try {
    // Node holds the compiled code of all modules until it has written it.
    flushCompileCache();
    collectGarbage();
    giveBackMemory();
  } catch (error) {
    log.warn('cannot return free memory to the system', { err: error });
  }
}

/** How long the main thread has run so far, and how long it has waited for a CPU. */
interface Scheduling {
  readonly ranNs: number;
  readonly waitedNs: number;
}

export interface IdleMemoryModules {
  readonly clock: Pick<Clock, 'timer'>;
  /** Processor time of this process so far. */
  readonly cpuMs: () => number;
  /** Resident memory of this process, without the pages of files. */
  readonly heldBytes: () => number;
  readonly scheduling: () => Scheduling;
  /** Called when the process is idle: returns memory to the system. */
  readonly giveBack: () => void;
  /** Called from time to time while the process works: returns free pages of the allocator. */
  readonly trim: () => void;
}

const LOOK_MS = 4_000;
/** An interval with less processor time than this counts as idle. A manager of an idle cluster uses about half as much. */
const IDLE_CPU_MS_MAX = 200;
/**
 * Another collection is worthwhile after so much processor time and growth. Time alone says little, because the daemon's own
 * checks take much of it on a slow machine, and leave hardly any garbage.
 */
const WORK_CPU_MS_MIN = 1_000;
const GROWN_BYTES_MIN = 8 * 1024 * 1024;
/** Processor time after which the allocator's free pages are returned even without an idle interval. */
const TRIM_CPU_MS_MIN = 5_000;
/**
 * Returning memory blocks the main thread for up to half a second of CPU time. If the thread waits for a CPU more than so many
 * times as long as it runs, that can exceed the 2 seconds in which other nodes expect a response.
 */
const WAIT_RATIO_MAX = 3;

/**
 * Returns memory when the daemon is idle after its start, and again when it is idle after work. A daemon that is
 * never idle returns the allocator's free pages from time to time. A daemon that gets too little CPU time is not idle.
 */
export function returnMemoryWhenIdle({
  clock,
  cpuMs,
  heldBytes,
  scheduling,
  giveBack,
  trim,
}: IdleMemoryModules): Disposable {
  let givenBackMs = Number.NEGATIVE_INFINITY;
  // The least since then, because V8 returns some pages later, and those of the Raft thread by itself.
  let leastBytes = Number.NEGATIVE_INFINITY;
  let lastMs = cpuMs();
  let trimmedMs = lastMs;
  let scheduled = scheduling();
  const look = (): void => {
    const [nowMs, nowBytes] = [cpuMs(), heldBytes()];
    const isIdle = nowMs - lastMs < IDLE_CPU_MS_MAX && !isStarved(scheduled, scheduling());
    leastBytes = Math.min(leastBytes, nowBytes);
    if (isIdle && nowMs - givenBackMs >= WORK_CPU_MS_MIN && nowBytes - leastBytes >= GROWN_BYTES_MIN) {
      giveBack();
      givenBackMs = cpuMs();
      trimmedMs = givenBackMs;
      leastBytes = heldBytes();
    } else if (!isIdle && nowMs - trimmedMs >= TRIM_CPU_MS_MIN) {
      trim();
      trimmedMs = nowMs;
    }
    lastMs = cpuMs();
    scheduled = scheduling();
    cancel = clock.timer(LOOK_MS, look);
  };
  let cancel = clock.timer(LOOK_MS, look);
  return { [Symbol.dispose]: () => cancel() };
}

function isStarved(before: Scheduling, now: Scheduling): boolean {
  return now.waitedNs - before.waitedNs > WAIT_RATIO_MAX * (now.ranNs - before.ranNs);
}

/** A kernel without CONFIG_SCHED_INFO lacks the file (Documentation/scheduler/sched-stats.rst). */
function schedulingOfThread(): Scheduling {
  const [ranNs = 0, waitedNs = 0] =
    maybeReadText('/proc/thread-self/schedstat')?.split(' ').map(Number) ?? [];
  return { ranNs, waitedNs };
}

/** Larger heaps are left to V8: a forced full collection of a large cluster's heap would block the daemon for too long. */
const COLLECTED_BYTES_MAX = 96 * 1024 * 1024;

/** Collects all garbage now, if Node was started with --expose-gc. */
function collectGarbage(): void {
  const collect = (globalThis as { gc?: (opts: object) => void }).gc;
  if (process.memoryUsage().heapUsed > COLLECTED_BYTES_MAX) return;
  collect?.({ type: 'major', execution: 'sync', flavor: 'last-resort' });
}

function anonymousBytesOfProcess(): number {
  return 1024 * Number(/^RssAnon:\s+(\d+)/m.exec(maybeReadText('/proc/self/status') ?? '')?.[1] ?? 0);
}

/** Returns the processor time of this process so far. */
function cpuMsOfProcess(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}
