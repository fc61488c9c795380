import type { Member, Membership } from '../consensus.ts';
import { Listeners } from './listeners.ts';
import type { RaftConnection } from './raft-connection.ts';

/** Asks the Raft thread to change the group, and remembers whether this manager was removed from it. */
export class MembershipClient implements Membership {
  readonly #connection: Pick<RaftConnection, 'post' | 'ask'>;
  readonly #removedListeners = new Listeners<void>();
  #isRemoved = false;

  constructor(connection: Pick<RaftConnection, 'post' | 'ask'>) {
    this.#connection = connection;
  }

  addMember(member: Omit<Member, 'learner' | 'raftId'>): Promise<Member> {
    return this.#connection.ask({ ask: 'add-member', member });
  }

  async removeMember(raftId: number): Promise<void> {
    await this.#connection.ask({ ask: 'remove-member', raftId });
  }

  async transferLeadership(): Promise<void> {
    await this.#connection.ask({ ask: 'transfer-leadership' });
  }

  setLeaderGrace(graceMs: number, heartbeatMs = 0): void {
    this.#connection.post({ kind: 'leader-grace', graceMs, heartbeatMs });
  }

  isRemoved(): boolean {
    return this.#isRemoved;
  }

  onRemoved(removed: () => void): () => void {
    return this.#removedListeners.add(removed);
  }

  setRemoved(): void {
    this.#isRemoved = true;
    this.#removedListeners.notify();
  }
}
