import type { QosClass } from '#proto/types/assignments.ts';
import { LOW_CPU_SHARES } from '../linux/cgroups/low-weights.ts';
import type { HostConfig } from './container-types.ts';

/*
 * The order in which the kernel kills processes when memory runs out. It adds oom_score_adj to a process's share of the memory in
 * thousandths, and kills the highest sum (proc(5)). So a distance of 500 holds until a process uses half of the memory more than
 * the other. Tasks with data have Docker's 0. No score is negative: that needs CAP_SYS_RESOURCE, and the daemon with its -500 must
 * outlast all of them.
 */

type Priority = Pick<HostConfig, 'OomScoreAdj' | 'CpuShares'>;

export const PRIORITIES = {
  build: { OomScoreAdj: 1_000, CpuShares: LOW_CPU_SHARES },
  backup: { OomScoreAdj: 1_000 },
  expiring: { OomScoreAdj: 900, CpuShares: LOW_CPU_SHARES },
  stateless: { OomScoreAdj: 500 },
} as const satisfies Record<QosClass | 'build' | 'backup', Priority>;
