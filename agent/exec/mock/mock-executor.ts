import type { Clock } from '#proto/base/clock.ts';
import { NS_PER_MS } from '#proto/base/duration.ts';
import type { NetworkState } from '#proto/types/assignments.ts';
import { namedContainerId } from '#proto/types/hostnames.ts';
import type { NodeDescription } from '#proto/types/objects.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import type {
  Executor,
  RunInfo,
  TaskContext,
  TaskController,
  TaskExit,
  TaskKey,
  TaskPhase,
  TaskUsage,
} from '../executor.ts';

const EXIT_ON_SIGTERM = 143;

/**
 * An executor without containers, selected with `shoald --executor mock`. It passes the executor conformance suite.
 * Labels of the service's containers control its tasks in tests, demonstrations and load tests:
 * shoal.mock.prepare-ms=200       duration of the image pull
 * shoal.mock.prepare-error=TEXT   the pull fails with this message
 * shoal.mock.start-ms=50          time until the task is healthy
 * shoal.mock.start-error=TEXT     the start fails with this message
 * shoal.mock.run-ms=500           the task exits after this time
 * shoal.mock.exit=7               its exit code
 * shoal.mock.stop-ms=100          time from the stop signal to the exit
 * shoal.mock.cpus=0.5             processors that the task uses
 */
export class MockExecutor implements Executor {
  readonly #clock: Clock;
  readonly #description: NodeDescription;
  readonly #tasks = new Map<TaskKey, MockTask>();

  constructor(description: NodeDescription, modules: { readonly clock: Clock }) {
    this.#clock = modules.clock;
    this.#description = description;
  }

  async describe(): Promise<NodeDescription> {
    return this.#description;
  }

  controller(context: TaskContext): TaskController {
    const known = this.#tasks.get(context.task.id);
    if (known !== undefined) return known;
    const task = new MockTask(context, this.#clock, () => this.#tasks.delete(context.task.id));
    this.#tasks.set(context.task.id, task);
    return task;
  }

  /** The tasks whose process runs. */
  running(): TaskKey[] {
    return [...this.#tasks].flatMap(([taskId, task]) => (task.isRunning ? [taskId] : []));
  }

  /** Ends every process, as a restart of the machine does. Starts that are in progress no longer take effect. */
  endAll(exit: TaskExit): void {
    for (const [taskId, task] of this.#tasks) {
      if (task.isRunning) task.end(exit);
      else if (!task.hasStarted) this.#tasks.delete(taskId);
    }
  }

  provideSecretsAndConfigs(): void {}

  async sweep(keep: ReadonlySet<TaskKey>): Promise<void> {
    for (const taskId of this.#tasks.keys()) if (!keep.has(taskId)) this.#tasks.delete(taskId);
  }

  async measure(): Promise<readonly TaskUsage[]> {
    const connections = { accepted: 0, refused: 0, reset: 0 };
    return [...this.#tasks].flatMap(([taskId, task]) => {
      const cpuNs = task.cpuNs();
      return cpuNs === undefined ? [] : [{ taskId, cpuNs, memoryBytes: 0, connections }];
    });
  }

  async applyNetwork(_state: NetworkState): Promise<void> {}
}

class MockTask implements TaskController {
  readonly #labels: LabelMap;
  readonly #clock: Clock;
  readonly #forget: () => void;
  readonly #id: string;
  readonly #ended = Promise.withResolvers<TaskExit>();
  #started = false;
  #startedAtMs = 0;
  #exit: TaskExit | undefined;

  constructor(context: TaskContext, clock: Clock, forget: () => void) {
    this.#labels = context.revision.task.container.labels ?? {};
    this.#clock = clock;
    this.#forget = forget;
    const id = context.task.id.padEnd(64, '0');
    this.#id = context.task.hostname === undefined ? id : namedContainerId(id);
  }

  async prepare(signal: AbortSignal): Promise<void> {
    await this.#take('prepare-ms', signal);
    this.#mayFail('prepare-error');
  }

  async start(signal: AbortSignal): Promise<undefined> {
    if (this.#started) return;
    await this.#take('start-ms', signal);
    this.#mayFail('start-error');
    this.#started = true;
    this.#startedAtMs = this.#clock.monotonicMs();
    const runMs = this.#number('run-ms');
    if (runMs !== undefined) this.#clock.timer(runMs, () => this.end({ code: this.#number('exit') ?? 0 }));
  }

  wait(signal: AbortSignal): Promise<TaskExit> {
    return new Promise((resolve, reject) => {
      if (signal.aborted) return reject(signal.reason);
      signal.addEventListener('abort', () => reject(signal.reason), { once: true });
      void this.#ended.promise.then(resolve);
    });
  }

  async drain(_signal: AbortSignal): Promise<void> {}

  async shutdown(signal: AbortSignal): Promise<void> {
    // End a task that has not started yet, so that a start left in progress by a killed daemon has no effect.
    if (!this.#started) this.end({ code: EXIT_ON_SIGTERM });
    if (!this.isRunning) return;
    await this.#take('stop-ms', signal);
    this.end({ code: EXIT_ON_SIGTERM });
  }

  async remove(signal: AbortSignal): Promise<void> {
    await this.shutdown(signal);
    this.#forget();
  }

  get hasStarted(): boolean {
    return this.#started;
  }

  get isRunning(): boolean {
    return this.#started && this.#exit === undefined;
  }

  phase(): TaskPhase {
    if (!this.#started) return 'unstarted';
    return this.isRunning ? 'running' : 'ended';
  }

  info(): RunInfo {
    if (!this.#started) return {};
    const exit = this.#exit === undefined ? {} : { exitCode: this.#exit.code };
    return { container: { id: this.#id, ...exit } };
  }

  /** Undefined while the task does not run. */
  cpuNs(): number | undefined {
    if (!this.isRunning) return undefined;
    return (this.#clock.monotonicMs() - this.#startedAtMs) * NS_PER_MS * (this.#number('cpus') ?? 0);
  }

  end(exit: TaskExit): void {
    this.#exit ??= exit;
    this.#ended.resolve(this.#exit);
  }

  #number(name: string): number | undefined {
    const text = this.#labels[`shoal.mock.${name}`];
    return text === undefined ? undefined : Number(text);
  }

  async #take(name: string, signal: AbortSignal): Promise<void> {
    const ms = this.#number(name);
    if (ms !== undefined) await this.#clock.sleep(ms, signal);
  }

  #mayFail(name: string): void {
    const text = this.#labels[`shoal.mock.${name}`];
    if (text !== undefined) throw new Error(text);
  }
}
