import { writeFileSync } from 'node:fs';
import { getPriority, setPriority } from 'node:os';

/** `autogroup` is the nice value of the whole session, which applies in addition to that of each process. */
const SETTINGS = { oom_score_adj: '-999', autogroup: '-10' } as const;
const PRIORITY = -10;
const LOW_PRIORITY = 10;

/**
 * Makes this process, which serves many containers, the last choice of the OOM killer. Also gives it CPU priority over the
 * containers, as the kernel's own network code has.
 */
export function raiseProcessPriority(): void {
  maybeWriteSettings(SETTINGS);
  setPriority(PRIORITY);
}

/**
 * Gives this thread, which leads a session, and the programs that it starts a low CPU priority and this oom_score_adj. The
 * kernel derives the I/O priority from the nice value (ioprio_set(2)).
 */
export function lowerProcessPriority(oomScoreAdj: number): void {
  maybeWriteSettings({ oom_score_adj: String(oomScoreAdj), autogroup: String(LOW_PRIORITY) });
  setPriority(Math.max(getPriority(), LOW_PRIORITY));
}

function maybeWriteSettings(settings: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(settings)) {
    try {
      writeFileSync(`/proc/self/${name}`, value);
    } catch {
      // The kernel has no such setting, or this user may not change it.
    }
  }
}
