import type { FoundLine, LineConditions, TaskSelection } from '#proto/types/log-search.ts';
import { BlockStore, type StoredTask } from '../block-store.ts';
import { LogQueue } from '../queue.ts';
import type { FileSpans } from '../spans.ts';
import { EARLIEST, LATEST, later, type Stamp, stampOfMs, stampOfNs } from '../stamps.ts';
import { type LoggedTask, type PresentTask, type TaskFilter, taskFilter } from '../tasks.ts';
import { Cursor } from './cursor.ts';
import { type LineFilter, lineFilter } from './line-filter.ts';
import { type Line, textOf } from './line-parser.ts';
import { StepPool } from './step-pool.ts';
import { seekTail } from './tail.ts';
import { type LogPlaces, TaskLog } from './task-log.ts';

export interface LogQuery extends TaskSelection, LineConditions {
  /** The id of the only selected task. It spares the search through all tasks. */
  readonly taskId?: string;
  readonly follow: boolean;
  readonly sinceNs?: bigint;
  readonly untilNs?: bigint;
  /** Number of last selected lines, of all tasks together. */
  readonly tail?: number;
  /** If given, the data of a record is a `FoundLine` in JSON with this name of the node. Otherwise it is the line as written. */
  readonly node?: string;
}

/** A selected line. Without data, it only tells that all older lines were sent. */
export interface FoundRecord {
  /** RFC 3339. */
  readonly at: string;
  readonly stderr: boolean;
  readonly data: Uint8Array;
  /** Lines from before the search follow. */
  readonly isBacklog: boolean;
  /** The data is a warning in JSON. */
  readonly isWarning?: true;
}

export interface StepFacts {
  /** The tasks that have a container; at least the selected ones. */
  readonly present: readonly PresentTask[];
  readonly nowMs: number;
  /** The step ends after about this time. */
  readonly workMs: number;
}

export interface StepResult {
  readonly records: readonly FoundRecord[];
  /** All lines up to a recent time were returned. With `follow`, the next step continues from there. */
  readonly isAtEnd: boolean;
  /** What the step has scanned, by the id of the task. Later searches need not repeat it. */
  readonly spans: ReadonlyMap<string, FileSpans>;
}

const STEP_BYTES = 128 * 1024;
/** Lines that are further ahead were written before the clock was set back, and do not wait for their time. */
const AHEAD_MS_MAX = 60_000;
/** How long a line may take from its time to its file. */
const WRITE_MS_MAX = 5_000;
const NO_DATA = new Uint8Array();
const ENCODER = new TextEncoder();

/**
 * A scan through the logs of tasks, in short synchronous steps. It lists each log once, or follows in rounds that each merge
 * the lines up to the time at which they began. Both end even if a task writes faster than the search reads.
 */
export class LogSearch implements Disposable {
  readonly #folder: string;
  readonly #query: LogQuery;
  readonly #isSelected: TaskFilter;
  readonly #matches: LineFilter;
  readonly #until: Stamp;
  readonly #places: LogPlaces;
  #since: Stamp;
  /** For lines that are written while the search follows. A beginning in the past does not apply: the clock may be set before it. */
  #newSince: Stamp | undefined;
  #scanned = new Map<string, FileSpans>();
  #store: BlockStore | undefined;
  #present = new Map<string, PresentTask>();
  #cursors = new Map<string, Cursor>();
  #round: Generator<FoundRecord | undefined, void> | undefined;
  #nowMs = 0;
  #ahead = LATEST;
  /** The beginning of the last complete round. */
  #lastRoundMs: number | undefined;
  #progress = EARLIEST;
  #pool = new StepPool();

