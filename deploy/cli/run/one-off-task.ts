import { callApi, requestOf, type Transport } from '#proto/api/client.ts';
import type { TaskJson } from '#proto/api/docker.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { EngineClient } from '../engine-client.ts';
import { errorText } from '../error-text.ts';
import { ProgressDisplay } from '../progress/display.ts';
import { unlessNotFound, withRetries } from '../progress/retry.ts';
import { DONE, NO_DEADLINE, type Poll, waitUntil } from '../progress/wait.ts';
import { copyFrames } from './copy-output.ts';
import { NOT_RUN } from './exit-status.ts';
import { converse, passSize } from './terminal.ts';

/** The command cannot be executed, or was not found. */
const START_FAILURES = [126, 127];
const ENDED = ['complete', 'failed', 'rejected', 'shutdown', 'orphaned'];
const POLL = { firstMs: 20, maxMs: 500 };
/** Managers answer with this status while they elect a leader. */
const UNAVAILABLE_MS_MAX = 60_000;
/** Scripts may read the command's standard error, so they get progress only when the wait is unusual. */
const SILENT_MS = { terminal: 2_000, log: 10_000 };

/** The job is removed with its client, so there is nothing to detach from. No keyboard sends this. */
const NO_DETACH = 'ctrl-@,ctrl-_,ctrl-@,ctrl-^';

export type Streams = Readonly<Record<'Tty' | 'interactive', boolean>>;

/** The task of a job that POST /shoal/services/{id}/run has created. */
export class OneOffTask {
  readonly #client: EngineClient;
  readonly #jobId: string;
  #taskId: string | undefined;
  #pauseMs = POLL.firstMs;
  /** Why the task waits, as last shown. */
  #reason: string | undefined;

  constructor(client: EngineClient, jobId: string) {
    this.#client = client;
    this.#jobId = jobId;
  }

  /** Copies the command's output to this process's, and returns its exit status. Throws if either is not known in full. */
  async follow(streams?: Streams): Promise<number> {
    using display = openDisplay();
    display.show(['shoal: waiting for a task']);
    const { ID } = await this.#until(() => true);
    this.#taskId = ID;
    const attached = streams && this.#attach(ID, streams, display);
    if (streams?.Tty) await attached;
    const [{ Status }] = await Promise.all([
      this.#end(display),
      streams?.Tty ? undefined : this.#copyOutput(ID),
      attached,
    ]);
    return exitStatusOf(Status);
  }

