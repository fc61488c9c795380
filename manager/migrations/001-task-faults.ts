import type { LazyTask } from '#proto/types/lazy-task.ts';
import { type TaskFault, TaskState } from '#proto/types/states.ts';
import type { Migration } from './migration.ts';

/** The words that releases before 0.5.0 wrote, whatever the messages of today say. */
const WORDS: readonly (readonly [string, TaskFault])[] = [
  ['dockerexec: unhealthy container', 'unhealthy'],
  [': out of memory', 'out-of-memory'],
  [': the registry has refused the stored login', 'login-refused'],
];

/** Releases before 0.5.0 stored the fault of a failed task only in its error message. The node of a living task reports anew. */
export const taskFaults: Migration<LazyTask> = {
  name: '001-task-faults',
  *rows({ services, tasks }) {
    for (const { id } of services.all()) yield* tasks.lazyByService(id);
  },
  convert(row) {
    if (row.state !== TaskState.Failed && row.state !== TaskState.Rejected) return undefined;
    const { id, version, status } = row.task;
    const fault = WORDS.find(([words]) => status.error?.includes(words))?.[1];
    if (fault === undefined || status.fault !== undefined) return undefined;
    return {
      expects: [{ table: 'task', id, version }],
      changes: [{ kind: 'setTaskStatus', taskId: id, status: { ...status, fault } }],
    };
  },
};
