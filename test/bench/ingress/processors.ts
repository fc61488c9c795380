import { readFileSync } from 'node:fs';
import { runCommand } from '#deploy/local/lan.ts';
import { namesIn } from '#test/support/processes.ts';

/** Lists of processors, as taskset(1) takes them. */
export interface Processors {
  /** One processor, so that client and server are faster than any proxy also on a small machine. */
  readonly proxy: string;
  readonly others: string;
}

/** Divides the processors on which this process may run. */
export function dividedProcessors(): Processors {
  const list = /^Cpus_allowed_list:\s*(\S+)$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '';
  const [proxy, ...others] = list.split(',').flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, i) => first + i);
  });
  if (others.length === 0) throw new Error('comparing proxies needs two processors');
  return { proxy: String(proxy), others: others.join(',') };
}

/** Restricts all threads of a process, and the processes that it starts afterwards. */
export async function pin(pid: number | string, processors: string): Promise<void> {
  await runCommand(['taskset', '--all-tasks', '--cpu-list', '--pid', processors, String(pid)]);
}

/** Returns the processor time of the processes' threads so far, in microseconds. */
export function cpuUsOf(pids: readonly (number | string)[]): number {
  const files = pids.flatMap((pid) =>
    namesIn(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}/schedstat`),
  );
  return files.reduce((sum, file) => sum + Number.parseInt(readFileSync(file, 'utf8'), 10) / 1_000, 0);
}
