import { ShoalError } from '#proto/base/errors.ts';
import type {
  Consensus,
  ConsensusStatus,
  Leadership,
  Member,
  Membership,
  RaftModules,
  SnapshotPolicy,
  StateMachine,
  StorageControl,
} from '../consensus.ts';
import type { DataKey } from '../log/keys.ts';
import { type ClientPort, fromPostedError, type OrderedToClient, type ToClient } from '../protocol.ts';
import { Listeners } from './listeners.ts';
import { RaftConnection } from './raft-connection.ts';
import { RaftLogClient } from './raft-log-client.ts';
import { StateMachineClient } from './state-machine-client.ts';

export interface ConsensusClientModules {
  readonly port: ClientPort;
  readonly stateMachine: StateMachine;
  /** Called once if consensus stops after an unrecoverable error. */
  readonly onFailure: (error: Error) => void;
  /** Closes the other end of the port after consensus has stopped. */
  readonly close: () => Promise<void>;
}

/**
 * The main thread's access to the Raft thread, split into one module for each kind of caller. Routes each incoming message
 * to the module that handles it, and shuts all modules down together.
 */
export class ConsensusClient implements RaftModules {
  readonly consensus: GroupClient;
  readonly raftLog: RaftLogClient;
  readonly membership: MembershipClient;
  readonly storage: StorageSettingsClient;
  readonly #modules: Pick<ConsensusClientModules, 'onFailure' | 'close'>;
  readonly #connection: RaftConnection;
  readonly #state: StateMachineClient;
  readonly #started = Promise.withResolvers<void>();
  /** Messages that are held back until the running snapshot restore has finished; undefined if no restore runs. */
  #delayed: OrderedToClient[] | undefined;
  #isStarted = false;
  #stopped: Promise<void> | undefined;

  constructor(proposalsWaitingMax: number, modules: ConsensusClientModules) {
    const connection = new RaftConnection(modules.port);
    const state = new StateMachineClient(connection, modules.stateMachine);
    this.#modules = modules;
    this.#connection = connection;
    this.#state = state;
    this.consensus = new GroupClient({ connection, appliedIndex: () => state.appliedIndex });
    this.raftLog = new RaftLogClient(proposalsWaitingMax, connection);
    this.membership = new MembershipClient(connection);
    this.storage = new StorageSettingsClient(connection);
    modules.port.onMessage((message) => this.#receive(message));
  }

  /** Resolves once the state on disk is restored. Rejects if consensus can't start. */
  get started(): Promise<void> {
    return this.#started.promise;
  }

  /** Ends the client after the Raft thread failed or exited. */
  fail(error: Error): void {
    if (this.#connection.ended !== undefined) return;
    this.#end(error);
    if (this.#isStarted) this.#modules.onFailure(error);
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    await this.#connection.ask({ ask: 'stop' }).catch(() => undefined);
    this.#end(
      new ShoalError(
        'CANCELLED',
        'this manager is stopping, and the outcome of the change is unknown: check it before you repeat the change',
      ),
    );
    await this.#modules.close();
  }

  /** Rejects all pending requests, proposals, reads and snapshot transfers. */
  #end(error: Error): void {
    if (this.#connection.ended !== undefined) return;
    this.#connection.end(error);
    this.#started.promise.catch(() => undefined);
    this.#started.reject(error);
    this.raftLog.end(error);
    this.#state.end(error);
    this.consensus.end();
  }

  #receive(message: ToClient): void {
    if (this.#connection.ended !== undefined) return;
    try {
      switch (message.kind) {
        case 'restore-piece':
          return this.#state.pieceReceived(message.piece);
        case 'snapshot-more':
          return this.#state.pieceRequested();
        case 'failed':
          return this.fail(fromPostedError(message.failure));
        case 'reply':
        case 'denied':
          return this.#connection.answered(message);
        default:
          if (this.#delayed === undefined) this.#receiveInOrder(message);
          else this.#delayed.push(message);
      }
    } catch (error) {
      this.fail(error as Error);
    }
  }

  #receiveInOrder(message: OrderedToClient): void {
    switch (message.kind) {
      case 'committed':
        this.#state.apply(message);
        this.raftLog.releaseReads(this.#state.appliedIndex);
        if (message.asks) this.#state.reportApplied();
        return this.raftLog.settleProposals(message.outcomes);
      case 'confirm-applied':
        return this.#state.reportApplied();
      case 'outcomes':
        return this.raftLog.settleProposals(message.outcomes);
      case 'refused':
        return this.raftLog.refused(message);
      case 'read':
        this.raftLog.readsAllowed(message);
        return this.raftLog.releaseReads(this.#state.appliedIndex);
      case 'leadership':
        return this.consensus.setLeadership(message.leadership);
      case 'contact':
        return this.consensus.setOutOfContact(message.isLost);
      case 'members':
        return this.consensus.setMembers(message.members);
      case 'removed':
        return this.membership.setRemoved();
      case 'take-snapshot':
        return void this.#state.sendState();
      case 'restore':
        return void this.#restore(message.index);
      case 'started':
        this.#isStarted = true;
        return this.#started.resolve();
    }
  }

  async #restore(index: number): Promise<void> {
    this.#delayed = [];
    try {
      await this.#state.restoreState(index);
      this.#resume();
    } catch (error) {
      this.fail(error as Error);
    }
  }

  #resume(): void {
    const held = this.#delayed ?? [];
    this.#delayed = undefined;
    this.raftLog.releaseReads(this.#state.appliedIndex);
    for (const message of held) this.#receive(message);
  }
}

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

  setReleases(releases: ReadonlyMap<string, string>): void {
    this.#connection.post({ kind: 'releases', releases });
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

/** Sends the settings of the log and the snapshots to the Raft thread. */
export class StorageSettingsClient implements StorageControl {
  readonly #connection: Pick<RaftConnection, 'post' | 'ask'>;

  constructor(connection: Pick<RaftConnection, 'post' | 'ask'>) {
    this.#connection = connection;
  }

  setSnapshotPolicy(policy: SnapshotPolicy): void {
    this.#connection.post({ kind: 'snapshot-policy', policy });
  }

  async rotateKey(key: DataKey): Promise<void> {
    await this.#connection.ask({ ask: 'rotate-key', key });
  }
}
