import type { RequestSummaryView } from '#proto/api/ingress.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Random } from '#proto/base/random.ts';
import type { AccessSummaryRequest } from '#proto/gen/shoal.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { isDead } from '#scheduler/slots.ts';
import type { EventBatch, Store } from '../../store/view.ts';
import { type AccessLogQuery, readAccessLogs } from './access-logs.ts';
import { wholeLines, withClosedLines } from './lines.ts';
import { StreamMerger } from './merge.ts';
import type { LogOpts, LogRecord, LogSelector } from './records.ts';
import { summarizeRequests } from './request-summary.ts';
import { errorLine, type LogSearchQuery, searchLogs } from './search.ts';
import { type TaskSourceModules, taskRecords } from './task-source.ts';

export interface LogBrokerModules {
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly dialer: Pick<RpcDialer, 'client'>;
  readonly clock: Clock;
  readonly random: Random;
}

/** Tasks read at the same time for one request. */
const SOURCES_MAX = 500;
/** Limit on the reasons for missing output that a response lists; every task may have a reason of its own. */
const REASONS_MAX = 20;
/** For one user. Each search takes one of the 16 threads of every node, which all users and the export share. */
const SEARCHES_MAX = 5;

const SUMMARY_MS = 3_600_000;

type SummaryQuery = Omit<AccessSummaryRequest, 'sinceMs' | 'untilMs'> &
  Readonly<Record<'sinceMs' | 'untilMs', number | undefined>>;

/** A line of output, or the final list of reasons why some output is missing. */
export type LogPiece = LogRecord | { readonly gaps: readonly string[] };

/** Merges the output of tasks from the nodes on which they run, in order of time. */
export class LogBroker {
  readonly #modules: LogBrokerModules;
  /** The name of the caller of each open search. */
  readonly #searchers: string[] = [];

  constructor(modules: LogBrokerModules) {
    this.#modules = modules;
  }

