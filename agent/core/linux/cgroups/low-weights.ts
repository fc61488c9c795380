import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { removeGroupIfEmpty } from './cgroup.ts';
import { type CgroupLayout, readCgroupLayout } from './cgroup-layout.ts';
import { weightOf } from './cgroup-update.ts';

/** An eighth of a container's default. Work with this weight slows down beside busy tasks, but still ends. */
export const LOW_CPU_SHARES = 128;
/** Which of these exist depends on the kernel and its I/O schedulers. Their defaults are 100 or more. */
const IO_WEIGHT_FILES = { 1: ['blkio.weight', 'blkio.bfq.weight'], 2: ['io.weight', 'io.bfq.weight'] };
const LOW_IO_WEIGHT = 10;

interface Group {
  readonly layout: CgroupLayout;
  /** Below the root of each hierarchy. */
  readonly path: string;
}

/** Lets other groups go first on a busy disk, if the kernel has I/O weights. */
export function maybeLowerIoWeight(group: Group): void {
  for (const name of IO_WEIGHT_FILES[group.layout.version]) maybeWrite(group, 'blkio', name, LOW_IO_WEIGHT);
}

/**
 * Moves a process into the cgroup `path`, with low CPU and I/O weights, as far as the kernel permits. A nice value would not
 * do: it counts only among the processes of one cgroup. The disposal removes the cgroup if no process is left in it.
 */
export function joinBackgroundGroup(pid: number, path: string): Disposable {
  const group = { layout: readCgroupLayout(), path };
  for (const controller of ['cpu', 'blkio']) maybeCreate(group, controller);
  if (group.layout.version === 2) maybeWrite(group, 'cpu', 'cpu.weight', weightOf(LOW_CPU_SHARES));
  else maybeWrite(group, 'cpu', 'cpu.shares', LOW_CPU_SHARES);
  maybeLowerIoWeight(group);
  for (const controller of ['cpu', 'blkio']) maybeWrite(group, controller, 'cgroup.procs', pid);
  return { [Symbol.dispose]: () => removeGroupIfEmpty(group.layout, path) };
}

function maybeCreate(group: Group, controller: string): void {
  const folder = folderOf(group, controller);
  try {
    if (folder !== undefined) mkdirSync(folder, { recursive: true });
  } catch {
    // The hierarchy is read-only.
  }
}

function maybeWrite(group: Group, controller: string, file: string, value: number): void {
  const folder = folderOf(group, controller);
  try {
    if (folder !== undefined) writeFileSync(join(folder, file), String(value), { flag: 'r+' });
  } catch {
    // The kernel has no such weight, or the group's processes have ended.
  }
}

function folderOf({ layout, path }: Group, controller: string): string | undefined {
  const root = layout.version === 2 ? layout.roots[0] : layout.rootOf.get(controller);
  return root === undefined ? undefined : join(root, path);
}
