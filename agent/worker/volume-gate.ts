import { messageOf, refused } from '#proto/base/errors.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { TaskState } from '#proto/types/states.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { isBoundTo, type NamedMount, namedMountsOf, overlapsOn } from '#proto/types/volumes/rules.ts';
import type { TaskContext, TaskController } from '../exec/executor.ts';
import type { Loads } from '../volumes/backup/loads.ts';
import type { LogSources } from '../volumes/database/source/log-sources.ts';
import type { NodeVolumes } from '../volumes/node-volumes.ts';
import type { Objection } from '../volumes/plan/admission.ts';
import { loadObjectionTo } from '../volumes/plan/admission.ts';

export interface VolumeGateModules {
  readonly volumes: Pick<NodeVolumes, 'assigned' | 'changes' | 'objection' | 'containers'>;
  /** Absent where no task has a process. */
  readonly loads?: Pick<Loads, 'comesSecond' | 'beforeStart' | 'afterStart'>;
  readonly sources?: Pick<LogSources, 'objection' | 'beforeStart'>;
}

/** A task of this node that mounts named volumes. */
interface Guarded {
  readonly task: TaskContext['task'];
  readonly controller: TaskController;
  /** Whether the task may write, by the volume's name. */
  readonly writes: ReadonlyMap<string, boolean>;
  readonly mounts: readonly NamedMount[];
  /** It has passed the gate, and its process may begin at any moment. */
  isStarting: boolean;
}

type Explain = ((reason: string | undefined) => void) | undefined;

/** No event tells that a user has put a folder back. */
const CHECK_EVERY_MS = 2_000;

/** Lets a task that is bound to a volume be prepared and started only with the volume's data, and as its only writer. */
export class VolumeGate {
  readonly #volumes: VolumeGateModules['volumes'];
  readonly #loads: VolumeGateModules['loads'];
  readonly #sources: VolumeGateModules['sources'];
  readonly #tasks = new Map<TaskId, Guarded>();

  constructor({ volumes, loads, sources }: VolumeGateModules) {
    this.#sources = sources;
    this.#loads = loads;
    this.#volumes = volumes;
  }

  /** Returns the controller with the gate in front of `prepare` and `start`. */
  guard({ task, revision }: TaskContext, controller: TaskController): TaskController {
    const writes = new Map<string, boolean>();
    const mounts = namedMountsOf(revision, task.slot);
    for (const { source, readOnly } of mounts) writes.set(source, writes.get(source) === true || !readOnly);
    if (writes.size === 0) return controller;
    const guarded = { task, controller, writes, mounts, isStarting: false };
    this.#tasks.set(task.id, guarded);
    const notify = (): void => this.#volumes.changes.notify();
    return {
      prepare: (signal, explain) => this.#prepare(guarded, signal, explain),
      start: (signal, explain) => this.#start(guarded, signal, explain).finally(notify),
      wait: (signal, changed) => controller.wait(signal, changed).finally(notify),
      drain: (signal, drainMs) => controller.drain(signal, drainMs),
      shutdown: (signal) => controller.shutdown(signal).finally(notify),
      remove: (signal) => controller.remove(signal).then(() => void this.#tasks.delete(task.id)),
      setPreStop: (label) => controller.setPreStop?.(label),
      setReach: (reach) => controller.setReach?.(reach),
      setPredecessor: (predecessor) => controller.setPredecessor?.(predecessor),
      setLifecycle: (lifecycle) => controller.setLifecycle?.(lifecycle),
      writes: () => controller.writes?.(),
      phase: () => controller.phase(),
      info: () => controller.info(),
      routes: controller.routes,
      traffic: controller.traffic,
    };
  }

  /** Stops the running tasks that mount the volume, except those that the managers let use this node's own folder. */
  async stopTasks(volume: AssignedVolume, signal: AbortSignal): Promise<void> {
    const bound = this.#running(volume.id).filter(
      ({ task }) => isBoundTo(volume, task) || !isUser(volume, task),
    );
    await Promise.all(bound.map(({ controller }) => controller.shutdown(signal)));
  }

