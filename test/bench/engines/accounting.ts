import { existsSync, readFileSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { maybeReadText } from '#agent/core/linux/files/maybe-read.ts';
import { processesInNetwork } from '#test/support/processes.ts';
import { processesNaming } from './leftovers.ts';

const CONTROL_GROUPS = '/sys/fs/cgroup';
const isUnified = existsSync(join(CONTROL_GROUPS, 'cgroup.controllers'));

function groupFolder(group: string): string {
  return isUnified ? join(CONTROL_GROUPS, group) : join(CONTROL_GROUPS, 'cpuacct', group);
}

/** Creates a control group and moves the given processes and their children into it. Returns its folder. */
export async function enterControlGroup(group: string, ...pids: number[]): Promise<string> {
  const folder = groupFolder(group);
  await mkdir(folder, { recursive: true });
  for (const pid of pids.flatMap((parent) => [parent, ...descendantsOf(parent)]))
    await writeFile(join(folder, 'cgroup.procs'), String(pid));
  return folder;
}

/** Returns the processor time of all processes that are or were in the group or below it, in milliseconds. */
export function cpuMsOf(group: string): number {
  const read = (file: string): string => readFileSync(join(groupFolder(group), file), 'utf8');
  if (!isUnified) return Number(read('cpuacct.usage')) / 1e6;
  return Number(/^usage_usec (\d+)$/m.exec(read('cpu.stat'))?.[1]) / 1000;
}

/**
 * Memory of an engine whose paths, its pid file among them, are in `folder`, without that of the containers' own processes: MiB. `pss`: a page
 * that several processes share counts once, in parts; `rss`: it counts for each.
 */
export function memoryMibOf(folder: string): { readonly pss: number; readonly rss: number } {
  const daemon = Number(readFileSync(join(folder, 'pid'), 'utf8'));
  const pids = new Set([...processesNaming(folder), ...childrenOf(daemon)]);
  const sum = (name: string): number =>
    [...pids].map((pid) => kbOf(pid, name)).reduce((total, kb) => total + kb, 0) / 1024;
  return { pss: sum('Pss'), rss: sum('Rss') };
}

function kbOf(pid: number, name: string): number {
  try {
    const text = readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8');
    return Number(new RegExp(`^${name}: +(\\d+) kB$`, 'm').exec(text)?.[1] ?? 0);
  } catch {
    return 0;
  }
}

function descendantsOf(pid: number): number[] {
  return childrenOf(pid).flatMap((child) => [child, ...descendantsOf(child)]);
}

function childrenOf(pid: number): number[] {
  try {
    const text = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8');
    return text
      .split(' ')
      .filter((word) => word.trim() !== '')
      .map(Number);
  } catch {
    return [];
  }
}

export interface Usage {
  readonly pssMib: number;
  /** Since the start of the processes, with that of their children that have ended. */
  readonly cpuMs: number;
  readonly writtenKb: number;
}

const MS_PER_TICK = 10;

/** Returns what all processes in a named network namespace use. Containers have other namespaces. */
export function usageIn(namespace: string): Usage {
  const pids = processesInNetwork(`/run/netns/${namespace}`);
  const sum = (of: (pid: number) => number): number => pids.reduce((total, pid) => total + of(pid), 0);
  const read = (pid: number, file: string): string => maybeReadText(`/proc/${pid}/${file}`) ?? '';
  // utime, stime, cutime and cstime; see proc_pid_stat(5).
  const ticksOf = (pid: number): number[] =>
    read(pid, 'stat')
      .replace(/^.*\) /s, '')
      .split(' ')
      .slice(11, 15)
      .map(Number);
  return {
    pssMib: sum((pid) => kbOf(pid, 'Pss')) / 1024,
    cpuMs: sum((pid) => ticksOf(pid).reduce((all, ticks) => all + ticks, 0)) * MS_PER_TICK,
    writtenKb: sum((pid) => Number(/^write_bytes: (\d+)/m.exec(read(pid, 'io'))?.[1] ?? 0)) / 1000,
  };
}