  constructor(folder: string, query: LogQuery, spans: ReadonlyMap<string, FileSpans> = new Map()) {
    const { sinceNs, untilNs } = query;
    this.#folder = folder;
    this.#query = query;
    this.#isSelected = taskFilter(query);
    this.#matches = lineFilter(query);
    this.#since = sinceNs === undefined ? EARLIEST : stampOfNs(sinceNs);
    this.#until = untilNs === undefined ? LATEST : stampOfNs(untilNs);
    this.#places = {
      present: (id) => this.#present.get(id),
      queue: new LogQueue(folder),
      store: () => (this.#store ??= BlockStore.forReading(this.#folder)),
      spansOf: (id) => spans.get(id),
      noteSpans: (id, scanned) => this.#scanned.set(id, scanned),
    };
  }

  isKept(taskId: string): boolean {
    const { queue, store } = this.#places;
    return queue.list().some((key) => key.taskId === taskId) || Boolean(store()?.tasksWithId(taskId).length);
  }

  step({ present, nowMs, workMs }: StepFacts): StepResult {
    this.#present = new Map(present.map((one) => [one.task.id, one]));
    [this.#nowMs, this.#ahead] = [nowMs, stampOfMs(nowMs + AHEAD_MS_MAX)];
    [this.#pool, this.#scanned] = [new StepPool(), new Map()];
    this.#round ??= this.#runRound();
    const endMs = performance.now() + workMs;
    const records: FoundRecord[] = [];
    for (let bytes = 0; bytes < STEP_BYTES;) {
      const { done, value } = this.#round.next();
      if (done) {
        this.#round = undefined;
        return { records, isAtEnd: true, spans: this.#scanned };
      }
      if (value !== undefined) bytes += value.data.length + value.at.length;
      if (value !== undefined) records.push(value);
      else if (performance.now() >= endMs) break;
    }
    if (this.#lastRoundMs === undefined) records.push(markAt(this.#progress, true));
    return { records, isAtEnd: false, spans: this.#scanned };
  }

  [Symbol.dispose](): void {
    this.#store?.[Symbol.dispose]();
  }

  /** Yields the lines of a round, and undefined after each block. */
  *#runRound(): Generator<FoundRecord | undefined, void> {
    const beganMs = this.#nowMs;
    const end = stampOfMs(beganMs + 1);
    const isLate = (at: Stamp): boolean => this.#query.follow && at >= end && at < this.#ahead;
    const isBacklog = this.#lastRoundMs === undefined;
    this.#newSince ??= this.#since > end ? this.#since : EARLIEST;
    this.#updateCursors(this.#newSince);
    let skipped = isBacklog ? yield* this.#applyTail(end, isLate) : 0;
    for (const found of this.#merged(isLate))
      yield found === undefined || (found.line.at === this.#since && skipped-- > 0)
        ? undefined
        : this.#recordOf(found.task, found.line, isBacklog);
    yield* this.#damageWarnings(isBacklog);
    if (isBacklog) yield markAt(end, false);
    this.#lastRoundMs = beganMs;
  }

  #damageWarnings(isBacklog: boolean): FoundRecord[] {
    const { node } = this.#query;
    const damaged = this.#store?.takeDamaged() ?? [];
    if (node === undefined) return [];
    return damaged.map(({ taskId, bytes }) => {
      const warning = `${Math.ceil(bytes / 1024)} KiB of the kept log of task ${taskId} on node ${node} are damaged, and were not searched: check the node's disk`;
      return {
        ...markAt(this.#progress, isBacklog),
        data: ENCODER.encode(`${JSON.stringify({ warning, node })}\n`),
        isWarning: true,
      };
    });
  }

  /** Lists the tasks that may have new lines, in the order of `TaskLog`'s places. */
  #updateCursors(newSince: Stamp): void {
    const { queue } = this.#places;
    const present = [...this.#present.values()].map(({ task }) => task);
    const { taskId } = this.#query;
    const queued = queue
      .list()
      .flatMap((key) => ((taskId ?? key.taskId) === key.taskId && queue.taskOf(key)) || []);
    const cursorOf = ({ task, first }: StoredTask, earliest: Stamp): [string, Cursor] => {
      const range = { earliest, latest: this.#until };
      const opts = { query: this.#query, matches: this.#matches, first, range, newSince };
      return [
        task.id,
        this.#cursors.get(task.id) ?? new Cursor(task, new TaskLog(task.id, this.#places), opts),
      ];
    };
    const unstoredSince = this.#lastRoundMs === undefined ? this.#since : newSince;
    this.#cursors = new Map([
      ...this.#storedTasks().map((stored) => cursorOf(stored, this.#since)),
      ...[...queued, ...present]
        .filter((task) => this.#isSelected(task))
        .map((task) => cursorOf({ task, first: EARLIEST }, unstoredSince)),
    ]);
  }

  #storedTasks(): StoredTask[] {
    const { taskId } = this.#query;
    const store = this.#places.store();
    if (taskId !== undefined) return store?.tasksWithId(taskId) ?? [];
    const recent = this.#lastRoundMs === undefined ? EARLIEST : stampOfMs(this.#lastRoundMs - WRITE_MS_MAX);
    return store?.tasksSince(later(recent, this.#since), this.#isSelected) ?? [];
  }

  /** Moves the beginning to the last `tail` lines. Returns the number of lines to skip there. */
  *#applyTail(end: Stamp, isLate: (at: Stamp) => boolean): Generator<undefined, number> {
    const { tail: count } = this.#query;
    if (count === undefined) return 0;
    const since = count === 0 ? later(end, this.#since) : this.#since;
    const accepts = (line: Line): boolean => line.at <= this.#until && this.#matches(line);
    // With the newest tasks first, one block of each other task shows that it is too old.
    const start = yield* seekTail([...this.#cursors.values()].reverse(), { count, since, isLate, accepts });
    this.#since = start.since;
    // The managers cut the surplus, because they count the lines of context, too.
    return this.#query.before || this.#query.after ? 0 : start.skipped;
  }

  /** Yields the lines of all cursors by time. A cursor reads when its bound is reached, so tasks that never overlap share memory. */
  *#merged(isLate: (at: Stamp) => boolean): Generator<{ task: LoggedTask; line: Line } | undefined> {
    const queue = [...this.#cursors.values()].sort((a, b) => (a.bound > b.bound ? -1 : 1));
    if (!this.#query.follow) this.#cursors.clear();
    for (let cursor = queue.pop(); cursor !== undefined; cursor = queue.pop()) {
      if (isLate(cursor.bound)) continue;
      if (cursor.bound > this.#progress && cursor.bound < this.#ahead) this.#progress = cursor.bound;
      const line = cursor.take();
      const goesOn = line !== undefined || (yield* cursor.readMore());
      if (goesOn) insertByBound(queue, cursor);
      yield line && { task: cursor.task, line };
    }
  }

  #recordOf(task: LoggedTask, line: Line, isBacklog: boolean): FoundRecord {
    const { node } = this.#query;
    const data =
      node === undefined
        ? this.#pool.encode(line.hasNewline ? `${line.bytes}\n` : line.bytes, 'latin1')
        : this.#pool.encode(`${JSON.stringify(foundLine(node, task, line))}\n`, 'utf8');
    return { at: `${line.at}Z`, stderr: line.isStderr, data, isBacklog };
  }
}

function foundLine(node: string, { project, stack, service, name }: LoggedTask, line: Line): FoundLine {
  return {
    ...{ time: `${line.contextAt ?? line.at}Z`, node },
    ...(project !== undefined && { project }),
    ...(stack !== undefined && { stack }),
    ...{ service, task: name, stream: line.isStderr ? 'stderr' : 'stdout', text: textOf(line) },
    ...(line.contextAt !== undefined && { context: true }),
  };
}

function markAt(at: Stamp, isBacklog: boolean): FoundRecord {
  return { at: `${at || stampOfMs(0)}Z`, stderr: false, data: NO_DATA, isBacklog };
}

/** The queue is sorted with the lowest bound last. A cursor that was just read belongs near that end. */
function insertByBound(queue: Cursor[], cursor: Cursor): void {
  const { bound } = cursor;
  queue.splice(queue.findLastIndex((other) => other.bound >= bound) + 1, 0, cursor);
}