  async #prepare(guarded: Guarded, signal: AbortSignal, explain: Explain): Promise<void> {
    await this.#pass(
      async () => (await this.#dataObjection(guarded)) ?? this.#loadObjection(guarded),
      signal,
      explain,
    );
    await guarded.controller.prepare(signal, explain);
  }

  async #start(guarded: Guarded, signal: AbortSignal, explain: Explain): Promise<string | undefined> {
    const admit = async (): Promise<Objection | undefined> => {
      // No other task can pass between the check for writers and `isStarting`.
      const objection =
        (await this.#dataObjection(guarded)) ??
        this.#loadObjection(guarded) ??
        this.#writerObjection(guarded) ??
        this.#sources?.objection(this.#bound(guarded), guarded.task);
      guarded.isStarting = objection === undefined;
      if (guarded.isStarting) await this.#beforeStart(guarded);
      return objection;
    };
    try {
      // After a restart of the daemon, the process of a starting task may run already.
      if (guarded.controller.phase() === 'unstarted') await this.#pass(admit, signal, explain);
      const reason = await guarded.controller.start(signal, explain);
      await this.#completeStart(guarded, signal);
      return reason;
    } finally {
      guarded.isStarting = false;
    }
  }

  async #beforeStart(guarded: Guarded): Promise<void> {
    const { task, controller, mounts } = guarded;
    if (await this.#loads?.beforeStart(this.#bound(guarded), task.id)) controller.startClosed?.();
    const folder = await this.#sources?.beforeStart(this.#bound(guarded), task, mounts);
    if (folder) controller.startWith?.(folder);
  }

  async #completeStart(guarded: Guarded, signal: AbortSignal): Promise<void> {
    if (this.#loads === undefined) return;
    // After a restart of the daemon, only the assignments tell what is due.
    await this.#volumes.changes.until(() => this.#volumes.assigned !== undefined, CHECK_EVERY_MS, signal);
    try {
      await this.#loads.afterStart(this.#bound(guarded), guarded.task.id, signal);
    } catch (error) {
      if (!signal.aborted) await guarded.controller.shutdown(signal);
      throw error;
    }
  }

  /** Resolves when there is no objection. Throws a final one. */
  async #pass(
    check: () => Promise<Objection | undefined>,
    signal: AbortSignal,
    explain: Explain,
  ): Promise<void> {
    const isOpen = async (): Promise<boolean> => {
      const objection = await check();
      signal.throwIfAborted();
      if (objection?.isFinal) throw refused(objection.reason);
      explain?.(objection?.reason);
      return objection === undefined;
    };
    await this.#volumes.changes.until(isOpen, CHECK_EVERY_MS, signal);
  }

  /** Checks again if other volumes are assigned while the disk is read, so that the answer holds for all at one version. */
  async #dataObjection(guarded: Guarded): Promise<Objection | undefined> {
    const before = this.#volumes.assigned?.volumes;
    const names =
      before === undefined ? [...guarded.writes.keys()] : this.#bound(guarded).map(({ id }) => id);
    for (const name of names) {
      const objection = await this.#volumes
        .objection(name)
        .catch((error: unknown) => unreadable(name, error));
      if (before !== this.#volumes.assigned?.volumes) return await this.#dataObjection(guarded);
      if (objection !== undefined) return objection;
    }
    return undefined;
  }

  #loadObjection(guarded: Guarded): Objection | undefined {
    const { id } = guarded.task;
    const bound = this.#bound(guarded);
    const spoiled = bound.find((volume) => this.#loads?.comesSecond(volume, id));
    if (spoiled) return { isFinal: false, reason: `waiting for clean files of volume ${spoiled.id}` };
    return bound.map((volume) => loadObjectionTo(volume, id)).find(Boolean);
  }

  /** Managers stop the earlier task first. This holds even if they take a task for ended that still runs. */
  #writerObjection(guarded: Guarded): Objection | undefined {
    for (const volume of this.#bound(guarded)) {
      if (!guarded.writes.get(volume.id) || volumeSettingsOf({ labels: volume.settings }).allowsOverlap)
        continue;
      const earlier = this.#earlierWriter(guarded, volume);
      if (earlier !== undefined)
        return {
          isFinal: false,
          reason: `waiting for task ${earlier} to stop: it writes to volume ${volume.id}`,
        };
    }
    return undefined;
  }

  #earlierWriter({ task }: Guarded, volume: AssignedVolume): TaskId | undefined {
    const isEarlier = (other: Guarded['task']): boolean => {
      const desired = this.#volumes.assigned?.tasks.get(other.id)?.desired ?? TaskState.Remove;
      if (other.serviceId === task.serviceId && overlapsOn(volume, task)) return false;
      const isSameSlot = other.serviceId === task.serviceId && other.slot === task.slot;
      return other.id !== task.id && (isSameSlot || desired === TaskState.Remove || !isUser(volume, other));
    };
    const known = this.#running(volume.id).find(
      (other) => other.writes.get(volume.id) && isEarlier(other.task),
    );
    // The worker removes the containers of tasks that it has no record of.
    const unknown = this.#volumes
      .containers(volume.id)
      .find(
        ({ taskId, isRunning, writes }) =>
          isRunning && writes && taskId !== undefined && !this.#tasks.has(taskId),
      );
    return known?.task.id ?? unknown?.taskId;
  }

  #bound({ task, writes }: Guarded): AssignedVolume[] {
    const volumes = [...writes.keys()].flatMap((name) => this.#volumes.assigned?.volumes.get(name) ?? []);
    return volumes.filter((volume) => isBoundTo(volume, task));
  }

  #running(name: string): Guarded[] {
    return [...this.#tasks.values()].filter(
      ({ writes, isStarting, controller }) =>
        writes.has(name) && (isStarting || controller.phase() === 'running'),
    );
  }
}

function isUser({ users }: AssignedVolume, task: Guarded['task']): boolean {
  return users.some(({ serviceId }) => serviceId === task.serviceId);
}

function unreadable(name: string, error: unknown): Objection {
  return { isFinal: false, reason: `waiting for the directory of volume ${name}: ${messageOf(error)}` };
}
