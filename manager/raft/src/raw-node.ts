import type { Config } from './config.ts';
import { assert, ConfigError, ProposalDroppedError, ReadDroppedError } from './errors.ts';
import { entriesBytes } from './log/entry-list.ts';
import { restoreConf } from './membership/conf-change.ts';
import { encodeConfChange } from './membership/conf-change-codec.ts';
import { applyConfChange, switchToConf } from './membership/switch-conf.ts';
import { forgetLeader, leaderGone, maybeCampaign } from './messages/election.ts';
import { takeRead } from './messages/leader-reads.ts';
import { broadcastHeartbeat, type Proposal } from './messages/replicate.ts';
import { step } from './messages/step.ts';
import { proposeAsLeader } from './messages/step-leader.ts';
import { NO_MEMBER, Raft } from './raft.ts';
import { appendResponses, applyResponse, hasReady, makeReady, type ReportedStates } from './ready.ts';
import { becomeFollower, scaleElectionTimeout } from './roles.ts';
import { type Status, statusOf } from './status.ts';
import { tick } from './tick.ts';
import {
  type ConfChange,
  type ConfState,
  EntryType,
  LOCAL_APPEND,
  LOCAL_APPLY,
  type Message,
  MessageType,
  type PeerId,
  type Ready,
} from './types.ts';

/** Position of a proposal in the log. It is committed when an entry with this index and term is committed. */
export interface Proposed {
  readonly index: number;
  readonly term: number;
}

const ANSWERS: ReadonlySet<MessageType> = new Set([
  MessageType.AppResp,
  MessageType.VoteResp,
  MessageType.HeartbeatResp,
  MessageType.PreVoteResp,
]);

const STORAGE_ANSWERS: ReadonlySet<MessageType> = new Set([
  MessageType.StorageAppendResp,
  MessageType.StorageApplyResp,
]);

/**
 * One member of a group. It performs no I/O and has no timers: the caller passes in ticks and messages and carries out
 * what ready() returns. Must not be called from its own callbacks (trace, random, storage).
 */
export class RawNode {
  readonly #raft: Raft;
  #reported: ReportedStates;
  /**
   * With synchronous writes: the messages to step once the current Ready is carried out; undefined if there is none.
   */
  #onAdvance: readonly Message[] | undefined;

  /** Throws ConfigError. Only tests pass `raft`, in order to inspect it. */
  constructor(config: Config, raft: Raft = new Raft(config)) {
    this.#raft = raft;
    switchToConf(raft, restoreConf(config.storage.initialState().confState));
    becomeFollower(raft, raft.term, NO_MEMBER);
    const { log, term } = raft;
    const { voters } = raft.tracker.conf;
    const { committed: commit, applied, last } = log;
    raft.trace?.({ kind: 'started', voters, term, commit, applied, last });
    this.#reported = { hardState: raft.hardState, softState: raft.softState };
  }

