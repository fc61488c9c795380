import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import { untilAborted } from '#proto/rpc/streams.ts';
import {
  isOverfull,
  nextAction,
  type Observation,
  type SourceAction,
  type SourceGoal,
} from './plan/next-action.ts';
import { paceAfter } from './plan/pace.ts';
import { placesOf } from './plan/places.ts';
import type { SourceRecord } from './plan/record.ts';
import { NOT_LABELLED, type ServerView } from './plan/report.ts';
import type { DatabaseTask, ServerFacts, ServerSession } from './server.ts';

export interface WatchOpts {
  readonly volume: string;
  readonly chainId: string | undefined;
}

export interface WatchModules {
  readonly task: DatabaseTask;
  readonly record: () => SourceRecord;
  /** Resolves when the record is on the disk. */
  readonly store: (record: SourceRecord) => Promise<void>;
  readonly isFollowedVolume: (name: string) => boolean;
  readonly freeBytes: (volume: string) => Promise<number>;
  /** Asks for an iteration now. */
  readonly wake: () => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

export interface WatchGoal extends Omit<SourceGoal, 'password'> {
  /** The leader waits for the confirmation of the record's term. */
  readonly isJoining: boolean;
}

const ITERATION_MS = 1_000;
/** Until a reload or a confirmation shows, at most `QUICK_ITERATIONS` times. */
const QUICK_ITERATION_MS = 50;
const QUICK_ITERATIONS = 10;
const INSPECT_EVERY_MS = 5_000;
const RETRY_MS_MAX = 15_000;
/** Without pauses. */
const RESPONSE_MS_MAX = 10_000;
/** More than a new chain needs. */
const ACTIONS_MAX = 8;

/** Watches one task of a database server, and brings its database to the state that a chain, or none, needs. */
export class ServerWatch implements Disposable {
  readonly #opts: WatchOpts;
  readonly #modules: WatchModules;
  readonly #password: string;
  #view: ServerView;
  #session: ServerSession | undefined;
  #ending = new AbortController();
  #inspection: { readonly facts: ServerFacts; readonly atMs: number; readonly key: string } | undefined;
  #barrier: { readonly term: number; position?: number } | undefined;
  #last: { readonly atMs: number; readonly pauses: number | undefined };
  #quickIterations = 0;

  constructor(opts: WatchOpts, modules: WatchModules) {
    const { task, clock, random } = modules;
    this.#opts = opts;
    this.#modules = modules;
    this.#password = Buffer.from(random.bytes(24)).toString('hex');
    this.#view = { taskId: task.taskId, chainId: opts.chainId, hasSetting: task.hasSetting, isClean: false };
    this.#last = { atMs: clock.monotonicMs(), pauses: task.pauses() };
  }

  get view(): ServerView {
    return this.#view;
  }

  /** With a session, `iterate` makes the server read a changed setting, and shows the effect. */
  get isConnected(): boolean {
    return this.#session !== undefined;
  }

  reload(): Promise<void> {
    return this.#bounded(this.#modules.task.reload(this.#ending.signal));
  }

  /** Looks at the server, and changes what is due. Returns the time until the next iteration. Never rejects. */
  async iterate(goal: WatchGoal): Promise<number> {
    const { task } = this.#modules;
    if (this.#notePause()) return ITERATION_MS;
    // The label has just been added, so the task is about to be replaced.
    if (goal.chain && !task.hasSetting && !this.#modules.record().isTouched)
      return this.#fail(NOT_LABELLED, goal);
    try {
      this.#session ??= await this.#bounded(task.connect(this.#opts.chainId, this.#ending.signal));
      if (this.#session === undefined) return this.#fail(undefined, goal);
      const seen = await this.#act(this.#session, goal);
      this.#view = {
        ...this.#view,
        seen,
        failure: undefined,
        pace: paceAfter(this.#view.pace, seen.progress, this.#lap()),
      };
      this.#maybeConfirm(this.#session, seen, goal);
      if (!seen.progress.mustEnd) return this.#quickIterations-- > 0 ? QUICK_ITERATION_MS : ITERATION_MS;
      this.#endSession();
      return goal.isClaimed ? ITERATION_MS : INSPECT_EVERY_MS;
    } catch (error) {
      this.#endSession();
      return this.#fail(messageOf(error), goal);
    }
  }

  [Symbol.dispose](): void {
    this.#ending.abort(new Error('the watch has ended'));
  }

  #endSession(): void {
    this.#ending.abort(new Error('the session has ended'));
    this.#ending = new AbortController();
    this.#session = this.#inspection = this.#barrier = undefined;
  }

  #fail(reason: string | undefined, { isClaimed }: WatchGoal): number {
    const { failure } = this.#view;
    const lapMs = this.#lap();
    const ms = failure ? failure.ms + lapMs : 0;
    if (reason !== undefined && reason !== failure?.reason)
      this.#modules.log.debug('cannot watch a database, retrying', { volume: this.#opts.volume, reason });
    this.#view = { ...this.#view, seen: undefined, pace: undefined, failure: { ms, reason } };
    return isClaimed ? ITERATION_MS : Math.min(RETRY_MS_MAX, ITERATION_MS + ms / 10);
  }

  /** Returns whether the task is paused. The count of pauses leaves out those of `docker pause`. */
  #notePause(): boolean {
    const isPaused = this.#modules.task.pauses() === undefined;
    if (isPaused) this.#last = { ...this.#last, pauses: undefined };
    return isPaused;
  }

