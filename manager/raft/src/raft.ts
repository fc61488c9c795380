import { type Config, type Settings, validate } from './config.ts';
import { assert } from './errors.ts';
import { RaftLog } from './log/raft-log.ts';
import { isVoter } from './membership/conf-change.ts';
import type { Progress } from './membership/progress.ts';
import { Tracker } from './membership/tracker.ts';
import { PendingReads } from './messages/pending-reads.ts';
import type { Tracer } from './trace.ts';
import type { HardState, Message, PeerId, ReadState, Role, SoftState } from './types.ts';

/** Id that means "no member". */
export const NO_MEMBER: PeerId = 0;

/**
 * The state of one member. The functions that change it are in other files: roles, election, replicate, membership, and
 * step-… for the messages to each role. Nothing waits or performs I/O; messages and other results are collected for the
 * next Ready.
 */
export class Raft {
  readonly id: PeerId;
  readonly settings: Settings;
  readonly trace: Tracer | undefined;
  readonly log: RaftLog;

  /** The configuration, and on the leader the progress of each member. */
  readonly tracker: Tracker;

  /** The highest known term; never decreases. 0: no election yet. */
  term = 0;

  /** The member voted for in `term`. Once set, it does not change within the term. */
  vote: PeerId = NO_MEMBER;

  role: Role = 'follower';

  /** The leader of `term`, if known. */
  leader: PeerId = NO_MEMBER;

  /** Messages to send at once. */
  messages: Message[] = [];

  /**
   * Messages to send, or to step locally, only once everything in this Ready is durable, because they acknowledge entries or
   * grant votes.
   */
  messagesAfterAppend: Message[] = [];

  /** Results of reads for the caller. */
  readStates: ReadState[] = [];

  /** Ticks since the start. Only differences matter. */
  ticks = 0;

  /**
   * Followers and candidates: ticks since the last message from a leader or the last granted vote. Leader: since the
   * last quorum check.
   */
  electionElapsed = 0;

  /** Leader: ticks since the last heartbeats. */
  heartbeatElapsed = 0;

  /**
   * The member campaigns when electionElapsed reaches this. Random between electionTicks and twice that, drawn at each
   * change of role.
   */
  electionTimeout = 0;

  /** The random part of electionTimeout, as a share of electionTicks. */
  timeoutShare = 0;

  /** The current timer values: as in Config, unless RawNode.setTimerTicks has raised them. */
  electionTicks: number;
  heartbeatTicks: number;

  /** Extra ticks beyond the election timeout to wait for a known leader, see RawNode.setGraceTicks. */
  graceTicks = 0;

  /** Leader: target of a running leadership transfer, during which no proposals are accepted. */
  transferee: PeerId = NO_MEMBER;

  /**
   * Leader: a TimeoutNow was sent in this term. It may arrive at any later time and start an election in spite of the lease,
   * so the lease no longer holds.
   */
  timeoutNowSent = false;

  /**
   * Leader: the log up to this index may hold an unapplied membership change, so no further change is accepted until it is
   * applied. A new leader sets it to its last index, because any of its entries may be such a change.
   */
  pendingConfIndex = 0;

  /** Leader: approximate size of data proposed and not yet applied. Entries of earlier leaders are not counted. */
  uncommittedBytes = 0;

  /** Leader: reads in progress. */
  readonly reads: PendingReads;

  /**
   * With lease reads: no vote is granted before this tick, because a leader's lease may rely on a heartbeat that this member
   * answered before it restarted. Not used in a new group.
   */
  readonly silentUntil: number;

  constructor(config: Config) {
    this.settings = validate(config);
    this.id = config.id;
    this.electionTicks = config.electionTicks;
    this.heartbeatTicks = config.heartbeatTicks;
    this.trace = config.trace;
    this.log = new RaftLog(this.settings, config.storage);
    this.tracker = new Tracker(this.settings);
    this.reads = new PendingReads(this.settings.pendingReadsMax);
    const { hardState, confState } = config.storage.initialState();
    this.term = hardState.term;
    this.vote = hardState.vote;
    // Applied entries were committed, even if the commit index was not durable before the crash.
    const applied = Math.max(config.applied ?? 0, this.log.applied);
    this.log.commitTo(Math.max(hardState.commit, applied));
    this.log.appliedTo(applied, 0);
    const isNew = this.term === 0 && isVoter(confState, this.id);
    this.silentUntil = this.settings.reads === 'lease' && !isNew ? this.settings.electionTicks : 0;
  }

  /** The member's own progress; undefined if it is not in the configuration. */
  get self(): Progress | undefined {
    return this.tracker.get(this.id);
  }

  get hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed };
  }

  get softState(): SoftState {
    return { leader: this.leader, role: this.role };
  }

  /** Whether this member may campaign. False while a snapshot waits to be stored, which may remove it from the voters. */
  get promotable(): boolean {
    return isVoter(this.tracker.conf, this.id) && this.log.unstable.snapshot === undefined;
  }

  /** `electionElapsed` minus the grace period, if a leader is known. */
  get overdueTicks(): number {
    return this.electionElapsed - (this.leader === NO_MEMBER ? 0 : this.graceTicks);
  }

  /** A new leader knows the commit index only once an entry of its own term is committed (Raft paper, section 8). */
  get committedInTerm(): boolean {
    return this.log.term(this.log.committed) === this.term;
  }

  /** Sends a message to a peer at once. */
  send(message: Message): void {
    assert(message.to !== this.id, 'a message to oneself must wait for what it promises to be durable');
    this.messages.push(message);
  }

  /** Sends a message to a peer or to this member once everything in this Ready is durable. */
  sendAfterAppend(message: Message): void {
    this.messagesAfterAppend.push(message);
  }
}
