import { statSync } from 'node:fs';
import { timerWithoutStalls } from '#proto/base/clock.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import { databaseFiles } from './block-store.ts';
import { type KeeperModules, type KeeperOpts, LogKeeper } from './keeper.ts';
import { LogQueue } from './queue.ts';
import type { FoundRecord, LogQuery, StepFacts, StepResult } from './search/search.ts';
import type { FileSpans } from './spans.ts';
import { taskFilter } from './tasks.ts';
import { LogThread, type SearchStep } from './thread.ts';

/** Each search has a thread of about 10 MiB. */
const SEARCHES_MAX = 16;
/** A step of a search takes `STEP_MS` and one block more. Managers wait 10 s for a node. */
const STEP_MS = 100;
const STEP_MS_MAX = 6_000;
const MAIN_THREAD_STEP_MS = 2;
const FOLLOW_EVERY_MS = 250;
/** The start of a thread takes longer than most searches, and users refine a search several times. */
const SPARE_MS = 30_000;

/** The output of this node's tasks, present and removed. */
export class KeptLogs implements AsyncDisposable {
  readonly keeper: LogKeeper;
  readonly #folder: string;
  readonly #modules: KeeperModules;
  readonly #searches = new Set<LogThread>();
  /** The thread of a search that has finished, and the function that cancels its end. */
  #spare: { readonly thread: LogThread; readonly cancel: () => void } | undefined;
  /** By the id of the task. It outlives the threads that scan for it. */
  readonly #spans = new Map<string, FileSpans>();

  constructor(opts: KeeperOpts, modules: KeeperModules) {
    this.keeper = new LogKeeper(opts, modules);
    this.#folder = opts.folder;
    this.#modules = modules;
  }

  /** Returns the size of the store and the queue on disk. */
  bytes(): number {
    const queue = new LogQueue(this.#folder);
    const paths = [...databaseFiles(this.#folder), ...queue.list().map((key) => queue.pathOf(key))];
    // A file with a second link counts for its container.
    const files = paths.map((path) => statSync(path, { throwIfNoEntry: false }));
    return files.reduce((sum, file) => sum + (file?.nlink === 1 ? file.size : 0), 0);
  }

  /**
   * Yields the selected lines in order of time, in batches, and reads no faster than they are taken. With `follow`, continues
   * with new lines and new tasks. Throws INVALID_ARGUMENT if the pattern takes too long.
   */
  async *search(query: LogQuery, signal: AbortSignal): AsyncGenerator<readonly FoundRecord[]> {
    if (this.#searches.size >= SEARCHES_MAX)
      throw new ShoalError(
        'RESOURCE_EXHAUSTED',
        `${SEARCHES_MAX} searches are running on it: end one, or try again later`,
      );
    await using stack = new AsyncDisposableStack();
    const thread = this.#takeSpare() ?? new LogThread();
    let isFinished = false;
    stack.defer(() =>
      isFinished && thread.isAlive ? this.#keepSpare(thread) : thread[Symbol.asyncDispose](),
    );
    this.#searches.add(thread);
    const end = (): void => void thread.end(signal.reason as Error);
    signal.addEventListener('abort', end);
    stack.defer(() => {
      signal.removeEventListener('abort', end);
      this.#searches.delete(thread);
    });
    let first: Pick<SearchStep, 'start'> = {
      start: { folder: this.#folder, query, spans: this.#spansFor(query) },
    };
    yield* this.#steps(query, STEP_MS, signal, (facts) => {
      const cancel = timerWithoutStalls(
        this.#modules.clock,
        STEP_MS_MAX,
        () => void thread.end(tooSlow(query)),
      );
      const result = thread.call('search', { ...first, ...facts }).finally(cancel);
      first = {};
      return result;
    });
    isFinished = true;
  }

  /**
   * Yields the output of a task whose container was removed. Throws NOT_FOUND if there is none. One request may read hundreds of
   * tasks, so this takes short turns in the main thread instead of a thread for each.
   */
  async *ofRemovedTask(
    taskId: string,
    range: Pick<LogQuery, 'sinceNs' | 'untilNs' | 'tail'>,
    signal: AbortSignal,
  ): AsyncGenerator<readonly FoundRecord[]> {
    const { LogSearch } = await import('./search/search.ts');
    const query = { ...range, taskId, names: [taskId], follow: false };
    using search = new LogSearch(this.#folder, query);
    if (!search.isKept(taskId))
      throw new ShoalError('NOT_FOUND', `no container of task ${taskId} is on this node`);
    yield* this.#steps(query, MAIN_THREAD_STEP_MS, signal, async (facts) => {
      await yieldToEventLoop();
      return search.step(facts);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const stopped = new ShoalError('UNAVAILABLE', 'the daemon is stopping');
    await Promise.all([
      this.keeper[Symbol.asyncDispose](),
      this.#takeSpare()?.end(stopped),
      ...this.#searches.values().map((one) => one.end(stopped)),
    ]);
  }

  #takeSpare(): LogThread | undefined {
    const spare = this.#spare;
    this.#spare = undefined;
    spare?.cancel();
    return spare?.thread;
  }

  async #keepSpare(thread: LogThread): Promise<void> {
    const end = async (): Promise<void> => await this.#takeSpare()?.[Symbol.asyncDispose]();
    const earlier = end();
    this.#spare = { thread, cancel: this.#modules.clock.timer(SPARE_MS, () => void end()) };
    await earlier;
  }

  /** Returns what is known of the selected tasks, and forgets the tasks that have no container. */
  #spansFor(query: LogQuery): Map<string, FileSpans> {
    const present = new Map(this.#modules.presentTasks().map(({ task }) => [task.id, task]));
    const isSelected = taskFilter(query);
    const selected = new Map<string, FileSpans>();
    for (const [id, spans] of this.#spans) {
      const task = present.get(id);
      if (task === undefined) this.#spans.delete(id);
      else if (isSelected(task)) selected.set(id, spans);
    }
    return selected;
  }

  async *#steps(
    query: LogQuery,
    workMs: number,
    signal: AbortSignal,
    step: (facts: StepFacts) => Promise<StepResult>,
  ): AsyncGenerator<readonly FoundRecord[]> {
    const { clock, presentTasks } = this.#modules;
    const isSelected = taskFilter(query);
    for (;;) {
      signal.throwIfAborted();
      const present = presentTasks().filter(({ task }) => isSelected(task));
      const { records, isAtEnd, spans } = await step({ present, workMs, nowMs: clock.wallMs() });
      for (const { task } of present) {
        const scanned = spans.get(task.id);
        if (scanned) this.#spans.set(task.id, scanned);
      }
      if (records.length > 0) yield records;
      if (isAtEnd && !query.follow) return;
      if (isAtEnd) await clock.sleep(FOLLOW_EVERY_MS, signal);
    }
  }
}

function tooSlow({ pattern }: LogQuery): ShoalError {
  const time = `${STEP_MS_MAX / 1_000} s`;
  if (pattern === undefined)
    return new ShoalError('DEADLINE_EXCEEDED', `its disk has not responded for ${time}`);
  return invalid(
    `the regular expression ${pattern} takes more than ${time} for a few lines: write it without repetitions within repetitions`,
  );
}
