import type { Clock } from '#proto/base/clock.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { NodeId } from '#proto/types/ids.ts';

const CHECK_EVERY_MS = 100;
const WAIT_MS_MAX = 5_000;

/**
 * Whether a node is part of the swarm, according to this node's assignments. A removed node is refused, although its
 * certificate is valid. A node that has just joined may connect before the assignments list it, so the check waits up to
 * WAIT_MS_MAX for an unknown node.
 */
export async function isPeer(
  nodeId: NodeId,
  assigned: () => Pick<NodeAssignments, 'peers' | 'self'> | undefined,
  clock: Pick<Clock, 'sleep'>,
): Promise<boolean> {
  for (let waitedMs = 0; ; waitedMs += CHECK_EVERY_MS) {
    const { peers, self } = assigned() ?? {};
    if (peers?.has(nodeId) || self?.nodeId === nodeId) return true;
    if (waitedMs >= WAIT_MS_MAX) return false;
    await clock.sleep(CHECK_EVERY_MS);
  }
}
