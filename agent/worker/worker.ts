import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { type AssignedTask, type NodeAssignments, revisionKey } from '#proto/types/assignments.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { Revision, TaskStatus } from '#proto/types/objects.ts';
import { withoutRegistryAuth } from '#proto/types/specs.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';
import type { Executor, TaskContext, TaskController } from '../exec/executor.ts';
import { failedStatus } from '../task/status.ts';
import { TaskManager } from './task-manager.ts';
import type { VolumeGate } from './volume-gate.ts';

/** The stored state of a task, with which a restarted daemon continues without a manager. */
export interface TaskRecord {
  readonly task: AssignedTask;
  readonly context: TaskContext;
  readonly status: TaskStatus;
  /** The version of the assignments that brought the task. */
  readonly version?: number;
}

/** Persistent storage of task records. A write survives a crash of the daemon when its call returns. */
export interface TaskRecords {
  all(): TaskRecord[];
  put(record: TaskRecord): void;
  delete(taskId: TaskId): void;
  /** Resolves when all earlier writes are on disk. Tasks that change at the same moment share one sync. */
  committed(): Promise<void>;
}

export interface WorkerModules {
  readonly clock: Clock;
  readonly log: Log;
  readonly executor: Executor;
  readonly records: TaskRecords;
  /** Reports a status to the managers (agent/session). */
  readonly report: (taskId: TaskId, status: TaskStatus) => void;
  /** Returns why this node cannot start tasks now, if so. Managers may assign some before they learn of it. */
  readonly refusal?: () => string | undefined;
  /** Without a gate, tasks use whatever volumes the node has. */
  readonly gate?: Pick<VolumeGate, 'guard'>;
  readonly hostname: string;
}

interface Entry {
  record: TaskRecord;
  /** The status that the managers may know. It follows that of the record when the record is on disk. */
  reported: TaskStatus | undefined;
  /** Resolves when the last write of the record has ended. */
  committed: Promise<void>;
  readonly manager: TaskManager;
}

/**
 * Runs the tasks assigned to this node, with one TaskManager per task. When a task is no longer assigned, removes its
 * container.
 */
export class Worker implements AsyncDisposable {
  readonly #modules: WorkerModules;
  readonly #entries = new Map<TaskId, Entry>();
  readonly #removing = new Map<TaskId, Promise<void>>();
  readonly #stopping = new AbortController();
  /** Tasks whose stored record is outdated, because the disk refused a write. */
  readonly #unsaved = new Set<Entry>();
  /** Resumed tasks that wait for the first assignments. */
  readonly #unconfirmed: TaskRecord[] = [];
  #cancelSave: (() => void) | undefined;
  #swept = false;

  constructor(modules: WorkerModules) {
    this.#modules = modules;
  }

  /**
   * Continues the tasks of the previous daemon process. One whose process has not begun waits for the managers, because they
   * may have replaced it: a migration would run a second time, and be stopped halfway.
   */
  resume(): void {
    for (const record of this.#modules.records.all()) {
      const { manager } = this.#add(record);
      if (manager.hasBegun) manager.start();
      else this.#unconfirmed.push(record);
    }
  }

  /** Applies new assignments: starts new tasks, updates changed ones and removes the others. */
  assign(assigned: NodeAssignments): void {
    this.#modules.executor.provideSecretsAndConfigs(assigned.secretsAndConfigs);
    for (const record of this.#unconfirmed.splice(0)) this.#confirm(record, assigned);
    for (const task of assigned.tasks.values()) this.#put(task, assigned);
    for (const taskId of this.#entries.keys()) {
      if (!assigned.tasks.has(taskId)) this.#remove(taskId);
    }
    this.#repeatTrafficResults(assigned);
    if (!this.#swept) this.#sweep();
  }

  /** Continues a resumed task if it is still assigned. The assigned revision has the registry credentials. */
  #confirm(record: TaskRecord, { tasks, revisions }: NodeAssignments): void {
    const task = tasks.get(record.task.id);
    if (task === undefined) return;
    const revision = revisions.get(revisionKey(task.serviceId, task.specVersion)) ?? record.context.revision;
    const entry = this.#add({ ...record, context: { ...record.context, revision } });
    this.#update(entry, task);
    entry.manager.start();
  }

  /** The managers discard the passed traffic checks of a node that goes down, and tasks report only changes. */
  #repeatTrafficResults({ endpoints }: NodeAssignments): void {
    for (const [taskId, { reported }] of this.#entries)
      if (reported?.passesTraffic && endpoints.get(taskId)?.isShut) this.#modules.report(taskId, reported);
  }

  /** After the first assignments, removes containers of unknown tasks, left by a crash or a lost database. */
  #sweep(): void {
    this.#swept = true;
    const keep = new Set([...this.#entries.keys(), ...this.#removing.keys()]);
    this.#modules.executor.sweep(keep, this.#stopping.signal).catch((error: unknown) => {
      this.#swept = false;
      this.#modules.log.warn('cannot remove containers of former tasks', { err: error });
    });
  }

