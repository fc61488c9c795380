import test from 'ava';
import { type ConfChange, ConfChangeType, EntryType, type RawNode } from 'raft-ts';
import { type MembershipHistory, NO_MEMBERSHIP, type Peer } from '#manager/consensus/log/membership.ts';
import { MembershipAdmin } from '#manager/consensus/peers/membership-admin.ts';
import { nullLog } from '#proto/base/log.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const COMMIT_MS = 1;
const APPLY_MS = 20;

function peer(raftId: number): Peer {
  return { raftId, nodeId: `n${raftId}` as NodeId, raftAddr: `m${raftId}:1`, controlAddr: `m${raftId}:2` };
}

/** Commits membership changes quickly, while the main thread applies them slowly. */
class SlowlyApplied {
  readonly clock = new VirtualClock();
  /** Each change with the number of unapplied entries when it was proposed; it takes effect only if there were none. */
  readonly proposed: [ConfChangeType | undefined, number][] = [];
  readonly admin: MembershipAdmin;
  #last = 7;
  #applied = 7;

  constructor() {
    const confState = { ...NO_MEMBERSHIP.confState, voters: [1, 2] };
    const current = { ...NO_MEMBERSHIP, peers: [peer(1), peer(2)], confState };
    const opts = { self: peer(1), requestTimeoutMs: 1_000, transferMs: () => 100 };
    this.admin = new MembershipAdmin(opts, {
      node: {
        status: () => ({ commit: this.#last, applied: this.#applied }),
        proposeConfChange: (change: ConfChange) => this.#propose(change),
      } as unknown as RawNode,
      history: { current } as unknown as MembershipHistory,
      run: (work) => work(),
      leadership: () => ({ leader: 1, leading: true }),
      isReachable: () => true,
      introduced: () => undefined,
      clock: this.clock,
      log: nullLog,
    });
  }

  #propose({ changes: [change] }: ConfChange): { index: number; term: number } {
    this.proposed.push([change?.type, this.#last - this.#applied]);
    this.#last += 1;
    const index = this.#last;
    const entry = { type: EntryType.ConfChangeV2, term: 1, index, data: new Uint8Array() };
    this.clock.timer(COMMIT_MS, () => this.admin.committed([entry]));
    this.clock.timer(APPLY_MS, () => {
      this.#applied = index;
    });
    return { index, term: 1 };
  }
}

test('members: two voters, one is removed in two changes, the second once the first is applied', async (t) => {
  const at = new SlowlyApplied();
  const removed = at.admin.remove(2);
  await at.clock.advance(10 * APPLY_MS);
  await removed;
  t.deepEqual(at.proposed, [
    [ConfChangeType.AddLearnerNode, 0],
    [ConfChangeType.RemoveNode, 0],
  ]);
});
