import { assert } from '#proto/base/assert.ts';
import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import { type LazyTask, lazyTaskOf } from '#proto/types/lazy-task.ts';
import type { Task } from '#proto/types/objects.ts';
import type { DesiredState, TaskState } from '#proto/types/states.ts';
import { surveyOfAll, type TaskSurvey } from '#proto/types/task-survey.ts';
import type { LiveTasks } from './live-tasks.ts';
import { compareBySlot } from './overlay.ts';

/** A row of the live table. It can be decoded until the table changes. */
export class LiveRow implements LazyTask {
  readonly serviceId: ServiceId;
  readonly specVersion: number;
  readonly slot: number;
  readonly nodeId: NodeId | undefined;
  readonly state: TaskState;
  readonly desired: DesiredState;
  readonly row: number;
  readonly #live: LiveTasks;
  readonly #edition: number;
  #task: Task | undefined;

  constructor(live: LiveTasks, serviceId: ServiceId, row: number) {
    const { columns, nodes, edition } = live;
    this.serviceId = serviceId;
    this.specVersion = columns.specVersion(row);
    this.slot = columns.slot(row);
    this.nodeId = nodes.textOf(columns.node(row));
    this.state = columns.state(row) as TaskState;
    this.desired = columns.desired(row) as DesiredState;
    this.row = row;
    this.#live = live;
    this.#edition = edition;
  }

  get task(): Task {
    if (this.#task !== undefined) return this.#task;
    assert(this.#live.edition === this.#edition, 'a task was read after the store had changed');
    this.#task = this.#live.taskOf(this.row);
    return this.#task;
  }
}

/**
 * The tasks of one service as a draft shows them, ordered by slot, then id. They are read once; afterwards the draft tells what
 * it changes. Each result is the same object until then. Valid until the live table changes.
 */
export class ServiceTasks {
  readonly #live: LiveTasks;
  readonly #serviceId: ServiceId;
  readonly #readDifferent: (() => readonly Task[]) | undefined;
  /** All changes of the draft; undefined stands for a removed task. */
  readonly #changes = new Map<TaskId, Task | undefined>();
  /** The rows of the changed tasks: reading the id of a row takes longer than anything else here. */
  readonly #changedRows = new Set<number>();
  /** For each changed slot, its stored tasks if it was steady. */
  readonly #changedSlots = new Map<number, readonly LazyTask[] | undefined>();
  #storedAll: readonly LazyTask[] | undefined;
  #storedOthers: readonly LazyTask[] | undefined;
  #all: readonly LazyTask[] | undefined;
  #decoded: readonly Task[] | undefined;
  #survey: TaskSurvey | undefined;

  /** `readDifferent` returns the tasks if the draft already shows others than the live table. */
  constructor(live: LiveTasks, serviceId: ServiceId, readDifferent?: () => readonly Task[]) {
    this.#live = live;
    this.#serviceId = serviceId;
    this.#readDifferent = readDifferent;
  }

  get all(): readonly LazyTask[] {
    this.#storedAll ??=
      this.#readDifferent?.().map(lazyTaskOf) ?? this.#read(this.#live.rowsOf(this.#serviceId));
    this.#all ??= this.#withChanges(this.#storedAll);
    return this.#all;
  }

  get decoded(): readonly Task[] {
    this.#decoded ??= this.all.map(({ task }) => task);
    return this.#decoded;
  }

  get survey(): TaskSurvey {
    this.#survey ??= this.#readDifferent === undefined ? this.#readSurvey() : surveyOfAll(this.all);
    return this.#survey;
  }

  /** Records that the draft has put or removed a task. */
  changed(task: Task, isRemoved: boolean): void {
    if (!this.#changes.has(task.id)) this.#changedRows.add(this.#live.rowOf(task.id));
    if (!this.#changedSlots.has(task.slot)) this.#changedSlots.set(task.slot, undefined);
    this.#changes.set(task.id, isRemoved ? undefined : task);
    this.#all = undefined;
    this.#decoded = undefined;
    this.#survey = undefined;
  }

  #readSurvey(): TaskSurvey {
    const steady = this.#live.steadySlotsOf(this.#serviceId);
    this.#storedOthers ??= this.#read(steady.otherRows);
    const wereSteady: LazyTask[] = [];
    for (const [slot, known] of this.#changedSlots) {
      const tasks = known ?? steady.tasksIn(slot);
      this.#changedSlots.set(slot, tasks);
      wereSteady.push(...tasks);
    }
    wereSteady.sort((a, b) => a.slot - b.slot);
    const others = this.#withChanges(merged(this.#storedOthers, wereSteady));
    return { steady, changed: new Set(wereSteady.map(({ slot }) => slot)), others };
  }

  #read(rows: readonly number[]): LazyTask[] {
    return rows.map((row) => new LiveRow(this.#live, this.#serviceId, row));
  }

  #withChanges(stored: readonly LazyTask[]): readonly LazyTask[] {
    if (this.#changes.size === 0) return stored;
    const kept = stored.filter((each) =>
      each instanceof LiveRow ? !this.#changedRows.has(each.row) : !this.#changes.has(each.task.id),
    );
    const put = [...this.#changes.values()].filter((task) => task !== undefined);
    return merged(kept, put.sort(compareBySlot).map(lazyTaskOf));
  }
}

/** Merges two lists that are ordered by slot, then id. */
function merged(a: readonly LazyTask[], b: readonly LazyTask[]): readonly LazyTask[] {
  if (a.length === 0 || b.length === 0) return a.length === 0 ? b : a;
  const all: LazyTask[] = [];
  let next = 0;
  for (const each of a) {
    while (next < b.length && isBefore(b[next] as LazyTask, each)) all.push(b[next++] as LazyTask);
    all.push(each);
  }
  return [...all, ...b.slice(next)];
}

function isBefore(a: LazyTask, b: LazyTask): boolean {
  return a.slot < b.slot || (a.slot === b.slot && a.task.id < b.task.id);
}
