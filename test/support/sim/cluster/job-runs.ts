import { isAccepting, isLost } from '#manager/orchestrator/slots.ts';
import type { EventBatch, StoreView } from '#manager/store/view.ts';
import { isScheduled, jobIterationOf } from '#proto/types/job-schedule.ts';
import type { Node, Service, Task } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { meetsConstraints, parseConstraints } from '#scheduler/constraints.ts';
import { isActive, type SlotKey, slotKeyOf } from '#scheduler/slots.ts';
import { BEHIND_MS_MAX } from './kept-running.ts';

/** Returns what a job's last run lacks; undefined if it has ended, or waits with a reason. */
export function jobDifference(view: StoreView, service: Service): string | undefined {
  const { spec, schedule, id, withoutRun } = service;
  if (withoutRun) return undefined;
  if (isScheduled(spec)) {
    if ((schedule?.forceUpdate ?? 0) !== (spec.task.forceUpdate ?? 0)) return 'its forced run has not begun';
    // A run that has ended does not go on when other nodes join.
    if (schedule?.runs.at(-1)?.endedAtMs !== undefined || schedule?.runs.length === 0) return undefined;
  }
  const run = jobIterationOf(service);
  const tasks = view.tasks.byService(id).filter(({ specVersion }) => specVersion === run);
  const open = tasks.filter(isActive);
  if (open.some(({ status }) => status.error !== undefined)) return undefined;
  const completed = new Set(tasks.filter(isComplete).map(slotKeyOf));
  const slots = slotsOf(view, service);
  const missing = slots.filter((slot) => !completed.has(slot));
  if (missing.length > 0) return `slots ${missing} of run ${run} have not completed`;
  // A global job waits for its first node.
  const mayEnd = slots.length > 0 || spec.mode.kind !== 'global-job';
  return isScheduled(spec) && mayEnd ? `run ${run} has not ended` : undefined;
}

function slotsOf(view: StoreView, { spec: { mode, task } }: Service): SlotKey[] {
  if (mode.kind === 'replicated-job')
    return Array.from({ length: mode.totalCompletions }, (_, index) => index + 1);
  return suitableNodes(view, task.placement?.constraints).map(({ id }) => id);
}

/** The nodes that accept new tasks and meet these constraints. */
export function suitableNodes({ nodes }: StoreView, constraints: readonly string[] = []): Node[] {
  const parsed = parseConstraints(constraints);
  return [...nodes.all()].filter((node) => isAccepting(node) && meetsConstraints(node, parsed));
}

/** Returns how new tasks break the rules of their job: no slot runs again after it has completed, and few run at once. */
export function brokenJobRule(view: StoreView, { events }: EventBatch): string | undefined {
  for (const event of events) {
    if (event.table !== 'task' || !event.row || event.previous) continue;
    const service = view.services.get(event.row.serviceId);
    const wrong = service && isJob(service.spec.mode) && whyWrong(view, service, event.row);
    if (wrong) return `job ${service.spec.name} slot ${slotKeyOf(event.row)}: ${wrong}`;
  }
  return undefined;
}

function whyWrong(view: StoreView, { id, spec: { mode } }: Service, created: Task): string | undefined {
  const run = view.tasks.byService(id).filter(({ specVersion }) => specVersion === created.specVersion);
  // The leader may have decided before it heard of the end.
  const isKnown = (task: Task): boolean => created.createdAtMs - task.updatedAtMs > BEHIND_MS_MAX;
  const ended = run.filter((task) => slotKeyOf(task) === slotKeyOf(created) && isComplete(task));
  if (ended.some(isKnown)) return 'runs again after it has completed';
  const active = run.filter((task) => isActive(task) && !isLost(task, view.nodes));
  if (mode.kind !== 'replicated-job' || active.length <= mode.maxConcurrent) return undefined;
  return `${active.length} tasks run at once, ${mode.maxConcurrent} allowed`;
}

function isComplete({ status }: Task): boolean {
  return status.state === TaskState.Complete;
}
