import { writeFileSync } from 'node:fs';
import { entryNames, maybeReadText } from '../files/maybe-read.ts';

/** Identifies a process by pid and start time (clock ticks since boot), because the kernel reuses pids. */
export interface ProcessRef {
  readonly pid: number;
  readonly startTime: number;
}

export function allPids(): number[] {
  return entryNames('/proc').map(Number).filter(Number.isInteger);
}

/** Returns the process with this pid; undefined if there is none or it is a zombie. */
export function processRef(pid: number): ProcessRef | undefined {
  const fields = statFields(pid);
  if (fields === undefined || fields[0] === 'Z' || fields[0] === 'X') return undefined;
  return { pid, startTime: Number(fields[19]) };
}

/** A process with the pid of its parent and the id of its session. */
export interface ProcessStat extends ProcessRef {
  readonly parent: number;
  readonly session: number;
}

/** Returns undefined if there is no process with this pid. */
export function processStat(pid: number): ProcessStat | undefined {
  const fields = statFields(pid);
  return (
    fields && { pid, startTime: Number(fields[19]), parent: Number(fields[1]), session: Number(fields[3]) }
  );
}

export function isAlive(process: ProcessRef): boolean {
  return processRef(process.pid)?.startTime === process.startTime;
}

/** Sends a signal to this process. Returns false if it has ended. */
export function signalProcess(target: ProcessRef, signal: number | NodeJS.Signals): boolean {
  if (!isAlive(target)) return false;
  return signalPid(target.pid, signal);
}

/**
 * Sends a signal to the process group of this process, as a terminal does. If its parent is in that group too, only the process
 * gets the signal. Returns false if it has ended.
 */
export function signalGroupOf(target: ProcessRef, signal: number | NodeJS.Signals): boolean {
  const [, parent, group] = statFields(target.pid) ?? [];
  if (!isAlive(target)) return false;
  const isOwn = Number(group) > 1 && group !== statFields(Number(parent))?.[2];
  return signalPid(isOwn ? -Number(group) : target.pid, signal);
}

/** Sends a signal to the process that currently has this pid. Returns false if there is none. */
export function signalPid(pid: number, signal: number | NodeJS.Signals): boolean {
  try {
    process.kill(pid, signal);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
    throw error;
  }
}

/**
 * Sets how likely the kernel kills a process when memory runs out: -1000 never, 1000 first. Lowering the value
 * needs CAP_SYS_RESOURCE.
 */
export function setOomScore(pid: number, score: number): void {
  writeFileSync(`/proc/${pid}/oom_score_adj`, String(score));
}

/** Returns the bytes that a process has read and written, with files and sockets; undefined if the kernel does not tell. */
export function ioBytesOf(pid: number): { readonly read: number; readonly written: number } | undefined {
  const [, read, written] = /^rchar: (\d+)\nwchar: (\d+)/.exec(maybeReadText(`/proc/${pid}/io`) ?? '') ?? [];
  return read === undefined ? undefined : { read: Number(read), written: Number(written) };
}

/** The kernel's USER_HZ is 100 on all machines that Shoal runs on. */
const TICK_MS = 10;

/** Returns the processor time that a process has used; 0 if there is no process with this pid. */
export function cpuMsOf(pid: number): number {
  const [user = 0, system = 0] = statFields(pid)?.slice(11, 13).map(Number) ?? [];
  return (user + system) * TICK_MS;
}

/** Returns the path of a process's namespace (net, pid, ipc …). */
export function namespaceFile(pid: number, kind: string): string {
  return `/proc/${pid}/ns/${kind}`;
}

/** Returns the path of a process's root folder. */
export function rootOf(pid: number): string {
  return `/proc/${pid}/root`;
}

/**
 * Returns the fields of /proc/PID/stat from the third one (state) on. The second one, the program name, may contain
 * spaces.
 */
function statFields(pid: number): string[] | undefined {
  const stat = maybeReadText(`/proc/${pid}/stat`, 'latin1');
  return stat?.slice(stat.lastIndexOf(')') + 2).split(' ');
}
