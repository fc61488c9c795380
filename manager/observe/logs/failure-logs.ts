import type { Log } from '#proto/base/log.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { LeaderInput } from '../../leader/loop.ts';
import type { Observations } from '../../orchestrator/controller.ts';
import type { Store, StoreView } from '../../store/view.ts';
import { type LastLinesModules, lastLinesOf } from './last-lines.ts';

interface FailureLogsModules extends LastLinesModules {
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly log: Log;
}

/** Reads the last log lines of the tasks that made deployments fail, and keeps them until the controller has stored them. */
export class FailureLogs implements LeaderInput {
  readonly #modules: FailureLogsModules;
  /** Undefined while a task's lines are being read. */
  readonly #lines = new Map<TaskId, readonly string[] | undefined>();

  constructor(modules: FailureLogsModules) {
    this.#modules = modules;
  }

  observations(): Pick<Required<Observations>, 'failureLogs'> {
    return { failureLogs: { get: (id) => this.#lines.get(id) } };
  }

  /** Reads only during the subscription. Calls `changed` when the lines of a task are there. */
  subscribe(changed: (affected: 'deployments') => void): () => void {
    const { store } = this.#modules;
    const ended = new AbortController();
    const follow = (): void => {
      const wanted = tasksWithoutLines(store.view());
      for (const id of this.#lines.keys()) if (!wanted.includes(id)) this.#lines.delete(id);
      for (const id of wanted)
        if (!this.#lines.has(id)) void this.#read(id, ended.signal).then(() => changed('deployments'));
    };
    const unsubscribe = store.subscribe(({ events }) => {
      if (events.some(({ table }) => table === 'deployment')) follow();
    });
    follow();
    return () => {
      unsubscribe();
      ended.abort(new Error('another manager leads'));
    };
  }

  async #read(task: TaskId, signal: AbortSignal): Promise<void> {
    this.#lines.set(task, undefined);
    const lines = await lastLinesOf(task, this.#modules, signal).catch((err: unknown) => {
      this.#modules.log.warn('cannot read the log of a failed task', { task, err });
      return [];
    });
    if (this.#lines.has(task)) this.#lines.set(task, lines);
  }
}

function tasksWithoutLines({ deployments }: StoreView): TaskId[] {
  return [...deployments.unfinished.all()].flatMap(({ status: { failure } }) =>
    failure?.task && failure.logLines === undefined ? [failure.task.id] : [],
  );
}
