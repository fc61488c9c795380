import type { NodeId } from '#proto/types/ids.ts';
import type { MemberStatus } from '../consensus/consensus.ts';

/** Records since when each other manager has been unreachable, as seen by this leader. */
export class UnreachableManagers {
  #sinceMs: ReadonlyMap<NodeId, number> = new Map();

  /** Records the reachability of all members, and forgets managers that are no longer members. */
  saw(members: readonly MemberStatus[], nowMs: number): void {
    const absent = members.filter(({ reachable }) => !reachable).map(({ member }) => member.nodeId);
    this.#sinceMs = new Map(absent.map((nodeId) => [nodeId, this.#sinceMs.get(nodeId) ?? nowMs]));
  }

  /** Returns how long a manager has been unreachable; 0 if it is reachable or unknown. */
  forMs(nodeId: NodeId, nowMs: number): number {
    return nowMs - (this.#sinceMs.get(nodeId) ?? nowMs);
  }
}
