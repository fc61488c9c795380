import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { codeOf, messageOf } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import { transportFailureOf } from '#proto/rpc/status.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';
import type { Store } from '../../store/view.ts';
import { logAddrOf, nodeRecords, Position, RECONNECT } from './node-stream.ts';
import type { LogOpts, LogRecord } from './records.ts';

export interface TaskSourceModules {
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly dialer: Pick<RpcDialer, 'client'>;
  readonly clock: Clock;
  readonly random: Random;
  /** Called with the reason when some output is missing. */
  readonly onGap: (task: Task, reason: string) => void;
}

/** Interval at which a followed task is queried while its container has not started. */
const NOT_STARTED_MS = 200;
/** Failed connections in a row after which reading a task ends. */
const TRIES_MAX = 6;

/**
 * Yields the output of a task; with `follow` also new output until the task has ended. Reconnects after a broken
 * connection.
 */
export async function* taskRecords(
  id: TaskId,
  opts: LogOpts,
  modules: TaskSourceModules,
  signal: AbortSignal,
): AsyncGenerator<LogRecord[]> {
  const position = new Position();
  let tries = 0;
  while (!signal.aborted) {
    const place = placeOf(id, modules);
    if (place === 'gone') return;
    if (place === 'waiting') {
      if (!opts.follow) return;
      await changed(id, modules, signal);
      continue;
    }
    try {
      for await (const records of newRecords(place, opts, position, modules, signal)) {
        tries = 0;
        yield records;
      }
      // The stream of a container that has not started ends immediately: query it again.
      if (!opts.follow || place.task.status.state !== TaskState.Starting) return;
      await modules.clock.sleep(NOT_STARTED_MS, signal).catch(() => undefined);
    } catch (error) {
      if (signal.aborted) return;
      tries++;
      if (!(await isWorthAnotherTry(place, error, tries, opts, modules, signal))) return;
    }
  }
}

interface Place {
  readonly task: Task;
  readonly nodeId: NodeId;
  /** host:port of the log service of the task's node. */
  readonly addr: string;
}

/**
 * Returns where the output of a task can be read. `waiting`: the task has no node yet; `gone`: it has no output to
 * read.
 */
function placeOf(id: TaskId, { store, onGap }: TaskSourceModules): Place | 'waiting' | 'gone' {
  const view = store.view();
  const task = view.tasks.get(id);
  if (task === undefined) return 'gone';
  if (task.nodeId === undefined || task.status.state < TaskState.Starting) return 'waiting';
  const node = view.nodes.get(task.nodeId);
  const addr = node && logAddrOf(node);
  if (addr !== undefined) return { task, nodeId: task.nodeId, addr };
  // Output of a task that ended on a removed node is not reported as missing.
  if (node !== undefined || !isTerminal(task.status.state))
    onGap(task, `node ${task.nodeId} is not available`);
  return 'gone';
}

async function* newRecords(
  { task, nodeId, addr }: Place,
  { stdout, stderr, ...range }: LogOpts,
  position: Position,
  { dialer, clock }: TaskSourceModules,
  signal: AbortSignal,
): AsyncGenerator<LogRecord[]> {
  const client = dialer.client('NodeLogs', addr, 'node');
  const { id: taskId, serviceId } = task;
  const request = { taskId, stdout, stderr, wholeLines: position.isAtStart };
  const batches = nodeRecords(
    (wire, stop) => client.read({ ...request, ...wire }, { signal: stop }),
    position.resume(range),
    clock,
    signal,
  );
  for await (const batch of batches) {
    const records = batch.filter((record) => position.advance(record));
    if (records.length > 0)
      yield records.map(({ stderr, at, atNs, data }) => ({
        taskId,
        serviceId,
        nodeId,
        stderr,
        at,
        atNs,
        data,
      }));
  }
}

/** Waits before reconnecting. Returns false if reading should end instead. */
async function isWorthAnotherTry(
  { task }: Place,
  error: unknown,
  tries: number,
  { follow }: LogOpts,
  modules: TaskSourceModules,
  signal: AbortSignal,
): Promise<boolean> {
  const present = modules.store.view().tasks.get(task.id);
  const hasEnded = present === undefined || isTerminal(present.status.state);
  if (codeOf(error) === 'NOT_FOUND') {
    // The node has no container of this task: not created yet, or removed.
    if (!follow || hasEnded || tries > TRIES_MAX) return false;
  } else if (!follow || tries > TRIES_MAX) {
    modules.onGap(task, gapReason(task, error));
    return false;
  }
  await modules.clock.sleep(backoffMs(RECONNECT, tries - 1, modules.random), signal).catch(() => undefined);
  return !signal.aborted;
}

function gapReason({ id, nodeId }: Task, error: unknown): string {
  const code = codeOf(error);
  if (code === 'UNAVAILABLE' || code === 'DEADLINE_EXCEEDED')
    return `node ${nodeId} is not available: ${transportFailureOf(error)?.cause ?? messageOf(error)}`;
  return `node ${nodeId} cannot read the output of task ${id}: ${messageOf(error)}`;
}

/** Resolves when the task's row changes or the signal aborts. */
async function changed(id: TaskId, { store }: TaskSourceModules, signal: AbortSignal): Promise<void> {
  const wake = new WakeSignal();
  const stop = store.subscribe(({ events }) => {
    if (events.some((event) => event.table === 'task' && event.id === id)) wake.up();
  });
  try {
    await wake.wait(signal).catch(() => undefined);
  } finally {
    stop();
  }
}
