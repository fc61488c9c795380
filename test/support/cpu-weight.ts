import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';

/** Whether the cgroup of a process has less than half of the kernel's default CPU weight. */
export function hasLowCpuWeight(pid: number): boolean {
  const { version, roots, rootOf } = readCgroupLayout();
  const [root = '', line, file, usual] =
    version === 2
      ? [roots[0], /^0::(.*)$/m, 'cpu.weight', 100]
      : [rootOf.get('cpu'), /[:,]cpu(?:,[^:]*)?:(.*)$/m, 'cpu.shares', 1_024];
  const [, group = ''] = line.exec(readFileSync(`/proc/${pid}/cgroup`, 'utf8')) ?? [];
  return Number(readFileSync(join(root, group, file), 'utf8')) < usual / 2;
}
