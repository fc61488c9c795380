import { readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';

export interface RunningProcess {
  readonly pid: string;
  /** The words of its command line with blanks between them; empty for threads of the kernel. */
  readonly command: string;
}

/** Returns all processes of this machine. */
export function runningProcesses(): RunningProcess[] {
  return allPids().map((pid) => ({ pid, command: commandOf(pid) }));
}

/**
 * Returns the processes that have a thread in the network namespace at this path. `ip netns pids` looks only at main threads,
 * and misses a daemon while its main thread works in a container's namespace.
 */
export function processesInNetwork(path: string): number[] {
  const network = `net:[${statSync(path).ino}]`;
  return allPids()
    .filter((pid) => namesIn(`/proc/${pid}/task`).some((thread) => networkOf(pid, thread) === network))
    .map(Number);
}

function allPids(): string[] {
  return namesIn('/proc').filter((name) => /^\d+$/.test(name));
}

function networkOf(pid: string, thread: string): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/task/${thread}/ns/net`);
  } catch {
    return undefined;
  }
}

function commandOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'latin1').replaceAll('\0', ' ').trim();
  } catch {
    return '';
  }
}

/** Returns the names in a folder; none if it does not exist. */
export function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}
