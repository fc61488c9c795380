import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { Task } from '#proto/types/objects.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { isActive } from '#scheduler/slots.ts';
import type { ReconcileContext } from '../orchestrator/controller.ts';
import { scheduledJobController } from '../orchestrator/schedules/controller.ts';
import { updateConfigOf } from '../orchestrator/service-state.ts';
import type { Change } from '../store/changes.ts';
import type { StoreCopy } from '../store/store-copy.ts';
import type { StoreView } from '../store/view.ts';
import { CONTROLLERS } from './controllers.ts';
import { LEADER_LOOP_OPTS, type LeaderLoopOpts } from './loop.ts';
import { PendingWork } from './pending-work.ts';
import { reconcileInSteps } from './reconcile.ts';
import { UsageCounters } from './usage-counters.ts';

/** Passes of one forecast. An update takes about 5 for each batch of tasks. */
const PASSES_MAX = 10_000;
/** An update has at most this many batches in a forecast: 1,000 tasks one by one would take most of a minute. */
const BATCHES_MAX = 10;
/** The states from which a node takes a task further. */
const ON_NODE = Object.values(TaskState).filter(
  (state) => state >= TaskState.Assigned && state <= TaskState.Running,
);

/**
 * Applies changes to a copy of the store and runs the controllers on it until every service has converged, as if each task
 * started and stopped at once and time passed in between. Returns false if that takes too many passes.
 */
export async function forecast(
  copy: StoreCopy,
  apply: () => Promise<void>,
  signal: AbortSignal,
): Promise<boolean> {
  const cluster = new ForecastCluster(copy);
  await cluster.start();
  const before = copy.view();
  await apply();
  copy.write(largerBatches(before, copy.view()));
  for (let passes = 0; passes < PASSES_MAX; passes++) {
    signal.throwIfAborted();
    if (!(await cluster.step())) return true;
  }
  return false;
}

/** Returns changes that let the changed services replace more tasks at a time. They do not affect the tasks. */
function largerBatches(before: StoreView, { services, tasks }: StoreView): Change[] {
  const changed = [...services.all()].filter(
    ({ id, specVersion, pendingDelete }) =>
      !pendingDelete &&
      before.services.get(id) !== undefined &&
      before.services.get(id)?.specVersion !== specVersion,
  );
  return changed.flatMap((service): Change[] => {
    const { parallelism } = updateConfigOf(service);
    const least = Math.ceil(tasks.serviceTaskCount(service.id) / BATCHES_MAX);
    if (parallelism === 0 || parallelism >= least) return [];
    const { id, spec } = service;
    const update = { ...spec.update, parallelism: least };
    const rollback = { ...spec.rollback, parallelism: least };
    return [{ kind: 'putService', service: { id, spec: { ...spec, update, rollback } } }];
  });
}

/** Jobs whose scheduled time comes during a forecast are no effect of the change. */
const OPTS: LeaderLoopOpts = {
  ...LEADER_LOOP_OPTS,
  controllers: CONTROLLERS.filter((controller) => controller !== scheduledJobController),
};

class ForecastCluster {
  readonly #copy: StoreCopy;
  readonly #work = new PendingWork(OPTS);
  readonly #usage: UsageCounters;

  constructor(copy: StoreCopy) {
    this.#copy = copy;
    this.#usage = new UsageCounters((id, version) => copy.view().revision(id, version));
  }

  /** Counts the present tasks, and follows all later writes to the copy. */
  async start(): Promise<void> {
    const view = this.#copy.view();
    while (this.#usage.countSome(view)) await yieldToEventLoop();
    this.#work.changes.take(view);
    this.#work.changes.dataPlanesChanged();
    this.#copy.subscribe((batch) => {
      this.#usage.record(batch);
      this.#work.changes.record(batch);
    });
  }

  /** Lets the controllers act, else the nodes, else the time pass. Returns false if nothing is left to happen. */
  async step(): Promise<boolean> {
    const planned = await this.#reconcile();
    // Tasks that find no node would let the update fail by its deadline: the plan shows them instead.
    if (planned.some(stopsUpdate)) return false;
    if (planned.length > 0) return this.#write(planned);
    if (this.#work.hasParts) return true;
    const view = this.#copy.view();
    const onNodes = ON_NODE.flatMap((state) => view.tasks.unsettled(state));
    const reported = onNodes.flatMap((task) => reportOf(view, task, this.#copy.nowMs));
    if (reported.length > 0) return this.#write(reported);
    if (!isConverging(view) || !Number.isFinite(this.#work.nextAtMs)) return false;
    this.#copy.nowMs = Math.max(this.#copy.nowMs, this.#work.nextAtMs);
    return true;
  }

  #write(changes: readonly Change[]): true {
    this.#copy.write(changes);
    return true;
  }

  async #reconcile(): Promise<readonly Change[]> {
    const draft = this.#copy.draft();
    const context = this.#nextContext(draft);
    const steps = reconcileInSteps(OPTS, draft, context, (_controller, error) => {
      throw error;
    });
    let step = steps.next();
    for (; !step.done; step = steps.next()) await yieldToEventLoop();
    this.#work.passEnded(context.scope, step.value);
    return step.value.changes;
  }

  #nextContext(draft: StoreView): ReconcileContext {
    const { nowMs } = this.#copy;
    return {
      nowMs: Math.floor(nowMs),
      ...this.#work.take(draft, nowMs),
      appliedVersions: { get: () => draft.version },
      silentMachines: new Set(),
      usage: this.#usage,
    };
  }
}

function stopsUpdate(change: Change): boolean {
  if (change.kind === 'rollBackService') return true;
  return change.kind === 'setUpdateStatus' && change.update.state.endsWith('paused');
}

/** The report of a task's node that the task has reached its desired state. Nodes that are not ready report nothing. */
function reportOf(view: StoreView, task: Task, nowMs: number): Change[] {
  const { status, desired, released } = task;
  const node = task.nodeId === undefined ? undefined : view.nodes.get(task.nodeId);
  if (node?.status.state !== 'ready') return [];
  const report = (state: TaskState): Change[] =>
    status.state >= state
      ? []
      : [
          {
            kind: 'setTaskStatus',
            taskId: task.id,
            status: { ...status, state, atMs: nowMs, message: 'forecast' },
          },
        ];
  if (!isAskedToStop(task)) return report(desired === TaskState.Ready ? TaskState.Ready : TaskState.Running);
  return status.state === TaskState.Running && !released ? [] : report(TaskState.Shutdown);
}

/** Whether an update is in progress, or a task waits for its start. */
function isConverging({ services, tasks }: StoreView): boolean {
  for (const { update } of services.all())
    if (update?.state === 'updating' || update?.state === 'rollback_started') return true;
  return tasks.unsettled().some((task) => isActive(task) && task.desired === TaskState.Ready);
}