  /** Returns the time since the last call; 0 if the task was paused meanwhile. */
  #lap(): number {
    const before = this.#last;
    this.#last = { atMs: this.#modules.clock.monotonicMs(), pauses: this.#modules.task.pauses() };
    return before.pauses !== undefined && before.pauses === this.#last.pauses
      ? this.#last.atMs - before.atMs
      : 0;
  }

  async #act(session: ServerSession, goal: WatchGoal): Promise<Observation> {
    for (let count = 0; count < ACTIONS_MAX; count++) {
      const seen = await this.#observe(session);
      const { isClean } = this.#view;
      const action = nextAction(
        this.#modules.record(),
        { ...goal, password: this.#password },
        { ...seen, isClean },
      );
      if (action === undefined) return seen;
      await this.#apply(session, action);
    }
    throw new Error(`the database still lacks Shoal's setup after ${ACTIONS_MAX} changes`);
  }

  async #apply(session: ServerSession, action: SourceAction): Promise<void> {
    const { store, record, log } = this.#modules;
    if (action.kind === 'store') return await store(action.record);
    log.info('changing the setup of a database', { ...this.#opts, change: action.kind });
    this.#inspection = undefined;
    if (action.kind === 'drop') return await this.#bounded(session.dropSlots(action.which));
    if (action.kind === 'set-up') return await this.#bounded(session.setUp(action.password, action));
    await this.#bounded(session.clean());
    await store({ ...record(), isTouched: undefined, dataSubpath: undefined });
    this.#view = { ...this.#view, isClean: true };
  }

  async #observe(session: ServerSession): Promise<Observation> {
    const { task, clock, isFollowedVolume, freeBytes } = this.#modules;
    const { term, waitsFor } = this.#modules.record();
    const progress = await this.#bounded(session.progress());
    const key = `${term} ${progress.waitsFor} ${progress.slot === undefined}`;
    if (this.#inspection?.key !== key || clock.monotonicMs() - this.#inspection.atMs >= INSPECT_EVERY_MS) {
      if (progress.waitsFor !== waitsFor?.chainId) {
        await this.#bounded(session.reload());
        if (this.#inspection?.key !== key) this.#quickIterations = QUICK_ITERATIONS;
      }
      this.#inspection = { facts: await this.#bounded(session.inspect()), atMs: clock.monotonicMs(), key };
    }
    const { facts } = this.#inspection;
    const mounts = task.mounts.map((each) =>
      each.volume && isFollowedVolume(each.volume) ? each : { destination: each.destination },
    );
    const found = placesOf(this.#opts.volume, facts, mounts);
    const [places, misplaced] = 'obstacle' in found ? [undefined, found.obstacle] : [found, undefined];
    const retainedBytes = progress.slot?.retainedBytes ?? 0;
    return {
      ...{ facts, progress, places },
      obstacle: task.hasSetting ? (facts.obstacle ?? misplaced) : NOT_LABELLED,
      isOverfull:
        retainedBytes > 0 &&
        isOverfull(retainedBytes, await freeBytes(places?.logPlace.volume ?? this.#opts.volume)),
    };
  }

  /** Confirms the term when commits wait from some position on, and the follower has the log up to there. */
  #maybeConfirm(
    session: ServerSession,
    { progress, facts, obstacle }: Observation,
    { isJoining }: WatchGoal,
  ): void {
    const { term, waitsFor } = this.#modules.record();
    const isWaiting = waitsFor?.taskId === this.#view.taskId && progress.waitsFor === waitsFor.chainId;
    if (!isJoining || !isWaiting || obstacle !== undefined || facts.claimObstacle !== undefined) return;
    if (this.#barrier?.term !== term) this.#beginBarrier(session, term);
    const { position = Number.POSITIVE_INFINITY } = this.#barrier ?? {};
    if (progress.slot?.isAwaited && progress.slot.position >= position)
      this.#view = { ...this.#view, confirmedTerm: term };
  }

  #beginBarrier(session: ServerSession, term: number): void {
    const { wake, log } = this.#modules;
    const barrier: { term: number; position?: number } = { term };
    this.#barrier = barrier;
    session.barrier().then(
      (position) => {
        barrier.position = position;
        this.#quickIterations = QUICK_ITERATIONS;
        wake();
      },
      (err: unknown) => {
        if (this.#barrier !== barrier) return;
        log.warn('cannot confirm that commits wait, retrying', { volume: this.#opts.volume, err });
        this.#barrier = undefined;
      },
    );
  }

  /** Rejects if the server does not respond in time, or the watch ends. */
  async #bounded<T>(work: Promise<T>): Promise<T> {
    const { clock } = this.#modules;
    const late = new AbortController();
    let leftMs = RESPONSE_MS_MAX;
    const tick = (): void => {
      if (!this.#notePause()) leftMs -= ITERATION_MS;
      if (leftMs > 0) cancel = clock.timer(ITERATION_MS, tick);
      else
        late.abort(
          new Error(
            `the server has not responded for ${RESPONSE_MS_MAX / 1_000} s: see the logs of its service`,
          ),
        );
    };
    let cancel = clock.timer(ITERATION_MS, tick);
    try {
      return await untilAborted(work, AbortSignal.any([late.signal, this.#ending.signal]));
    } finally {
      cancel();
    }
  }
}
