import { writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';

/** `autogroup` is the nice value of the whole session, which applies in addition to that of each process. */
const SETTINGS = { oom_score_adj: '-999', autogroup: '-10' } as const;
const PRIORITY = -10;

/**
 * Makes this process, which serves many containers, the last choice of the OOM killer. Also gives it CPU priority over the
 * containers, as the kernel's own network code has.
 */
export function raiseProcessPriority(): void {
  for (const [name, value] of Object.entries(SETTINGS)) {
    try {
      writeFileSync(`/proc/self/${name}`, value);
    } catch {
      // The kernel has no such setting, or this user may not change it.
    }
  }
  setPriority(PRIORITY);
}
