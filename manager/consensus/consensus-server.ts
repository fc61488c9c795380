import { type Entry, type Message, RawNode, type Snapshot, type TraceEvent } from 'raft-ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { SnapshotPolicy } from './consensus.ts';
import { KeyRotation } from './key-rotation.ts';
import { DiskQueue } from './log/disk-queue.ts';
import type { LogStorage } from './log/log-storage.ts';
import { MembershipHistory, NO_MEMBERSHIP, wasRemoved } from './log/membership.ts';
import type { ConsensusLimits, ServerModules, ServerOpts } from './opts.ts';
import { unpackBuffers } from './packed.ts';
import { MembershipAdmin } from './peers/membership-admin.ts';
import { PeerTracker } from './peers/peer-tracker.ts';
import type { Transport, TransportEvents } from './peers/transport.ts';
import {
  type Answer,
  type Request,
  type ServerPort,
  type ServerStatus,
  type ToServer,
  toPostedError,
} from './protocol.ts';
import { RaftLogLevels } from './raft-log-levels.ts';
import { type LocalLeadership, RaftLoop } from './raft-loop.ts';
import { RaftMetrics } from './raft-metrics.ts';
import { decodeSnapshotInfo, type SnapshotInfo } from './snapshots/snapshot-info.ts';
import { SnapshotManager } from './snapshots/snapshot-manager.ts';
import { StallDetector } from './stall-detector.ts';
import { type MemberState, openState } from './state.ts';
import { PROBE_EVERY_TICKS } from './timing/probes.ts';
import { TimeoutTuner } from './timing/timeout-tuner.ts';

/**
 * Size limits: of the entries in one message to a member, and of committed entries that the main thread has not applied yet.
 */
const MESSAGE_ENTRIES_BYTES = 1024 * 1024;
const APPLYING_BYTES = 16 * 1024 * 1024;
/** How long a stopping leader tries to transfer leadership, in election timeouts. */
const STOP_TRANSFER_ELECTIONS = 3;
/** A connection that ends after this much silence counts as timed out (proto/rpc/line.ts), not as closed by the peer. */
const TIMED_OUT_LINE_MS = 4_000;
/** Ticks of silence after which contact counts as lost: two probes in a row got no answer. */
const CONTACT_TICKS = 2 * PROBE_EVERY_TICKS;
/** The only member has no heartbeats to send. After so many ticks without a commit, it leaves out as many each time. */
const RESTING_TICKS = 100;

/**
 * The Raft thread's side of consensus: owns the state on disk, the Raft loop and the connections to other managers, and
 * answers the ConsensusClient on the main thread.
 */
export class ConsensusServer implements AsyncDisposable {
  readonly #opts: ServerOpts;
  readonly #modules: ServerModules;
  readonly #port: ServerPort;
  readonly #state: MemberState;
  readonly #history: MembershipHistory;
  readonly #node: RawNode;
  readonly #disk: DiskQueue;
  readonly #loop: RaftLoop;
  readonly #admin: MembershipAdmin;
  readonly #roster: PeerTracker;
  readonly #snapshots: SnapshotManager;
  readonly #rotation: KeyRotation;
  readonly #timeouts: TimeoutTuner;
  readonly #stalls = new StallDetector();
  readonly #news = new RaftLogLevels();
  readonly #metrics: RaftMetrics;
  #transport: Transport | undefined;
  #cancelTick: (() => void) | undefined;
  #stopped: Promise<void> | undefined;
  #failed = false;
  #removalReported = false;
  #isOutOfContact = false;
  #quietTicks = 0;
  #isResting = false;

  /** Opens the state, connects to the other managers and starts the Raft loop. Throws what openState throws. */
  static async start(opts: ServerOpts, modules: ServerModules, port: ServerPort): Promise<ConsensusServer> {
    const core = new ConsensusServer(opts, modules, port);
    try {
      await core.#begin();
    } catch (error) {
      await core[Symbol.asyncDispose]();
      throw error;
    }
    return core;
  }

