import type { Clock } from '#proto/base/clock.ts';
import { Coalescer } from '#proto/base/coalescer.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { chainOf, type LogCopy, questionOf } from '#proto/types/volumes/database-log.ts';
import { ChainLog, type ChainLogModules } from './chain-log.ts';
import type { ChainKey, StoredChain } from './plan/chain.ts';
import { type ContactSample, hasLostServer, type Silence, silenceAfter } from './plan/contact.ts';
import {
  type ChainFacts,
  type FollowerSpec,
  followerOf,
  isCurrent,
  isGone,
  needsDirectory,
} from './plan/duties.ts';

/** The followers of this node. They outlive the daemon. */
export interface FollowerProcesses {
  keys(): ChainKey[];
  /** Makes sure that this follower runs, and no other for the chain. */
  run(key: ChainKey, spec: FollowerSpec, signal: AbortSignal): Promise<void>;
  /** Resolves when the chain has no follower. */
  stop(key: ChainKey): Promise<void>;
  /** Returns undefined if no follower runs. */
  contact(key: ChainKey): ContactSample | undefined;
  /** Returns whether the follower has stored all that its server had committed at the time of the call. */
  catchUp(key: ChainKey, spec: FollowerSpec, signal: AbortSignal): Promise<boolean>;
  /** Returns the last segment that the follower has completed, as its server knows it. Never rejects. */
  lastCompleted(key: ChainKey, spec: FollowerSpec, signal: AbortSignal): Promise<string | undefined>;
  /** Returns why the follower has failed, if it has in the last seconds. */
  recentError(key: ChainKey): Promise<string | undefined>;
}

export interface ChainModules extends ChainLogModules {
  readonly processes: FollowerProcesses;
  readonly assigned: () => Pick<NodeAssignments, 'self' | 'volumes'>;
  /** Called when the report may have changed. */
  readonly onChange: () => void;
  readonly clock: Clock;
  readonly log: Log;
}

const WATCH_EVERY_MS = 1_000;
const UPKEEP_EVERY_MS = 5_000;
/** A server that restarts or recovers explains shorter failures. */
const FAILING_MS_MIN = 30_000;
const DISK_FULL =
  'it has paused, because the log since the standby copy takes half of the free disk space: free some there, or see why the copy is not renewed';

/** Keeps the directory and the follower of one chain as the assignments want them. */
export class ChainKeeper implements AsyncDisposable {
  readonly #key: ChainKey;
  readonly #modules: ChainModules;
  readonly #log: ChainLog;
  readonly #passes = new Coalescer(() => this.#pass());
  /** Ends what a pass waits for, such as an image, when another follower or none is wanted. */
  #interrupt = new AbortController();
  #wanted: FollowerSpec | undefined;
  #isClosing = false;
  #isAsking = false;
  readonly #stopping = new AbortController();
  #silence: Silence | undefined;
  #failing: { readonly sinceMs: number; readonly error: string } | undefined;
  #upkeepAtMs = 0;
  #answer: LogCopy['answer'];
  #reported: LogCopy | undefined;
  #isIdle = false;
  #cancelTimer: (() => void) | undefined;

  constructor(key: ChainKey, stored: StoredChain | undefined, modules: ChainModules) {
    this.#key = key;
    this.#modules = modules;
    this.#log = new ChainLog(key, stored, modules);
  }

