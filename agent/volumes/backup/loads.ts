import type { Clock } from '#proto/base/clock.ts';
import { messageOf, refused } from '#proto/base/errors.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { requireLoadable, runsRestoreCommand } from '#proto/types/volumes/contents.ts';
import type { NodeVolumes } from '../node-volumes.ts';
import type { PhaseResult, PhaseRunner } from '../phase-runner.ts';
import type { TaskShell } from './command.ts';
import { runCommand } from './command.ts';
import type { LoadMarks } from './load-marks.ts';

export interface LoadsModules {
  readonly marks: LoadMarks;
  readonly volumes: () => Pick<NodeVolumes, 'assigned' | 'changes'>;
  /** Returns this task, or without an id the one for the volume's commands; undefined unless it runs. */
  readonly taskOf: (volume: AssignedVolume, taskId?: TaskId) => TaskShell | undefined;
  /** Lets a task accept connections. */
  readonly open: (taskId: TaskId) => Promise<void>;
  readonly clock: Pick<Clock, 'timer' | 'sleep'>;
}

const CHECK_EVERY_MS = 1_000;
/** A server that is stopped ends the command a moment before its container ends. */
const ENDING_MS = 2_000;
const INTERRUPTED = { isInterrupted: true };

/** Performs the phase `load`. The restore command runs at most once on the files of a download, and only in their first task. */
export class Loads {
  readonly #modules: LoadsModules;
  /** The tasks that are healthy, and wait for their dumps. */
  readonly #ready = new Set<TaskId>();
  /** Why the command has failed in such a task. */
  readonly #failures = new Map<TaskId, string>();

  constructor(modules: LoadsModules) {
    this.#modules = modules;
  }

  readonly run: PhaseRunner = async ({ volume: { id: name }, signal }) => {
    let result: PhaseResult | undefined;
    const isOver = async (): Promise<boolean> => {
      const volume = this.#assigned(name);
      result = volume && (await this.#advance(volume, signal));
      return result !== undefined;
    };
    await this.#modules.volumes().changes.until(isOver, CHECK_EVERY_MS, signal);
    return result ?? {};
  };

  /** Whether another task has started with files that this one should load. It waits for clean ones. */
  comesSecond({ id, operation }: AssignedVolume, taskId: TaskId): boolean {
    return operation?.load?.taskId === taskId && (this.#modules.marks.read(id)?.taskId ?? taskId) !== taskId;
  }

  /** Call this before a task gets its process. Returns true if it must refuse connections until `afterStart`. */
  async beforeStart(bound: readonly AssignedVolume[], taskId: TaskId): Promise<boolean> {
    const loading = bound.filter(({ operation }) => operation?.load?.taskId === taskId);
    for (const { id } of loading) await this.#modules.marks.write(id, { taskId, state: 'starting' });
    return loading.length > 0;
  }

  /** Call this when a task is healthy. Resolves when the managers have recorded that its dumps are loaded. */
  async afterStart(bound: readonly AssignedVolume[], taskId: TaskId, signal: AbortSignal): Promise<void> {
    const { marks, taskOf, clock, open } = this.#modules;
    for (const volume of bound) {
      const task = taskOf(volume);
      if (task?.taskId === taskId && !volume.data?.pendingLoad)
        await marks.whenDue(volume.id, () => runCommand('restoreCommand', volume, { task, clock }, signal));
    }
    const names = bound.map(({ id }) => id).filter((id) => marks.read(id)?.taskId === taskId);
    if (names.length === 0) return;
    await this.#untilLoaded(names, taskId, signal);
    await open(taskId);
  }

  async #untilLoaded(names: readonly string[], taskId: TaskId, signal: AbortSignal): Promise<void> {
    const { changes } = this.#modules.volumes();
    this.#ready.add(taskId);
    changes.notify();
    try {
      await changes.until(() => names.every((name) => this.#isLoaded(name, taskId)), CHECK_EVERY_MS, signal);
    } finally {
      this.#ready.delete(taskId);
      this.#failures.delete(taskId);
    }
  }

  /** Throws if this task is not going to get its data. */
  #isLoaded(name: string, taskId: TaskId): boolean {
    const { marks, taskOf } = this.#modules;
    const volume = this.#assigned(name);
    if (volume && !volume.data?.pendingLoad && marks.read(name)?.state === 'loaded') return true;
    if (volume?.operation?.kind === 'restore' && taskOf(volume, taskId) !== undefined) return false;
    const cause = this.#failures.get(taskId) ?? 'the task or the restore has ended first';
    throw refused(`the dump of volume ${name} is not loaded: ${cause}`);
  }

  /** Returns undefined while the phase waits for its task. */
  async #advance(volume: AssignedVolume, signal: AbortSignal): Promise<PhaseResult | undefined> {
    const { marks } = this.#modules;
    const mark = marks.read(volume.id);
    if (mark?.state === 'loaded') return {};
    requireLoadable(volume.id, marks.contentsOf(volume.id), volume.settings);
    if (mark === undefined)
      return volumeSettingsOf({ labels: volume.settings }).restoreCommand ? undefined : {};
    if (mark.state === 'loading' || mark.taskId !== volume.operation?.load?.taskId) return INTERRUPTED;
    return this.#ready.has(mark.taskId) ? await this.#load(volume, mark.taskId, signal) : undefined;
  }

  async #load(volume: AssignedVolume, taskId: TaskId, signal: AbortSignal): Promise<PhaseResult> {
    const { marks, taskOf, clock } = this.#modules;
    await marks.write(volume.id, { taskId, state: 'loading' });
    try {
      if (runsRestoreCommand(marks.contentsOf(volume.id), volume.settings))
        await runCommand('restoreCommand', volume, { task: taskOf(volume, taskId), clock }, signal);
    } catch (error) {
      await clock.sleep(ENDING_MS, signal);
      if (!this.#ready.has(taskId) || taskOf(volume, taskId) === undefined) return INTERRUPTED;
      this.#failures.set(taskId, messageOf(error));
      throw error;
    }
    // A command that ignores errors also succeeds if its server is stopped meanwhile.
    if (!this.#ready.has(taskId)) return INTERRUPTED;
    await marks.write(volume.id, { taskId, state: 'loaded' });
    return {};
  }

  #assigned(name: string): AssignedVolume | undefined {
    return this.#modules.volumes().assigned?.volumes.get(name);
  }
}
