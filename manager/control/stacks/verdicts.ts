import type { DeploymentResult } from '#proto/types/deployment.ts';
import { isScheduled } from '#proto/types/job-schedule.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { haveSameTasks } from '../../orchestrator/service-state.ts';
import { endedByItself, hasSucceeded, taskNameOf } from '../../orchestrator/slots.ts';
import { hasRunLong } from '../../orchestrator/updates/stable-revision.ts';
import type { StoreView } from '../../store/view.ts';
import { revisionsOf, type ServiceRevision } from '../revisions.ts';

/* Judges the kept specs of a service by the outcomes of their updates, and without an outcome by their tasks. Pure. */

interface Verdict {
  /** Absent while the update runs. */
  readonly result?: Exclude<DeploymentResult, 'aborted'>;
  readonly failure?: string;
}

export interface JudgedRevision extends ServiceRevision, Verdict {
  /** The revision before has the same tasks, as after scaling. */
  readonly keepsTasks: boolean;
}

const SUCCEEDED: Verdict = { result: 'succeeded' };
const REPLACED: Verdict = { result: 'replaced' };

/** Returns the kept specs of a service with their verdicts, the oldest first. */
export function judgedRevisionsOf(view: StoreView, service: Service, nowMs: number): JudgedRevision[] {
  const judge = new Judge(view, service, nowMs);
  return judge.revisions.map((revision, index) => ({
    ...revision,
    ...judge.verdictOf(index),
    keepsTasks: judge.keepsTasks(index),
  }));
}

class Judge {
  readonly revisions: readonly ServiceRevision[];
  readonly #view: StoreView;
  readonly #service: Service;
  readonly #nowMs: number;

  constructor(view: StoreView, service: Service, nowMs: number) {
    this.revisions = revisionsOf(view, service);
    this.#view = view;
    this.#service = service;
    this.#nowMs = nowMs;
  }

  verdictOf(index: number): Verdict {
    const revision = this.revisions[index] as ServiceRevision;
    const { outcome, spec, deployment } = revision;
    const next = this.revisions[index + 1];
    // A deployment writes a service a second time when it goes back.
    if (next !== undefined && deployment !== undefined && next.deployment === deployment)
      return { result: 'rolled-back', ...(outcome !== undefined && { failure: outcome }) };
    if (isScheduled(spec)) return SUCCEEDED;
    if (isJob(spec.mode)) return this.#verdictOfRuns(revision, next === undefined);
    if (outcome === undefined) return this.#verdictWithoutUpdate(index);
    if (/^(update|rollback) completed(:|$)/.test(outcome)) return SUCCEEDED;
    if (/^(update|rollback) (paused|completed)/.test(outcome)) return { result: 'failed', failure: outcome };
    if (next === undefined) return {};
    if (this.keepsTasks(index + 1) && next.outcome !== undefined) return this.verdictOf(index + 1);
    return this.#verdictOfTasks(index) ?? REPLACED;
  }

  keepsTasks(index: number): boolean {
    const [before, own] = [index - 1, index].map((at) =>
      this.#view.revision(this.#service.id, this.revisions[at]?.specVersion ?? 0),
    );
    return before !== undefined && own !== undefined && haveSameTasks(before, own);
  }

  /** Judges the first spec of a service, or one that had no task to replace. */
  #verdictWithoutUpdate(index: number): Verdict {
    if (this.keepsTasks(index)) return this.verdictOf(index - 1);
    const verdict = this.#verdictOfTasks(index);
    if (verdict !== undefined) return verdict;
    if (this.#tasksFrom(index).length === 0) return SUCCEEDED;
    return index === this.revisions.length - 1 ? {} : REPLACED;
  }

  /** Returns undefined if no task has started or failed. */
  #verdictOfTasks(index: number): Verdict | undefined {
    const { spec } = this.revisions[index] as ServiceRevision;
    const tasks = this.#tasksFrom(index);
    const failed = tasks.findLast(
      (task) => endedByItself(task) && !hasSucceeded({ ...this.#service, spec }, task),
    );
    if (failed === undefined) return tasks.some(hasStarted) ? SUCCEEDED : undefined;
    return tasks.some((task) => hasRunLong(task, this.#nowMs)) ? SUCCEEDED : this.#failedIn(failed);
  }

  /** Returns the stored tasks of a revision, and of those after it that have the same tasks. */
  #tasksFrom(index: number): Task[] {
    let end = index + 1;
    while (this.keepsTasks(end)) end++;
    const versions = new Set(this.revisions.slice(index, end).map(({ specVersion }) => specVersion));
    return this.#tasksWhere((version) => versions.has(version));
  }

  /** All runs of a job's spec have the same revision number. One that has completed proves the spec. */
  #verdictOfRuns({ number }: ServiceRevision, isCurrent: boolean): Verdict {
    const tasks = this.#tasksWhere(
      (version) => this.#view.revision(this.#service.id, version)?.number === number,
    );
    if (tasks.length === 0 || tasks.some(({ status }) => status.state === TaskState.Complete))
      return SUCCEEDED;
    const failed = tasks.findLast(endedByItself);
    if (failed !== undefined) return this.#failedIn(failed);
    return isCurrent ? {} : REPLACED;
  }

  #tasksWhere(test: (specVersion: number) => boolean): Task[] {
    const tasks = this.#view.tasks.lazyByService(this.#service.id);
    return tasks.filter(({ specVersion }) => test(specVersion)).map(({ task }) => task);
  }

  #failedIn(task: Task): Verdict {
    const { error, message } = task.status;
    return {
      result: 'failed',
      failure: `task ${taskNameOf(this.#service, task)} has ended: ${error ?? message}`,
    };
  }
}

function hasStarted({ status }: Task): boolean {
  return (
    status.startedAtMs !== undefined ||
    status.state === TaskState.Running ||
    status.state === TaskState.Complete
  );
}