  /** The node starts the command after this. Without a terminal, the output comes from the log, which misses nothing. */
  async #attach(id: string, streams: Streams, display: ProgressDisplay): Promise<void> {
    const { Tty } = streams;
    const hasContainer = (task: TaskJson): boolean => Boolean(task.Status.ContainerStatus?.ContainerID);
    const task = await (Tty
      ? this.#end(display, hasContainer)
      : this.#until((each) => hasContainer(each) || isOver(each)));
    if (isOver(task)) return;
    display.show([]);
    const query = { stream: true, stdin: true, stdout: Tty, stderr: Tty, detachKeys: NO_DETACH };
    const connection = await this.#client.hijack(...requestOf('POST /containers/{id}/attach', { id, query }));
    if (Tty) {
      const sendSize = passSize((size) =>
        callApi(this.#client, 'POST /containers/{id}/resize', { id, query: size }),
      );
      this.#until((each) => each.Status.State === 'running' || isOver(each)).then(sendSize, () => undefined);
    }
    // A command may end before it has read all input.
    await converse(connection, streams).catch((error: unknown) => {
      if (Tty || !['EPIPE', 'ECONNRESET'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    });
    this.#pauseMs = POLL.firstMs;
  }

  /** Removes the job, and waits until a command that still runs has stopped. */
  async remove(): Promise<void> {
    await unlessNotFound(callApi(this.#client, 'DELETE /services/{id}', { id: this.#jobId }));
    this.#pauseMs = POLL.firstMs;
    const id = this.#taskId;
    if (id === undefined) return;
    using display = openDisplay();
    display.show(['shoal: waiting for the command to stop']);
    await this.#wait(async (client) => {
      const task = await unlessNotFound(callApi(client, 'GET /tasks/{id}', { id }));
      // A task with a note, such as one on a node that is down, may not stop for a long time.
      return task === undefined || hasEnded(task) || task.Status.Err ? DONE : { waiting: [] };
    });
  }

  /** Shows what the task waits for, until it has ended or `isFarEnough`. */
  #end(display: ProgressDisplay, isFarEnough = isOver): Promise<TaskJson> {
    return this.#until((task) => {
      const { State } = task.Status;
      display.show(State === 'running' || hasEnded(task) ? [] : [`shoal: the task is ${State}`]);
      if (isOver(task) || isFarEnough(task)) return true;
      const reason = task.Status.Err;
      if (reason !== undefined && reason !== this.#reason) console.error(`shoal: ${reason}`);
      this.#reason = reason;
      return false;
    });
  }

  #until(holds: (task: TaskJson) => boolean): Promise<TaskJson> {
    return this.#wait(async (client) => {
      const task = await this.#read(client);
      return task !== undefined && holds(task) ? { result: task } : { waiting: [] };
    });
  }

  /** Returns undefined until the job has a task. Throws if the job was removed. */
  async #read(client: Transport): Promise<TaskJson | undefined> {
    const query = { filters: { service: [this.#jobId] } };
    const tasks = await unlessNotFound(callApi(client, 'GET /tasks', { query }));
    if (tasks === undefined || (tasks.length === 0 && this.#taskId !== undefined))
      throw new ShoalError(
        'NOT_FOUND',
        `the task was removed before the command had ended${this.#reason ? `: ${this.#reason}` : ''}`,
      );
    return tasks[0];
  }

  /** Shows nothing, because several waits run at once and share one display. */
  #wait<T>(poll: (client: Transport) => Promise<Poll<T>>): Promise<T> {
    const pollMs = (): number => {
      this.#pauseMs = Math.min(this.#pauseMs * 1.2, POLL.maxMs);
      return this.#pauseMs;
    };
    const see = `shoal logs ${this.#jobId}`;
    return waitUntil({ see, deadlineMs: NO_DEADLINE, pollMs, display: false }, ({ reader }) =>
      poll(reader(this.#client)),
    );
  }

  async #copyOutput(taskId: string): Promise<void> {
    const query = { stdout: '1', stderr: '1', follow: '1', 'as-written': '1' };
    try {
      const response = await withRetries(
        () => this.#client.open(...requestOf('GET /tasks/{id}/logs', { id: taskId, query })),
        { patienceMs: UNAVAILABLE_MS_MAX },
      );
      await copyFrames(response);
    } catch (error) {
      throw new ShoalError('UNAVAILABLE', `cannot read all output of the command: ${errorText(error)}`, {
        cause: error,
      });
    }
    // The output ends with the command, so its status is about to arrive.
    this.#pauseMs = POLL.firstMs;
  }
}

function openDisplay(): ProgressDisplay {
  return new ProgressDisplay({
    silentMs: SILENT_MS[process.stderr.isTTY ? 'terminal' : 'log'],
    mayRedraw: false,
  });
}

function isOver(task: TaskJson): boolean {
  return hasEnded(task) || task.DesiredState === 'shutdown';
}

function hasEnded({ Status }: TaskJson): boolean {
  return ENDED.includes(Status.State);
}

/** Returns the exit status as `docker run` would. Prints the task's error if it says more than that status. */
function exitStatusOf({ State, Err = '', ContainerStatus }: TaskJson['Status']): number {
  const code = ContainerStatus?.ExitCode ?? 0;
  if (State === 'complete') return 0;
  if (Err !== `task: non-zero exit (${code})`)
    console.error(
      `shoal: ${Err || 'the managers have stopped the task, as they do when its node is drained or its volume moves'}`,
    );
  const isOwnCode = Err.startsWith('task: non-zero exit') || START_FAILURES.includes(code);
  return State === 'failed' && isOwnCode ? code : NOT_RUN;
}