  /** Advances the clock by one tick; Config lists what is measured in ticks. */
  tick(): void {
    tick(this.#raft);
  }

  /**
   * Sets a grace period that is added to the election timeout while a leader is known: followers campaign and vote that much
   * later, and a leader waits that much longer for its quorum. Members need not agree on the value. Throws ConfigError.
   */
  setGraceTicks(ticks: number): void {
    if (!Number.isSafeInteger(ticks) || ticks < 0)
      throw new ConfigError(`graceTicks is ${ticks}: it must be a whole number from 0`);
    this.#raft.graceTicks = ticks;
  }

  /**
   * Replaces electionTicks and heartbeatTicks, also for the running timers. Neither may be less than its value in Config,
   * because leases are computed from Config. Members need not agree on the values. Throws ConfigError.
   */
  setTimerTicks(timeouts: Pick<Config, 'electionTicks' | 'heartbeatTicks'>): void {
    const raft = this.#raft;
    for (const name of ['electionTicks', 'heartbeatTicks'] as const) {
      const [ticks, least] = [timeouts[name], raft.settings[name]];
      if (!Number.isSafeInteger(ticks) || ticks < least)
        throw new ConfigError(`${name} is ${ticks}: it must be a whole number from ${least}`);
    }
    raft.electionTicks = timeouts.electionTicks;
    raft.heartbeatTicks = timeouts.heartbeatTicks;
    scaleElectionTimeout(raft);
  }

  /** Campaigns now, as after an election timeout. */
  campaign(): void {
    maybeCampaign(this.#raft, this.#raft.settings.preVote ? 'pre' : 'real');
  }

  /**
   * Handles a message from a peer or an answer from storage. The caller has verified `from`. Returns false if a
   * proposal in the message was dropped; its sender is not informed.
   */
  step(message: Message): boolean {
    const { type, from } = message;
    const isLocal = from === LOCAL_APPEND || from === LOCAL_APPLY;
    if (isLocal !== STORAGE_ANSWERS.has(type)) {
      this.#raft.trace?.({ kind: 'message-unexpected', type, from });
      return true;
    }
    if (ANSWERS.has(type) && this.#raft.tracker.get(from) === undefined) {
      this.#raft.trace?.({ kind: 'message-from-stranger', type, from });
      return true;
    }
    return step(this.#raft, message);
  }

  /**
   * Proposes an entry with this data. Returns its position in the log, or undefined if it was forwarded to the leader;
   * it may be lost in both cases. Throws ProposalDroppedError.
   */
  propose(data: Uint8Array): Proposed | undefined {
    return this.#propose([{ type: EntryType.Normal, data }]);
  }

  /** Proposes several consecutive entries. Returns the position of the last one. */
  proposeAll(datas: readonly Uint8Array[]): Proposed | undefined {
    return this.#propose(datas.map((data) => ({ type: EntryType.Normal, data })));
  }

  /**
   * Proposes a membership change. If the leader can't accept it now, it appends an empty entry instead. Once an entry
   * with the change is committed, every member calls applyConfChange. Throws ProposalDroppedError.
   */
  proposeConfChange(change: ConfChange): Proposed | undefined {
    return this.#propose([{ type: EntryType.ConfChangeV2, data: encodeConfChange(change) }]);
  }

  #propose(proposals: readonly Proposal[]): Proposed | undefined {
    const raft = this.#raft;
    if (raft.role === 'leader') {
      if (!proposeAsLeader(raft, proposals)) throw new ProposalDroppedError();
      return { index: raft.log.lastIndex, term: raft.term };
    }
    const entries = proposals.map(({ type, data }) => ({ type, term: 0, index: 0, data }));
    const message = { type: MessageType.Prop, to: raft.id, from: raft.id, term: 0, entries };
    if (!step(raft, message)) throw new ProposalDroppedError();
    return undefined;
  }

  /**
   * Applies a committed membership change. Must be called for each of them, in order, before later entries are reported
   * as applied. Throws ConfChangeError, on every member alike, if the current configuration does not allow the change.
   */
  applyConfChange(change: ConfChange): ConfState {
    return applyConfChange(this.#raft, change);
  }

  /**
   * Requests the index up to which entries must be applied for a linearizable read. The answer is a ReadState with this
   * context. No answer comes if leadership changes or a message is lost. Throws ReadDroppedError.
   */
  readIndex(context: Uint8Array): void {
    const raft = this.#raft;
    if (raft.role === 'leader') {
      if (!takeRead(raft, { from: raft.id, context })) throw new ReadDroppedError();
      return;
    }
    if (raft.leader === NO_MEMBER) {
      raft.trace?.({ kind: 'read-dropped', why: 'no-leader', from: raft.id });
      throw new ReadDroppedError();
    }
    raft.send({ type: MessageType.ReadIndex, to: raft.leader, from: raft.id, term: 0, context });
  }

  /** Asks the leader to transfer leadership to this voter. Naming the leader itself cancels a running transfer. */
  transferLeader(to: PeerId): void {
    const { id, term } = this.#raft;
    step(this.#raft, { type: MessageType.TransferLeader, to: id, from: id, term, vote: to });
  }

  /**
   * Makes a follower forget its leader until the leader's next message, so that it may vote for other members. Has no effect
   * with lease reads, because the lease relies on followers not voting before their election timeout.
   */
  forgetLeader(): void {
    forgetLeader(this.#raft);
  }

  /**
   * Reports that the connection to `leader` closed. If that was this follower's leader, the follower campaigns at once,
   * always with a pre-vote, so that nothing changes while other members hear from the leader. The caller should wait a few
   * random ticks first, so that not all followers campaign together. Has no effect with lease reads, see forgetLeader.
   */
  leaderGone(leader: PeerId = this.#raft.leader): void {
    leaderGone(this.#raft, leader);
  }

  /** Reports that a message to this peer was probably lost. The leader then probes the peer before it sends more entries. */
  reportUnreachable(id: PeerId): void {
    const progress = this.#leadersProgress(id);
    if (progress === undefined) return;
    if (progress.state === 'replicate') progress.becomeProbe();
    this.#raft.trace?.({ kind: 'peer-unreachable', progress: progress.status() });
  }

  /**
   * Reports whether the snapshot for this peer arrived. Must be called once for every Snap message that ready()
   * returns: until then, or until the peer answers, nothing else is sent to it.
   */
  reportSnapshot(id: PeerId, ok: boolean): void {
    const progress = this.#leadersProgress(id);
    if (progress?.state !== 'snapshot') return;
    // After a failure, probing resumes at the peer's match index instead of after the snapshot.
    if (!ok) progress.pendingSnapshot = 0;
    progress.becomeProbe();
    this.#raft.trace?.({ kind: 'snapshot-reported', ok, progress: progress.status() });
    // Pause appends until the peer's AppResp arrives or, after a failure, until it answers the next heartbeat.
    progress.appendsPaused = true;
  }

  #leadersProgress(id: PeerId) {
    return this.#raft.role === 'leader' ? this.#raft.tracker.get(id) : undefined;
  }

  hasReady(): boolean {
    return hasReady(this.#raft, this.#reported);
  }

  /**
   * Returns the work to do, see Ready. With synchronous writes it must be carried out and advance() called before the
   * next call.
   */
  ready(): Ready {
    assert(this.#onAdvance === undefined, 'ready() was called again before advance()');
    const raft = this.#raft;
    if (raft.reads.roundDue) broadcastHeartbeat(raft);
    const ready = makeReady(raft, this.#reported);
    this.#accept(ready);
    return ready;
  }

  #accept(ready: Ready): void {
    const raft = this.#raft;
    const { asyncStorageWrites } = raft.settings;
    const { committedEntries } = ready;
    this.#reported = {
      hardState: ready.hardState ?? this.#reported.hardState,
      softState: ready.softState ?? this.#reported.softState,
    };
    if (!asyncStorageWrites) this.#onAdvance = this.#afterwards(ready);
    raft.messages = [];
    raft.messagesAfterAppend = [];
    raft.readStates = [];
    raft.log.unstable.acceptInProgress();
    const last = committedEntries.at(-1);
    if (last !== undefined)
      raft.log.acceptApplying(last.index, entriesBytes(committedEntries), !asyncStorageWrites);
  }

  /** Returns the messages that advance() steps: this member's messages to itself, and the storage responses. */
  #afterwards({ snapshot, committedEntries }: Ready): readonly Message[] {
    const raft = this.#raft;
    return [
      ...raft.messagesAfterAppend.filter(({ to }) => to === raft.id),
      ...appendResponses(raft, snapshot),
      ...(committedEntries.length > 0 ? [applyResponse(raft, committedEntries)] : []),
    ];
  }

  /** Reports that the last Ready is carried out. Only with synchronous writes. */
  advance(): void {
    const messages = this.#onAdvance;
    assert(messages !== undefined, 'advance() was called without a Ready to carry out');
    this.#onAdvance = undefined;
    for (const message of messages) step(this.#raft, message);
  }

  status(): Status {
    return statusOf(this.#raft);
  }
}
