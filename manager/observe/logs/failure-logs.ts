import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { maskSecrets } from '#proto/base/text.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { LeaderInput } from '../../leader/loop.ts';
import type { Observations } from '../../orchestrator/controller.ts';
import type { Store, StoreView } from '../../store/view.ts';
import type { LogBroker } from './broker.ts';

interface FailureLogsModules extends LastLinesModules {
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly log: Log;
}

/** Reads the last log lines of the tasks that made deployments fail, and keeps them until the controller has stored them. */
export class FailureLogs implements LeaderInput {
  readonly #modules: FailureLogsModules;
  /** Undefined while a task's lines are being read. */
  readonly #lines = new Map<TaskId, readonly string[] | undefined>();

  constructor(modules: FailureLogsModules) {
    this.#modules = modules;
  }

  observations(): Pick<Required<Observations>, 'failureLogs'> {
    return { failureLogs: { get: (id) => this.#lines.get(id) } };
  }

  /** Reads only during the subscription. Calls `changed` when the lines of a task are there. */
  subscribe(changed: (affected: 'deployments') => void): () => void {
    const { store } = this.#modules;
    const ended = new AbortController();
    const follow = (): void => {
      const wanted = tasksWithoutLines(store.view());
      for (const id of this.#lines.keys()) if (!wanted.includes(id)) this.#lines.delete(id);
      for (const id of wanted)
        if (!this.#lines.has(id)) void this.#read(id, ended.signal).then(() => changed('deployments'));
    };
    const unsubscribe = store.subscribe(({ events }) => {
      if (events.some(({ table }) => table === 'deployment')) follow();
    });
    follow();
    return () => {
      unsubscribe();
      ended.abort(new Error('another manager leads'));
    };
  }

  async #read(task: TaskId, signal: AbortSignal): Promise<void> {
    this.#lines.set(task, undefined);
    const lines = await lastLinesOf(task, this.#modules, signal).catch((err: unknown) => {
      this.#modules.log.warn('cannot read the log of a failed task', { task, err });
      return [UNREAD];
    });
    if (this.#lines.has(task)) this.#lines.set(task, lines);
  }
}

function tasksWithoutLines({ deployments }: StoreView): TaskId[] {
  return [...deployments.unfinished.all()].flatMap(({ status: { failure } }) =>
    failure?.task && failure.logLines === undefined ? [failure.task.id] : [],
  );
}

/** Stands in place of the lines, so that the task does not seem to have printed none. */
const UNREAD = '(the log could not be read: try "shoal logs")';
const LINES_MAX = 20;
const LINE_CHARS_MAX = 500;
/** A deployment that goes back waits for the lines. */
const READ_MS_MAX = 3_000;
/** Colours and other control sequences of terminals, and single control characters except the tab. */
const CONTROLS = /\p{Cc}\[[\d;?]*[A-Za-z]|(?!\t)\p{Cc}/gu;

interface LastLinesModules {
  readonly store: Pick<Store, 'view'>;
  readonly logs: Pick<LogBroker, 'read'>;
  readonly clock: Pick<Clock, 'timer'>;
}

/**
 * Returns the last lines of a task's output as plain text, with its secrets masked. If its node fails or is slow, returns the
 * lines that have arrived.
 */
async function lastLinesOf(
  taskId: TaskId,
  { store, logs, clock }: LastLinesModules,
  signal: AbortSignal,
): Promise<string[]> {
  const secrets = secretsOf(store.view(), taskId);
  const late = new AbortController();
  const cancel = clock.timer(READ_MS_MAX, () => late.abort(new Error('the node is too slow')));
  const opts = { stdout: true, stderr: true, follow: false, tail: LINES_MAX };
  const lines: string[] = [];
  try {
    for await (const pieces of logs.read({ taskId }, opts, AbortSignal.any([signal, late.signal]))) {
      for (const piece of pieces) if ('data' in piece) lines.push(shownLine(piece.data, secrets));
      lines.splice(0, lines.length - LINES_MAX);
    }
  } finally {
    cancel();
  }
  return lines.length === 0 && late.signal.aborted ? [UNREAD] : lines;
}

function secretsOf(view: StoreView, taskId: TaskId): string[] {
  const task = view.tasks.get(taskId);
  const references = (task && view.revision(task.serviceId, task.specVersion)?.task.container.secrets) ?? [];
  return references.map(({ id }) => new TextDecoder().decode(view.secrets.get(id)?.spec.data));
}

/** Masks before it cuts, so that no beginning of a secret remains. */
function shownLine(data: Uint8Array, secrets: readonly string[]): string {
  const line = maskSecrets(new TextDecoder().decode(data).replace(CONTROLS, ''), secrets);
  if (line.length <= LINE_CHARS_MAX) return line;
  // A slice of a string would keep the whole line in memory.
  return `${Buffer.from(line.slice(0, LINE_CHARS_MAX)).toString()}…`;
}
