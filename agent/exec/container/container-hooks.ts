import { type Clock, StopwatchWithoutStalls } from '#proto/base/clock.ts';
import { goDuration, NS_PER_MS } from '#proto/base/duration.ts';
import { preStopMsMax } from '#proto/types/defaults.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { HOOKS, type Hook } from '#proto/types/settings/task-table.ts';
import type { CommandOutcome, Containers, SingleCommand } from '../../core/engine.ts';
import type { TaskContext } from '../executor.ts';
import { oneLine, shortened } from './exit-reason.ts';
import { EXPLAIN_MS } from './port-waits.ts';

export interface ContainerHooksModules {
  readonly clock: Pick<Clock, 'timer'>;
  readonly containers: Pick<Containers, 'runOnce'>;
}

type Stage = 'post_start' | 'pre_stop';

/** Runs the hooks of a task in its container, in order and each once. A hook that fails ends its stage. */
export class ContainerHooks {
  readonly #context: TaskContext;
  readonly #modules: ContainerHooksModules;
  #preStop: readonly Hook[];
  /** The task manager and a volume's operation may stop a task at the same time. */
  #stopping: Promise<string | undefined> | undefined;
  #preStopFailure: string | undefined;

  constructor(context: TaskContext, modules: ContainerHooksModules) {
    this.#context = context;
    this.#modules = modules;
    this.#preStop = settingsOf({ labels: context.revision.serviceLabels }).preStop ?? [];
  }

  get preStopFailure(): string | undefined {
    return this.#preStopFailure;
  }

  /** See `AssignedTask.preStop`. */
  setPreStop(label: string): void {
    this.#preStop = HOOKS.parse(label) ?? [];
  }

  /** Returns why a hook has failed; undefined if all have succeeded. */
  async postStart(
    containerId: string,
    signal: AbortSignal,
    explain?: (reason: string | undefined) => void,
  ): Promise<string | undefined> {
    const { postStart, updateDeadlineMs } = settingsOf({ labels: this.#context.revision.serviceLabels });
    if (postStart === undefined) return undefined;
    const cancel = this.#modules.clock.timer(EXPLAIN_MS, () => explain?.('its post_start hooks are running'));
    const failure = await this.#run(containerId, 'post_start', postStart, updateDeadlineMs, signal).finally(
      cancel,
    );
    explain?.(undefined);
    return failure;
  }

  /** A failure does not keep the task from stopping: see `preStopFailure`. */
  async preStop(containerId: string, signal: AbortSignal): Promise<void> {
    if (this.#preStop.length === 0) return;
    const limitMs = preStopMsMax(this.#context.revision.task.container);
    this.#stopping ??= this.#run(containerId, 'pre_stop', this.#preStop, limitMs, signal).finally(() => {
      this.#stopping = undefined;
    });
    this.#preStopFailure = await this.#stopping;
  }

  async #run(
    containerId: string,
    stage: Stage,
    hooks: readonly Hook[],
    limitMs: number,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const { clock, containers } = this.#modules;
    using stopwatch = new StopwatchWithoutStalls(clock);
    for (const [index, hook] of hooks.entries()) {
      const name = `${stage} hook ${index + 1}`;
      const command = commandOf(hook, name, Math.max(0, limitMs - stopwatch.elapsedMs));
      const outcome = await containers.runOnce(containerId, command, signal);
      // Arguments may be passwords, and all managers store the message.
      if (outcome.kind !== 'succeeded') return `${name} (${hook.command[0]}) ${failureOf(outcome, limitMs)}`;
    }
    return undefined;
  }
}

function commandOf(hook: Hook, name: string, limitMs: number): SingleCommand {
  const {
    command: cmd,
    user = '',
    privileged = false,
    working_dir: workingDir = '',
    environment: env = [],
  } = hook;
  return { name, limitMs, cmd, user, privileged, workingDir, env };
}

function failureOf(outcome: Exclude<CommandOutcome, { kind: 'succeeded' }>, limitMs: number): string {
  const output = shortened(oneLine(outcome.output));
  const shown = output === '' ? '' : `: ${output}`;
  if (outcome.kind === 'unstarted') return `could not start${shown}`;
  if (outcome.kind === 'late')
    return `was killed, because the hooks took more than ${goDuration(limitMs * NS_PER_MS)}${shown}`;
  return `exited with ${outcome.exitCode}${shown || ' and no output'}`;
}
