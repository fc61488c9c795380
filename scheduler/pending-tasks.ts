import type { ServiceId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import type { TaskSurvey } from '#proto/types/task-survey.ts';
import { compareAge } from './slots.ts';

export interface PendingService {
  readonly tasks: Task[];
  /** All tasks of the service. */
  readonly survey: TaskSurvey;
}

/** Groups pending tasks by service. */
export class PendingTasks {
  /** The first task of each service. */
  readonly firsts: Task[] = [];
  /** The tasks that have a node already. */
  readonly withNode: Task[] = [];
  /** Omits services whose only task has no node: for a million of them, the map would take longer than their placement. */
  readonly services = new Map<ServiceId, PendingService>();
  readonly #surveys: { survey(id: ServiceId): TaskSurvey };

  constructor(surveys: { survey(id: ServiceId): TaskSurvey }) {
    this.#surveys = surveys;
  }

  add(task: Task): void {
    if (task.nodeId !== undefined) this.withNode.push(task);
    const known = this.services.get(task.serviceId);
    if (known === undefined) this.#addFirst(task);
    else known.tasks.push(task);
  }

  #addFirst(task: Task): void {
    this.firsts.push(task);
    const survey = this.#surveys.survey(task.serviceId);
    const isAlone = survey.steady.size === 0 && survey.others.length === 1 && task.nodeId === undefined;
    if (!isAlone) this.services.set(task.serviceId, { tasks: [task], survey });
  }
}

/**
 * Groups the tasks of a service that have no node yet by revision, each group in order of slots. The newest revision comes
 * first: tasks of older ones are about to be replaced, so they get the remaining nodes.
 */
export function byRevision(tasks: readonly Task[]): readonly (readonly Task[])[] {
  if (tasks.length === 1 && tasks[0]?.nodeId === undefined) return [tasks];
  const inOrder = tasks
    .filter((task) => task.nodeId === undefined)
    .sort((a, b) => b.specVersion - a.specVersion || a.slot - b.slot || compareAge(a, b));
  if (inOrder.length > 0 && inOrder[0]?.specVersion === inOrder.at(-1)?.specVersion) return [inOrder];
  return [...Map.groupBy(inOrder, ({ specVersion }) => specVersion).values()];
}
