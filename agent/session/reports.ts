import type { TaskId } from '#proto/types/ids.ts';
import type { TaskStatus } from '#proto/types/objects.ts';
import { isTerminal } from '#proto/types/states.ts';

/** Limit on reports per message. The next message follows once these are stored. */
const MESSAGE_REPORTS_MAX = 500;

export interface ReportBatch {
  readonly serial: number;
  readonly reports: readonly (readonly [TaskId, TaskStatus])[];
}

/**
 * Status reports to the managers: the latest of each task, kept until a manager has stored it. One batch is sent at a
 * time; newer reports of a task replace waiting ones, so a slow manager receives fewer of them.
 */
export class Reports {
  readonly #waitingMax: number;
  readonly #waiting = new Map<TaskId, TaskStatus>();
  #underWay: { readonly serial: number; readonly reports: ReadonlyMap<TaskId, TaskStatus> } | undefined;
  #serial = 0;
  #dropped = 0;

  constructor(waitingMax: number) {
    this.#waitingMax = waitingMax;
  }

  /** Number of reports dropped because too many tasks waited. The tasks report again. */
  get dropped(): number {
    return this.#dropped;
  }

  /** Whether no report waits or is being sent. */
  get idle(): boolean {
    return this.#underWay === undefined && this.#waiting.size === 0;
  }

  /** Adds a status. It is ignored if a later one of the task already waits. */
  add(taskId: TaskId, status: TaskStatus): void {
    const known = this.#waiting.get(taskId);
    if (known !== undefined && known.state > status.state) return;
    this.#waiting.set(taskId, status);
    if (this.#waiting.size > this.#waitingMax) this.#dropOne();
  }

  /** Returns the next batch; undefined if one is being sent or none waits. */
  take(): ReportBatch | undefined {
    if (this.#underWay !== undefined || this.#waiting.size === 0) return undefined;
    const reports = new Map([...this.#waiting].slice(0, MESSAGE_REPORTS_MAX));
    for (const taskId of reports.keys()) this.#waiting.delete(taskId);
    this.#serial += 1;
    this.#underWay = { serial: this.#serial, reports };
    return { serial: this.#serial, reports: [...reports] };
  }

  /** The managers have stored the batch with this serial. */
  stored(serial: number): void {
    if (this.#underWay?.serial === serial) this.#underWay = undefined;
  }

  /** The connection is lost: the reports being sent wait again, unless newer ones exist. */
  reset(): void {
    const reports = this.#underWay?.reports ?? new Map<TaskId, TaskStatus>();
    this.#underWay = undefined;
    for (const [taskId, status] of reports) {
      const newer = this.#waiting.get(taskId);
      if (newer === undefined || newer.state < status.state) this.#waiting.set(taskId, status);
    }
    while (this.#waiting.size > this.#waitingMax) this.#dropOne();
  }

  /** Drops the oldest report, preferably of a task that has not ended: managers must learn of ended tasks to act on them. */
  #dropOne(): void {
    const entries = [...this.#waiting];
    const [taskId] =
      entries.find(([, status]) => !isTerminal(status.state)) ?? (entries[0] as (typeof entries)[0]);
    this.#waiting.delete(taskId);
    this.#dropped += 1;
  }
}
