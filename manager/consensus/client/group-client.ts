import type { Consensus, ConsensusStatus, Leadership, Member } from '../consensus.ts';
import { Listeners } from './listeners.ts';
import type { RaftConnection } from './raft-connection.ts';

export interface GroupClientModules {
  readonly connection: Pick<RaftConnection, 'ask'>;
  readonly appliedIndex: () => number;
}

/** Leader, members and progress of the Raft group, as last reported by the Raft thread. */
export class GroupClient implements Consensus {
  readonly #modules: GroupClientModules;
  readonly #leadershipListeners = new Listeners<Leadership>();
  readonly #memberListeners = new Listeners<readonly Member[]>();
  #leadership: Leadership = { term: 0, leading: false };
  #members: readonly Member[] = [];

  constructor(modules: GroupClientModules) {
    this.#modules = modules;
  }

  leadership(): Leadership {
    return this.#leadership;
  }

  onLeadership(changed: (leadership: Leadership) => void): () => void {
    return this.#leadershipListeners.add(changed);
  }

  members(): readonly Member[] {
    return this.#members;
  }

  onMembers(changed: (members: readonly Member[]) => void): () => void {
    return this.#memberListeners.add(changed);
  }

  async status(): Promise<ConsensusStatus> {
    const { connection, appliedIndex } = this.#modules;
    return { ...(await connection.ask({ ask: 'status' })), appliedIndex: appliedIndex() };
  }

  setLeadership(leadership: Leadership): void {
    this.#leadership = leadership;
    this.#leadershipListeners.notify(leadership);
  }

  setOutOfContact(isOutOfContact: boolean): void {
    const { isOutOfContact: _before, ...leadership } = this.#leadership;
    this.#leadership = isOutOfContact ? { ...leadership, isOutOfContact } : leadership;
  }

  setMembers(members: readonly Member[]): void {
    this.#members = members;
    this.#memberListeners.notify(members);
  }

  /** Called when the Raft thread has stopped: reports that this manager does not lead and knows no leader. */
  end(): void {
    this.setLeadership({ term: this.#leadership.term, leading: false });
  }
}