  /**
   * Yields the output of all tasks of a service, or of one task. With `follow`, continues with new output and new tasks
   * until the service or task is removed or the signal aborts; an unreachable node is reported as a line of output.
   * Without `follow`, ends with the reasons for missing output, also if nodes do not respond.
   */
  async *read(
    selector: LogSelector,
    opts: LogOpts,
    signal?: AbortSignal,
  ): AsyncGenerator<readonly LogPiece[]> {
    const over = new AbortController();
    const stop = signal === undefined ? over.signal : AbortSignal.any([signal, over.signal]);
    const reading = new Reading(opts, { ...this.#modules, signal: stop });
    const unfollow = opts.follow ? this.#follow(reading, selector) : undefined;
    try {
      reading.start(chosenTasks(tasksOf(this.#modules.store, selector)));
      if (!opts.follow || 'taskId' in selector) reading.merge.close();
      const records = reading.merge.records(stop);
      yield* opts.asWritten ? records : wholeLines(records);
      if (!hasGapLines(opts) && reading.gaps.size > 0)
        yield [{ gaps: [...reading.gaps].slice(0, REASONS_MAX) }];
    } finally {
      unfollow?.();
      over.abort(new Error('the client has disconnected'));
    }
  }

  /** See `readAccessLogs`. */
  readAccessLogs(query: AccessLogQuery, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    return readAccessLogs(query, this.#modules, signal);
  }

  /** See `summarizeRequests`. Without `sinceMs`, it counts the last hour of the range. */
  summarizeRequests(query: SummaryQuery, signal: AbortSignal): Promise<RequestSummaryView> {
    const { untilMs = Number.MAX_SAFE_INTEGER } = query;
    const { sinceMs = Math.min(untilMs, this.#modules.clock.wallMs()) - SUMMARY_MS } = query;
    return summarizeRequests({ ...query, sinceMs, untilMs }, this.#modules, signal);
  }

  /** See `searchLogs`. A search above the caller's limit gives only an error line. */
  async *search(query: LogSearchQuery, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const { name, rights } = query.caller;
    if (!rights.isAdministrator && this.#searchers.filter((each) => each === name).length >= SEARCHES_MAX)
      return yield errorLine(`you have ${SEARCHES_MAX} searches open on this manager: end one`);
    this.#searchers.push(name);
    try {
      yield* searchLogs(query, this.#modules, signal);
    } finally {
      this.#searchers.splice(this.#searchers.indexOf(name), 1);
    }
  }

  #follow(reading: Reading, selector: LogSelector): (() => void) | undefined {
    if ('taskId' in selector) return undefined;
    const { serviceId } = selector;
    return this.#modules.store.subscribe(({ events }: EventBatch) => {
      for (const event of events) {
        if (event.table === 'task') reading.hear(event, serviceId);
        if (event.table === 'service' && event.id === serviceId && event.row === undefined)
          reading.merge.close();
      }
    });
  }
}

/** Whether missing output is reported as a line of output, instead of at the end. */
function hasGapLines({ follow, asWritten }: LogOpts): boolean {
  return follow && !asWritten;
}

function tasksOf(store: Pick<Store, 'view'>, selector: LogSelector): readonly Task[] {
  const { tasks } = store.view();
  if ('serviceId' in selector) return tasks.byService(selector.serviceId);
  const task = tasks.get(selector.taskId);
  return task === undefined ? [] : [task];
}

/** Sorts running tasks before ended ones, and the newest first. */
function chosenTasks(tasks: readonly Task[]): readonly Task[] {
  return [...tasks].sort((a, b) => Number(isDead(a)) - Number(isDead(b)) || b.createdAtMs - a.createdAtMs);
}

/** One request for logs: the tasks it reads, and the reasons for missing output. */
class Reading {
  readonly merge: StreamMerger<LogRecord>;
  readonly gaps = new Set<string>();
  readonly #opts: LogOpts;
  readonly #modules: LogBrokerModules & { readonly signal: AbortSignal };
  readonly #seen = new Set<TaskId>();

  constructor(opts: LogOpts, modules: LogBrokerModules & { readonly signal: AbortSignal }) {
    this.#opts = opts;
    this.#modules = modules;
    this.merge = new StreamMerger(modules);
  }

  start(tasks: readonly Task[]): void {
    for (const task of tasks) this.#add(task, this.#opts);
    const left = tasks.length - this.#seen.size;
    if (left > 0) this.gaps.add(`${left} more tasks are left out: at most ${SOURCES_MAX} are read at a time`);
  }

  /** Handles a change of a task. A new task is read from its beginning, regardless of `tail`. */
  hear({ id, row }: { readonly id: string; readonly row?: Task }, serviceId: ServiceId): void {
    const { tail: _, ...opts } = this.#opts;
    if (row === undefined) this.#seen.delete(id as TaskId);
    else if (row.serviceId === serviceId) this.#add(row, opts);
  }

  #add(task: Task, opts: LogOpts): void {
    if (this.merge.size >= SOURCES_MAX || this.#seen.has(task.id)) return;
    this.#seen.add(task.id);
    this.merge.add(this.#ofStoredTask(task, this.#records(task, opts)));
  }

  /**
   * Passes `batches` on, unless the task was deleted from the store before its first record: the Docker CLI inspects the
   * task of each record, and exits if the task is missing.
   */
  async *#ofStoredTask(
    { id }: Task,
    batches: AsyncIterable<readonly LogRecord[]>,
  ): AsyncGenerator<readonly LogRecord[]> {
    let isFirst = true;
    for await (const records of batches) {
      if (isFirst && this.#modules.store.view().tasks.get(id) === undefined) return;
      isFirst = false;
      yield records;
    }
  }

  async *#records(task: Task, opts: LogOpts): AsyncGenerator<readonly LogRecord[]> {
    const gaps: LogRecord[] = [];
    const onGap = (source: Task, reason: string): void => {
      this.gaps.add(reason);
      if (hasGapLines(opts) && source.nodeId !== undefined) gaps.push(this.#gapRecord(source, reason));
    };
    const modules: TaskSourceModules = { ...this.#modules, onGap };
    yield* withClosedLines(taskRecords(task.id, opts, modules, this.#modules.signal));
    if (gaps.length > 0) yield gaps;
  }

  /** Reports missing output as a line on the task's stderr, because a client with `follow` would stop at an error frame. */
  #gapRecord({ id, serviceId, nodeId }: Task, reason: string): LogRecord {
    const wallMs = Math.floor(this.#modules.clock.wallMs());
    return {
      taskId: id,
      serviceId,
      nodeId: nodeId as LogRecord['nodeId'],
      stderr: true,
      at: new Date(wallMs).toISOString(),
      atNs: BigInt(wallMs) * 1_000_000n,
      data: Buffer.from(`shoal: the output of this task can't be read: ${reason}\n`),
    };
  }
}