  private constructor(opts: ServerOpts, modules: ServerModules, port: ServerPort) {
    this.#opts = opts;
    this.#modules = modules;
    this.#port = port;
    this.#metrics = new RaftMetrics(modules.metrics);
    this.#timeouts = this.#makeTimeoutTuner();
    this.#state = openState(opts, modules, (seconds) => {
      this.#metrics.synced(seconds);
      this.#timeouts.synced(seconds * 1_000);
    });
    const { snapshot, storage, self } = this.#state;
    const { limits } = opts;
    this.#history = new MembershipHistory(snapshot?.index ?? 0, snapshot?.membership ?? NO_MEMBERSHIP);
    const reachableMs = (): number => this.#timeouts.reachableMs;
    this.#roster = new PeerTracker({ self, reachableMs }, { ...modules, history: this.#history });
    const snapshotOpts = { policy: policyOf(limits), pauseMs: limits.snapshotPauseMs };
    const snapshotModules = { ...modules, state: this.#state, history: this.#history, port };
    this.#snapshots = new SnapshotManager(snapshotOpts, snapshotModules);
    const demandSnapshot = (): void => this.#snapshots.request();
    this.#rotation = new KeyRotation({ ...modules, ...this.#state, demandSnapshot });
    this.#node = this.#makeNode(storage);
    this.#disk = this.#makeDisk();
    this.#loop = this.#makeLoop();
    this.#admin = this.#makeAdmin();
  }

  #makeTimeoutTuner(): TimeoutTuner {
    return new TimeoutTuner(this.#opts.limits, {
      ...this.#modules,
      self: () => this.#state.self.raftId,
      members: () => this.#history.current.peers,
      node: () => this.#node,
      send: (message) => this.#transport?.send(message),
      answered: (raftId) => this.#roster.messageReceived(raftId),
    });
  }

  #makeNode(storage: LogStorage): RawNode {
    const { limits } = this.#opts;
    return new RawNode({
      id: this.#state.self.raftId,
      electionTicks: limits.electionTicks,
      heartbeatTicks: limits.heartbeatTicks,
      storage,
      asyncStorageWrites: true,
      messageBytesMax: MESSAGE_ENTRIES_BYTES,
      committedBytesMax: APPLYING_BYTES,
      inflightMessagesMax: LIMITS.raftInflightMessagesMax,
      inflightBytesMax: LIMITS.raftInflightBytesMax,
      checkQuorum: true,
      preVote: true,
      preVoteTieBreak: true,
      reads: this.#opts.reads ?? 'safe',
      disableProposalForwarding: true,
      stepDownOnRemoval: true,
      random: () => this.#modules.random.next(),
      trace: (event) => this.#trace(event),
    });
  }

  #makeDisk(): DiskQueue {
    return new DiskQueue({
      ...this.#modules,
      ...this.#state,
      install: (snapshot) => this.#install(snapshot),
      written: (responses) => this.#loop.written(responses),
      fullChanged: (full) => this.#diskFull(full),
      failed: (error) => this.#fail(error),
    });
  }

  #makeLoop(): RaftLoop {
    const { limits } = this.#opts;
    const opts = { raftId: this.#state.self.raftId, ...limits };
    return new RaftLoop(opts, {
      ...this.#modules,
      node: this.#node,
      history: this.#history,
      disk: this.#disk,
      transport: { send: (message) => this.#transport?.send(message) },
      port: this.#port,
      committed: (entries, membersChanged) => this.#committed(entries, membersChanged),
      applied: (index, bytes) => this.#snapshots.applied(index, bytes),
      leadershipChanged: (leadership) => this.#reportLeadership(leadership),
      failed: (error) => this.#fail(error),
    });
  }

  #makeAdmin(): MembershipAdmin {
    const { limits } = this.#opts;
    const opts = {
      self: this.#state.self,
      requestTimeoutMs: limits.requestTimeoutMs,
      transferMs: () => this.#timeouts.electionMs,
    };
    return new MembershipAdmin(opts, {
      ...this.#modules,
      node: this.#node,
      history: this.#history,
      run: (work) => this.#loop.run(work),
      leadership: () => this.#loop.leadership,
      isReachable: (raftId) => this.#roster.isReachable(raftId),
      introduced: (raftId) => this.#roster.announcedPeer(raftId),
    });
  }

  async #begin(): Promise<void> {
    const { start, limits } = this.#opts;
    const { snapshot, self } = this.#state;
    // The snapshot is restored first, because everything that other members send is applied on top of it.
    this.#snapshots.begin(snapshot);
    this.#port.onMessage((message) => this.#handle(message));
    this.#transport = await this.#modules.startTransport(self, this.#transportEvents());
    if (start.kind === 'join') for (const member of start.members) this.#transport.introduce(member);
    this.#membersChanged();
    this.#reportLeadership(this.#loop.leadership);
    this.#port.post({ kind: 'started' });
    this.#loop.begin();
    this.#tickAt(this.#modules.clock.monotonicMs() + limits.tickMs);
  }

  /**
   * Schedules the next tick. Ticks that were missed while this thread was blocked are skipped: the other members kept
   * sending during that time, so it must not count towards the election timeout.
   */
  #tickAt(dueMs: number): void {
    const { clock } = this.#modules;
    const { tickMs } = this.#opts.limits;
    this.#cancelTick = clock.timer(Math.max(0, dueMs - clock.monotonicMs()), () => {
      const nowMs = clock.monotonicMs();
      this.#isResting = false;
      this.#metrics.ticked(nowMs - dueMs, tickMs);
      this.#stalls.tickArrived(nowMs, nowMs - dueMs, this.#timeouts.harmlessDelayMs);
      this.#timeouts.tick(nowMs, nowMs - dueMs);
      this.#tick();
      // After a pause, messages that arrived meanwhile are still unread, so contact would wrongly appear lost.
      if (nowMs - dueMs < tickMs) this.#reportContact();
      if (this.#loop.leadership.leading) this.#transferWhenStalled(nowMs);
      const isAlone = this.#history.current.peers.length === 1 && this.#loop.leadership.leading;
      this.#quietTicks = isAlone ? this.#quietTicks + 1 : 0;
      this.#isResting = this.#quietTicks >= RESTING_TICKS;
      if (this.#isResting) this.#tickAt(nowMs + RESTING_TICKS * tickMs);
      else this.#tickAt(dueMs + tickMs > nowMs ? dueMs + tickMs : nowMs + tickMs);
    });
  }

  #endRest(): void {
    this.#quietTicks = 0;
    if (!this.#isResting || this.#failed || this.#stopped) return;
    this.#isResting = false;
    this.#cancelTick?.();
    this.#tickAt(this.#modules.clock.monotonicMs() + this.#opts.limits.tickMs);
  }

  #tick(): void {
    this.#loop.tick();
    this.#admin.tick();
    if (!this.#disk.idle || this.#failed) return;
    try {
      this.#state.wal.prepareSegment();
    } catch (error) {
      this.#fail(error);
    }
  }

  #reportContact(): void {
    const { leader } = this.#loop.leadership;
    const isLost = leader !== 0 && !this.#roster.hasContact(leader, CONTACT_TICKS * this.#opts.limits.tickMs);
    if (isLost !== this.#isOutOfContact) this.#port.post({ kind: 'contact', isLost });
    this.#isOutOfContact = isLost;
  }

  /** If the disk, the processor or the main thread of a leader stalls, it transfers leadership. */
  #transferWhenStalled(nowMs: number): void {
    const { log } = this.#modules;
    if (this.#stalls.shouldAsk(nowMs)) this.#port.post({ kind: 'confirm-applied' });
    const reason = this.#stalls.transferReason(nowMs);
    if (reason === undefined || this.#history.current.confState.voters.length < 2) return;
    this.#stalls.transferStarted(nowMs);
    log.warn('this manager stalls, transferring leadership', { reason: reason });
    this.#admin.transfer().catch((error) => log.warn('cannot transfer leadership', { err: error }));
  }

  #handle(message: ToServer): void {
    this.#stalls.answered();
    switch (message.kind) {
      case 'propose':
        return this.#loop.propose(message.firstId, unpackBuffers(message.data));
      case 'applied':
        return this.#loop.applied(message.index);
      case 'read':
        return this.#loop.read(message.id);
      case 'request':
        return void this.#answer(message.id, message.request);
      case 'releases':
        return this.#transport?.setReleases(message.releases);
      case 'leader-grace':
        return this.#timeouts.setLeaderGrace(message.graceMs, message.heartbeatMs);
      default:
        return this.#loop.run(() => this.#snapshots.handle(message));
    }
  }

  async #answer(id: number, request: Request): Promise<void> {
    try {
      this.#port.post({ kind: 'reply', id, answer: await this.#execute(request) });
    } catch (error) {
      this.#port.post({ kind: 'denied', id, failure: toPostedError(error) });
    }
  }

  async #execute(request: Request): Promise<Answer> {
    switch (request.ask) {
      case 'add-member':
        return this.#admin.add(request.member);
      case 'remove-member':
        return void (await this.#admin.remove(request.raftId));
      case 'transfer-leadership':
        return void (await this.#admin.transfer());
      case 'rotate-key':
        return void (await this.#rotation.rotate(request.key));
      case 'status':
        return this.#status();
      case 'stop':
        return void (await this[Symbol.asyncDispose]());
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    if (this.#loop.leadership.leading && !this.#failed) await this.#transferBeforeStop();
    this.#cancelTick?.();
    this.#rotation[Symbol.dispose]();
    this.#loop[Symbol.dispose]();
    this.#disk[Symbol.dispose]();
    await this.#transport?.[Symbol.asyncDispose]();
    this.#snapshots.close();
    this.#state.wal.close();
  }

  /** Transfers leadership before stopping, so that the cluster need not wait for an election. */
  async #transferBeforeStop(): Promise<void> {
    const giveUp = new AbortController();
    const untilMs = STOP_TRANSFER_ELECTIONS * this.#timeouts.electionMs;
    const cancel = this.#modules.clock.timer(untilMs, () => giveUp.abort(new Error('took too long')));
    await this.#admin.transfer(giveUp.signal).catch((error) => {
      this.#modules.log.debug('cannot transfer leadership', { err: error });
    });
    cancel();
  }

  #transportEvents(): TransportEvents {
    const { snapshots } = this.#state;
    return {
      admit: (sender) => this.#roster.admit(sender),
      received: (messages) => this.#received(messages),
      unreachable: (raftId) => this.#loop.run(() => this.#node.reportUnreachable(raftId)),
      lineEnded: (raftId) => {
        if (this.#roster.wasHeard(raftId, TIMED_OUT_LINE_MS)) this.#loop.lineEnded(raftId);
      },
      snapshotSent: (raftId, ok) => this.#loop.run(() => this.#node.reportSnapshot(raftId, ok)),
      openSnapshot: (info) => snapshots.read(info),
      receiveSnapshot: (info) =>
        this.#snapshots.receive(info, (message) => this.#snapshotReceived(info, message)),
      removed: () => this.#wasRemoved(),
    };
  }

  #received(batch: readonly Message[]): void {
    const messages = batch.filter((message) => !this.#timeouts.take(message));
    const from = messages[0]?.from;
    if (from === undefined) return;
    this.#roster.messageReceived(from);
    this.#loop.received(messages);
    if (this.#isOutOfContact) this.#reportContact();
  }

  /** Raft accepts or rejects the snapshot; an accepted one is installed by the disk write that follows. */
  #snapshotReceived(info: SnapshotInfo, message: Message): void {
    this.#loop.run(() => this.#node.step(message));
    if (!this.#disk.holdsSnapshot(info.index)) this.#snapshots.discard(info);
  }

  #install(snapshot: Snapshot): void {
    const info = decodeSnapshotInfo(snapshot.data);
    this.#loop.replaced(info.index, info.term);
    this.#snapshots.install(info);
    this.#membersChanged();
  }

  #committed(entries: readonly Entry[], membersChanged: boolean): void {
    this.#endRest();
    this.#admin.committed(entries);
    this.#metrics.committed(this.#loop.sentIndex, this.#loop.proposalsWaiting);
    if (membersChanged) this.#membersChanged();
  }

  #membersChanged(): void {
    this.#transport?.setPeers(this.#history.current.peers);
    this.#roster.membersChanged();
    this.#port.post({ kind: 'members', members: this.#roster.members });
    if (wasRemoved(this.#history.current, this.#state.self.raftId)) this.#removed();
  }

  /**
   * Called when another member refuses this manager as removed. The local log may never receive the removal, because the
   * other members no longer send to this manager, so the member list is emptied here.
   */
  #wasRemoved(): void {
    this.#modules.log.warn('this manager was removed from the cluster');
    this.#port.post({ kind: 'members', members: [] });
    this.#removed();
  }

  #removed(): void {
    this.#loop.removed();
    if (this.#removalReported) return;
    this.#removalReported = true;
    this.#port.post({ kind: 'removed' });
  }

  #reportLeadership({ term, leader, leading }: LocalLeadership): void {
    if (leader !== 0) this.#news.leaderKnown();
    this.#metrics.leadershipChanged(term, leading);
    this.#timeouts.leadershipChanged(term, leader);
    this.#isOutOfContact = false;
    const member = this.#roster.find(leader);
    const leadership = { term, leading, ...(member !== undefined && { leader: member }) };
    this.#port.post({ kind: 'leadership', leadership });
  }

  #diskFull(full: boolean): void {
    this.#metrics.diskFull(full);
    if (!full || !this.#loop.leadership.leading) return;
    this.#admin.transfer().catch((error) => {
      this.#modules.log.warn('the disk is full and leadership cannot be transferred', {
        err: error,
      });
    });
  }

  #status(): ServerStatus {
    const { term, commit, progress, leader } = this.#node.status();
    const hears = (raftId: number): boolean => this.#transport?.hears(raftId) === true;
    return {
      self: this.#roster.self,
      term,
      commitIndex: commit,
      snapshotIndex: this.#state.snapshots.latest?.index ?? 0,
      members: this.#roster.status(progress, hears).map((status) => {
        const follows = leader === 0 ? this.#timeouts.leaderOf(status.member.raftId) : 0;
        return follows === 0 ? status : { ...status, follows };
      }),
    };
  }

  #trace(event: TraceEvent): void {
    const { kind, ...fields } = event;
    const { log, clock } = this.#modules;
    const { level, ...more } = this.#news.decide(event, clock.monotonicMs());
    log[level](`raft: ${kind}`, { ...fields, ...more });
  }

  /**
   * Stops the loop after an error that no retry can repair, such as damaged state, so that nothing wrong is written or
   * sent.
   */
  #fail(error: unknown): void {
    if (this.#failed) return;
    this.#failed = true;
    this.#modules.log.error('consensus stopped', { err: error });
    this.#loop[Symbol.dispose]();
    this.#disk[Symbol.dispose]();
    this.#cancelTick?.();
    this.#port.post({ kind: 'failed', failure: toPostedError(error) });
  }
}

function policyOf(limits: ConsensusLimits): SnapshotPolicy {
  return {
    everyEntries: limits.snapshotEveryEntries,
    entriesForSlowFollowers: limits.logEntriesForSlowFollowers,
    filesKept: limits.snapshotsKept,
  };
}
