import { existsSync, statSync } from 'node:fs';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { Mutex } from '#proto/base/mutex.ts';
import { databaseFiles } from './block-store.ts';
import type { KeptLogLimits } from './limits.ts';
import { type FileKey, LogQueue } from './queue.ts';
import { loggedTaskOf, type PresentTask } from './tasks.ts';
import { LogThread } from './thread.ts';

/** Fewer bytes wait for `SMALL_DELAY_MS`, because a thread costs more than they do. Searches read the queue, too. */
const WORTHWHILE_BYTES = 1024 * 1024;
const SMALL_DELAY_MS = 60_000;
/** Time for conmon to open its next file. */
const REOPEN_MS = 200;
const THREAD_IDLE_MS = 10_000;
/** Old blocks are removed in batches: at this interval, or at half their age if that is less. */
const AGE_CHECK_MS = 3_600_000;

export interface KeeperOpts {
  readonly folder: string;
  readonly limits: KeptLogLimits;
}

export interface KeeperModules {
  readonly clock: Clock;
  readonly log: Log;
  readonly presentTasks: () => readonly PresentTask[];
}

/** Queues log files, and has a thread compress them. The thread exists only while there is work. */
export class LogKeeper implements AsyncDisposable {
  readonly #opts: KeeperOpts;
  readonly #modules: KeeperModules;
  readonly #queue: LogQueue;
  readonly #rounds = new Mutex();
  #thread: LogThread | undefined;
  #addedBytes = 0;
  /** The next round, at a monotonic time. */
  #next: { readonly atMs: number; readonly cancel: () => void } | undefined;
  #cancelIdle: (() => void) | undefined;
  #isActive = false;

  constructor(opts: KeeperOpts, modules: KeeperModules) {
    this.#opts = opts;
    this.#modules = modules;
    this.#queue = new LogQueue(opts.folder);
  }

  /** Must be called when the engine knows its containers. */
  start(): void {
    this.#isActive = true;
    // The limits may have changed.
    if (existsSync(databaseFiles(this.#opts.folder)[0])) this.#schedule(SMALL_DELAY_MS);
    try {
      this.#queue.removeLeftovers();
      this.#noteAdded(this.#queue.list().reduce((sum, key) => sum + this.#queue.sizeOf(key), 0));
    } catch (err) {
      this.#modules.log.warn('cannot resume the queue of kept logs', { err });
    }
  }

  /** Takes the newest log file of a task's container before it is renamed or deleted. A failure is logged, and loses the file. */
  keep(container: Parameters<typeof loggedTaskOf>[0], path: string): void {
    const task = loggedTaskOf(container);
    if (task === undefined || this.#opts.limits.bytesMax === 0) return;
    try {
      this.#noteAdded(this.#queue.add(task, path));
    } catch (err) {
      this.#modules.log.warn('cannot keep the log of a task', { task: task.id, err });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isActive = false;
    this.#next?.cancel();
    await this.#endThread();
    await this.#rounds.run(() => Promise.resolve());
  }

  #noteAdded(bytes: number): void {
    this.#addedBytes += bytes;
    if (bytes > 0) this.#schedule(this.#addedBytes >= WORTHWHILE_BYTES ? REOPEN_MS : SMALL_DELAY_MS);
  }

  #schedule(afterMs: number): void {
    const { clock } = this.#modules;
    const atMs = clock.monotonicMs() + afterMs;
    if (!this.#isActive || (this.#next && this.#next.atMs <= atMs)) return;
    this.#next?.cancel();
    this.#next = { atMs, cancel: clock.timer(afterMs, () => void this.#rounds.run(() => this.#round())) };
  }

  async #round(): Promise<void> {
    if (!this.#isActive) return;
    this.#cancelIdle?.();
    this.#next?.cancel();
    [this.#next, this.#addedBytes] = [undefined, 0];
    try {
      await this.#compress();
    } catch (err) {
      // Without a thread, the keeper is being stopped.
      if (this.#thread) this.#modules.log.error('cannot compress the logs of tasks, retrying', { err });
      await this.#endThread();
      this.#schedule(SMALL_DELAY_MS);
    }
  }

  async #compress(): Promise<void> {
    const { clock, log } = this.#modules;
    const { ageMsMax } = this.#opts.limits;
    this.#thread ??= new LogThread();
    const queued = this.#queue.list();
    const files = this.#completeFiles(queued);
    const { hasMore, oldestMs, losses } = await this.#thread.call('compress', {
      ...this.#opts,
      files,
      nowMs: clock.wallMs(),
    });
    for (const lost of new Set(losses)) log.warn('cannot keep some logs of tasks', { lost });
    if (hasMore) this.#schedule(0);
    if (files.length < queued.length) this.#schedule(THREAD_IDLE_MS / 2);
    if (oldestMs !== undefined)
      this.#schedule(Math.max(oldestMs + ageMsMax - clock.wallMs(), Math.min(AGE_CHECK_MS, ageMsMax / 2)));
    if (this.#isActive) this.#cancelIdle = clock.timer(THREAD_IDLE_MS, () => void this.#endThread());
  }

  /** conmon writes to a rotated file until it has created the next one. */
  #completeFiles(queued: readonly FileKey[]): FileKey[] {
    const running = this.#modules.presentTasks().filter(({ isRunning }) => isRunning);
    const paths = new Map(running.map(({ task, path }) => [task.id, path]));
    const newest = new Map(queued.map((key) => [key.taskId, key]));
    const inodeOf = (path: string): bigint | undefined =>
      statSync(path, { bigint: true, throwIfNoEntry: false })?.ino;
    return queued.filter((key) => {
      const path = paths.get(key.taskId);
      if (path === undefined) return true;
      const current = inodeOf(path);
      return current === undefined
        ? newest.get(key.taskId) !== key
        : current !== inodeOf(this.#queue.pathOf(key));
    });
  }

  async #endThread(): Promise<void> {
    const thread = this.#thread;
    this.#cancelIdle?.();
    this.#thread = undefined;
    await thread?.[Symbol.asyncDispose]();
  }
}
