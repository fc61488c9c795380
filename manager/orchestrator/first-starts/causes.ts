import type { Task } from '#proto/types/objects.ts';
import type { RolloutCause } from '#proto/types/verdict.ts';
import { managersRun } from '../../store/releases.ts';
import { causeOf, causeOfFailure } from '../rollout/causes.ts';
import type { RolloutPolicy } from '../rollout/policies.ts';
import type { ServiceState } from '../service-state.ts';
import { cutAdviceOf, cutStartsOf } from './records.ts';

/** Returns why the work of a service may be incomplete, however well its tasks run. */
export function causeOfUnfinished(
  state: ServiceState,
  { sinceMs, failsOnOomKill }: RolloutPolicy,
): RolloutCause | undefined {
  const cause = causeOfCutStart(state) ?? (failsOnOomKill ? causeOfOomKill(state, sinceMs) : undefined);
  return cause && !managersRun(state.view, '0.7.0') ? { ...cause, kind: 'task-ended' } : cause;
}

function causeOfCutStart(state: ServiceState): RolloutCause | undefined {
  const { view, service } = state;
  const [cut] = cutStartsOf(view, service.spec);
  if (cut === undefined) return undefined;
  const task = state.tasks.find((each) => cut.taskIds.includes(each.task.id))?.task;
  const failed = task && causeOf(state, task, 'unfinished-start', '');
  return { ...failed, kind: 'unfinished-start', message: cutAdviceOf(view, cut) };
}

/** A task may keep running, or exit with 0, after the kernel has killed the process that did its work. */
function causeOfOomKill(state: ServiceState, sinceMs: number): RolloutCause | undefined {
  const isNew = (task: Task): boolean => task.createdAtMs >= sinceMs && !state.isOutdated(task);
  const task = state.tasks.find((each) => each.hasOomKill && isNew(each.task))?.task;
  if (task === undefined) return undefined;
  if (task.status.fault === 'out-of-memory') return { ...causeOfFailure(state, task), kind: 'out-of-memory' };
  const remedy = task.status.oomKill?.limitBytes ? 'raise its memory limit' : 'its node was full';
  const what = `ran out of memory, and the kernel killed one of its processes, so its work may be incomplete: ${remedy}`;
  return causeOf(state, task, 'out-of-memory', what);
}
