import { freemem, totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import { maybeReadText } from '../files/maybe-read.ts';
import type { CgroupLayout } from './cgroup-layout.ts';
import { keyed, limited } from './cgroup-stats.ts';

interface MemoryUse {
  readonly totalBytes: number;
  /** Without the page cache that the kernel can reclaim. */
  readonly usedBytes: number;
}

/** The memory of the machine, or of the cgroup with the smallest limit. */
export interface NodeMemory extends MemoryUse {
  /** The least that is left on the machine or below any of the limits. */
  readonly availableBytes: number;
}

/** Files in tmpfs count as cache, but cannot be reclaimed. They are on neither of the two lists of file pages. */
const FILES = {
  1: {
    limit: 'memory.limit_in_bytes',
    usage: 'memory.usage_in_bytes',
    reclaimable: ['total_active_file', 'total_inactive_file'],
  },
  2: {
    limit: 'memory.max',
    usage: 'memory.current',
    reclaimable: ['active_file', 'inactive_file', 'slab_reclaimable'],
  },
} as const;

/**
 * Returns the memory for the containers below the cgroup `path`, which need not exist. If that group or an ancestor has a limit
 * below the machine's memory, the size and use are those of the group with the smallest limit.
 */
export function readNodeMemory(layout: CgroupLayout, path: string, machine = machineMemory()): NodeMemory {
  const groups = foldersUpFrom(layout, path).flatMap((folder) => {
    const totalBytes = limited(maybeReadText(join(folder, FILES[layout.version].limit)));
    if (totalBytes === 0 || totalBytes >= machine.totalBytes) return [];
    return { totalBytes, usedBytes: Math.min(totalBytes, usedBytesIn(layout, folder)) };
  });
  const all = [machine, ...groups];
  return {
    ...all.reduce((smallest, each) => (each.totalBytes <= smallest.totalBytes ? each : smallest)),
    availableBytes: Math.min(...all.map(({ totalBytes, usedBytes }) => totalBytes - usedBytes)),
  };
}

/** Returns the memory that a cgroup uses without reclaimable page cache; 0 if the group does not exist. */
export function readUsedMemory(layout: CgroupLayout, path: string): number {
  const [folder] = foldersUpFrom(layout, path);
  return folder === undefined ? 0 : usedBytesIn(layout, folder);
}

function machineMemory(): MemoryUse {
  // `freemem` is MemAvailable, which includes the caches that the kernel can drop.
  return { totalBytes: totalmem(), usedBytes: Math.max(0, totalmem() - freemem()) };
}

/** Includes the root of the hierarchy, which can have a limit if the daemon itself runs in a container. */
function foldersUpFrom({ version, roots, rootOf }: CgroupLayout, path: string): string[] {
  const root = version === 2 ? roots[0] : rootOf.get('memory');
  if (root === undefined) return [];
  const folders = [root];
  for (let group = join('/', path); group !== '/'; group = dirname(group))
    folders.splice(-1, 0, join(root, group));
  return folders;
}

function usedBytesIn({ version }: CgroupLayout, folder: string): number {
  const { usage, reclaimable } = FILES[version];
  const stats = keyed(maybeReadText(join(folder, 'memory.stat')));
  const cacheBytes = reclaimable.map((key) => stats[key] ?? 0).reduce((sum, bytes) => sum + bytes);
  return Math.max(0, Number(maybeReadText(join(folder, usage)) ?? 0) - cacheBytes);
}
