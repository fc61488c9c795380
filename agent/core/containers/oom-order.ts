/*
 * The order in which the kernel kills processes when memory runs out. It adds oom_score_adj to a process's share of the memory in
 * thousandths, and kills the highest sum (proc(5)). So a distance of 500 holds until a process uses half of the memory more than
 * the other. No score is negative: that needs CAP_SYS_RESOURCE, and the daemon with its -500 must outlast all of them.
 */

const SCORES = { build: 1_000, backup: 1_000, 'stateless task': 500, 'task with data': 0 } as const;

/** Returns the oom_score_adj of a kind of work. */
export function oomScoreAdjOf(work: keyof typeof SCORES): number {
  return SCORES[work];
}