  /** Resolves when the connections to all running tasks have ended, or their drain times. */
  async drainAll(): Promise<void> {
    await Promise.allSettled([...this.#entries.values()].map(({ manager }) => manager.drain()));
  }

  /** The version of the assignments that brought the newest task. */
  get version(): number {
    return Math.max(0, ...this.#entries.values().map(({ record }) => record.version ?? 0));
  }

  /** Returns the status of every task. Sent again to a manager that may have missed some. */
  statuses(): [TaskId, TaskStatus][] {
    return [...this.#entries].flatMap(([taskId, { reported }]) => (reported ? [[taskId, reported]] : []));
  }

  /** Stops all task managers; containers keep running. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort(new Error('the agent is stopping'));
    this.#cancelSave?.();
    await Promise.all([...this.#entries.values()].map(({ manager }) => manager[Symbol.asyncDispose]()));
    await Promise.all(this.#removing.values());
  }

  #put(task: AssignedTask, assigned: NodeAssignments): void {
    const entry = this.#entries.get(task.id);
    if (entry !== undefined) return this.#update(entry, task);
    const revision = assigned.revisions.get(revisionKey(task.serviceId, task.specVersion));
    if (revision === undefined || isTerminal(task.state) || this.#removing.has(task.id)) return;
    const context = this.#contextOf(task, revision, assigned);
    const status = { state: task.state, atMs: this.#modules.clock.wallMs(), message: 'assigned' };
    this.#add(this.#accept({ task, context, status, version: assigned.version })).manager.start();
  }

  /** Stores the record of a new task. If the node can't take it, returns it as rejected, so that it goes to another node. */
  #accept(record: TaskRecord): TaskRecord {
    const { status } = record;
    try {
      const refusal = status.state === TaskState.Assigned ? this.#modules.refusal?.() : undefined;
      if (refusal !== undefined) return { ...record, status: failedStatus(status, refusal, status.atMs) };
      this.#modules.records.put(storable(record));
      return record;
    } catch (error) {
      return { ...record, status: failedStatus(status, messageOf(error), status.atMs) };
    }
  }

  /** Ignores unchanged tasks: they are the same object in successive assignments. */
  #update(entry: Entry, task: AssignedTask): void {
    if (entry.record.task === task) return;
    this.#save(entry, { ...entry.record, task });
    entry.manager.update(task);
  }

  #contextOf(task: AssignedTask, revision: Revision, assigned: NodeAssignments): TaskContext {
    const networks = task.networks.flatMap(({ networkId }) => assigned.networks.get(networkId) ?? []);
    return { task, revision, networks, node: { ...assigned.self, hostname: this.#modules.hostname } };
  }

  #add(record: TaskRecord): Entry {
    const { executor, gate, clock, log } = this.#modules;
    const unguarded = executor.controller(record.context);
    const controller: TaskController = gate?.guard(record.context, unguarded) ?? unguarded;
    const manager = new TaskManager(record.task, record.status, {
      ...{ clock, log, controller },
      saved: (status) => this.#save(entry, { ...entry.record, status }),
      committed: () => entry.committed,
    });
    const entry: Entry = { record, manager, reported: undefined, committed: Promise.resolve() };
    this.#entries.set(record.task.id, entry);
    this.#commit(entry);
    return entry;
  }

  /** Stores a task's record. If the write fails, the task continues from memory: it must still stop and report states. */
  #save(entry: Entry, record: TaskRecord): void {
    entry.record = record;
    try {
      this.#modules.records.put(storable(record));
      this.#unsaved.delete(entry);
    } catch (error) {
      this.#saveLater(entry, error);
    }
    this.#commit(entry);
  }

  /** Reports a new status when it is on disk, so that a loss of power does not take back what the managers know. */
  #commit(entry: Entry): void {
    const { task, status } = entry.record;
    entry.committed = this.#modules.records
      .committed()
      .catch((error: unknown) => this.#saveLater(entry, error))
      .then(() => {
        if (entry.reported === status) return;
        entry.reported = status;
        this.#modules.report(task.id, status);
      });
  }

  #saveLater(entry: Entry, err: unknown): void {
    const { log, clock } = this.#modules;
    const taskId = entry.record.task.id;
    if (this.#entries.get(taskId) !== entry) return;
    if (!this.#unsaved.has(entry)) log.warn('cannot store a task, retrying', { task: taskId, err });
    this.#unsaved.add(entry);
    if (!this.#stopping.signal.aborted)
      this.#cancelSave ??= clock.timer(SAVE_RETRY_MS, () => this.#saveAgain());
  }

  #saveAgain(): void {
    this.#cancelSave = undefined;
    for (const entry of [...this.#unsaved]) this.#save(entry, entry.record);
  }

  #remove(taskId: TaskId): void {
    const entry = this.#entries.get(taskId);
    if (entry === undefined) return;
    this.#entries.delete(taskId);
    this.#unsaved.delete(entry);
    const removed = this.#takeDown(taskId, entry.manager).finally(() => this.#removing.delete(taskId));
    this.#removing.set(taskId, removed);
  }

  /** Removes the container and then the record, and retries until both are gone. */
  async #takeDown(taskId: TaskId, manager: TaskManager): Promise<void> {
    const { clock, log, records } = this.#modules;
    while (!this.#stopping.signal.aborted) {
      try {
        await manager.remove(this.#stopping.signal);
        records.delete(taskId);
        return await records.committed();
      } catch (error) {
        if (this.#stopping.signal.aborted) return;
        log.warn('cannot remove task, retrying', { task: taskId, err: error });
        await clock.sleep(REMOVE_RETRY_MS, this.#stopping.signal).catch(() => undefined);
      }
    }
  }
}

/** Like secrets, registry credentials are never stored on the node. */
function storable(record: TaskRecord): TaskRecord {
  const { context } = record;
  return { ...record, context: { ...context, revision: withoutRegistryAuth(context.revision) } };
}

const REMOVE_RETRY_MS = 1_000;
const SAVE_RETRY_MS = 5_000;