  /** Call this when the volume's assignment has changed. */
  wake(): void {
    if (!sameValue(this.#wanted, followerOf(this.#facts()))) this.#interrupt.abort();
    [this.#upkeepAtMs, this.#isIdle] = [0, false];
    void this.#passes.run();
  }

  /** Whether nothing is left of the chain on this node, and nothing is wanted. */
  get isIdle(): boolean {
    return this.#isIdle;
  }

  get hasLostServer(): boolean {
    return hasLostServer(this.#silence, this.#modules.clock.monotonicMs());
  }

  async catchUp(signal: AbortSignal): Promise<boolean> {
    return (
      this.#wanted !== undefined && (await this.#modules.processes.catchUp(this.#key, this.#wanted, signal))
    );
  }

  report(): LogCopy | undefined {
    const facts = this.#facts();
    const { chainId, stored } = facts;
    const archive = this.#modules.archives?.reportOf(this.#key);
    const copy = { chainId, ...(archive && { archive }), ...(this.#answer && { answer: this.#answer }) };
    if (isGone(facts) || stored?.fault !== undefined)
      return { ...copy, isBroken: true, error: stored?.fault ?? 'the directory of its log is gone' };
    const { sinceMs = Number.POSITIVE_INFINITY, error } = this.#failing ?? {};
    const isFailing = this.#modules.clock.monotonicMs() - sinceMs >= FAILING_MS_MIN;
    const reason = this.#log.isFull ? DISK_FULL : isFailing && error;
    return stored || this.#answer ? { ...copy, ...(reason && { error: reason }) } : undefined;
  }

  /** Stops the follower for good. Returns the chain as it is then; undefined if it has no directory. */
  async close(): Promise<StoredChain | undefined> {
    this.#isClosing = true;
    this.#interrupt.abort();
    const failure = await this.#passes.run();
    if (failure !== undefined)
      throw new Error(`cannot stop the follower of volume ${this.#key.volume}: ${failure}`);
    return this.#log.stored;
  }

  /** Leaves the follower running. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort();
    this.#interrupt.abort();
    await this.#passes.idle();
    this.#cancelTimer?.();
  }

  #facts(): ChainFacts {
    const { self, volumes } = this.#modules.assigned();
    return {
      ...this.#key,
      self: self.nodeId,
      assigned: volumes.get(this.#key.volume),
      stored: this.#log.stored,
    };
  }

  /** Returns the failure. */
  async #pass(): Promise<string | undefined> {
    const { clock, onChange } = this.#modules;
    this.#cancelTimer?.();
    if (this.#stopping.signal.aborted) return 'the agent is stopping';
    this.#interrupt = new AbortController();
    const { signal } = this.#interrupt;
    const failure = await this.#reconcile(signal).then(() => undefined, messageOf);
    if (failure !== undefined && !signal.aborted) this.#noteFailure(failure);
    this.#isIdle = failure === undefined && this.#log.stored === undefined && !isCurrent(this.#facts());
    const againMs = this.#wanted && failure === undefined ? WATCH_EVERY_MS : UPKEEP_EVERY_MS;
    if (!this.#isIdle) this.#cancelTimer = clock.timer(againMs, () => void this.#passes.run());
    const report = this.report();
    if (this.#isIdle || !sameValue(report, this.#reported)) onChange();
    this.#reported = report;
    return failure;
  }

  async #reconcile(signal: AbortSignal): Promise<void> {
    const { clock, processes } = this.#modules;
    const chain = chainOf(this.#facts().assigned ?? {});
    if (chain && needsDirectory(this.#facts()) && !this.#isClosing) await this.#log.create(chain.stamp);
    if (this.#isClosing) await this.#log.close();
    // A follower that starts must find no gap, and one that has to stop must not wait for the upkeep.
    if (this.#wanted === undefined) await this.#log.check();
    await this.#maybeAnswer();
    await this.#follow(signal);
    if (clock.monotonicMs() < this.#upkeepAtMs && !this.#isClosing) return;
    this.#upkeepAtMs = clock.monotonicMs() + UPKEEP_EVERY_MS;
    await this.#log.keepUp(() => this.#facts(), signal);
    await this.#follow(signal);
    this.#noteFailure(this.#wanted && (await processes.recentError(this.#key)));
    if (this.#wanted && this.#failing && !this.#silence && !this.#isAsking)
      void this.#askServer(this.#wanted);
  }

  /**
   * After a return from a snapshot, the server may have deleted the log with which the follower has to go on. Passes do not wait
   * for the reply, because they must keep watching the contact.
   */
  async #askServer(spec: FollowerSpec): Promise<void> {
    this.#isAsking = true;
    const completed = await this.#modules.processes.lastCompleted(this.#key, spec, this.#stopping.signal);
    if (completed !== undefined) this.#log.expect(completed);
    this.#isAsking = false;
  }

  /** The data's node asks only while no server runs, so the log has its end. */
  async #maybeAnswer(): Promise<void> {
    const facts = this.#facts();
    const question = facts.assigned && isCurrent(facts) ? questionOf(facts.assigned) : undefined;
    if (question === this.#answer?.question) return;
    this.#answer = undefined;
    if (question === undefined) return;
    await this.#log.check();
    const isWhole = facts.stored !== undefined && this.#log.stored?.fault === undefined;
    const tail = isWhole ? await this.#modules.folders.tail(this.#key) : undefined;
    this.#answer = { question, ...(tail && { tail }) };
    this.#modules.onChange();
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { clock, processes } = this.#modules;
    const before = this.#wanted;
    this.#wanted = this.#log.isFull ? undefined : followerOf(this.#facts());
    if (!sameValue(before?.task, this.#wanted?.task)) [this.#silence, this.#failing] = [undefined, undefined];
    await (this.#wanted ? processes.run(this.#key, this.#wanted, signal) : processes.stop(this.#key));
    this.#silence = silenceAfter(this.#silence, processes.contact(this.#key), clock.monotonicMs());
  }

  /** Keeps the first error of a series, so that the report does not change with each attempt. */
  #noteFailure(error: string | undefined): void {
    const { clock, log } = this.#modules;
    if (error !== undefined && this.#failing === undefined)
      log.info('the follower of a database fails, retrying', { volume: this.#key.volume, err: error });
    this.#failing =
      error === undefined ? undefined : (this.#failing ?? { sinceMs: clock.monotonicMs(), error });
  }
}
