import { readFileSync } from 'node:fs';

/** Linux counts processor time in hundredths of a second (USER_HZ). */
const MS_PER_TICK = 10;

/** Returns the processor time of these processes, with all their threads. */
export function cpuMsOf(pids: readonly number[]): number {
  const ticks = pids.flatMap((pid) => {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // utime and stime, counted from the field after the program's name (proc_pid_stat(5)).
    return stat
      .slice(stat.lastIndexOf(')') + 2)
      .split(' ')
      .slice(11, 13);
  });
  return ticks.reduce((sum, each) => sum + Number(each), 0) * MS_PER_TICK;
}

/** Returns the most resident memory that one of these processes has ever had. */
export function peakMibOf(pids: readonly number[]): number {
  const kib = pids.map((pid) => /^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
  return Math.max(...kib.map(Number)) / 1024;
}
