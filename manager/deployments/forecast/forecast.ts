import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Task } from '#proto/types/objects.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { PendingWork } from '../../leader/pending-work.ts';
import { type ReconcileOpts, reconcile } from '../../leader/reconcile.ts';
import { UsageCounters } from '../../leader/usage-counters.ts';
import type { Controller } from '../../orchestrator/controller.ts';
import { joinPlans } from '../../orchestrator/plans.ts';
import { scheduledJobController } from '../../orchestrator/schedules/controller.ts';
import { updateConfigOf } from '../../orchestrator/service-state.ts';
import { backupScheduleController } from '../../orchestrator/volumes/operations/backup-schedule.ts';
import { standbyController } from '../../orchestrator/volumes/operations/standby.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreCopy, StoreView } from '../../store/view.ts';
import { CONTROLLERS, RECONCILE_OPTS } from '../controllers.ts';
import { deploymentController, planStack } from '../plan/controller.ts';
import { tunnelReports } from './tunnels.ts';
import { volumeReports } from './volumes.ts';

/** Limit on the passes of one forecast. An update takes about 5 passes for each batch of tasks. */
const PASSES_MAX = 10_000;
/** An update has at most this many batches in a forecast: 1,000 tasks one by one would take most of a minute. */
const BATCHES_MAX = 10;

export interface ForecastOpts {
  /** Tasks of jobs complete as soon as they run, so that they free their resources. */
  readonly completesJobs?: boolean;
}

/**
 * Applies changes to a copy of the store and runs the controllers on it until every service has converged, as if each task
 * started and stopped at once and time passed in between. Returns false if that takes too many passes.
 */
export async function forecast(
  copy: StoreCopy,
  apply: () => Promise<void>,
  signal: AbortSignal,
  opts: ForecastOpts = {},
): Promise<boolean> {
  const cluster = new ForecastCluster(opts, copy);
  await cluster.start();
  const before = copy.view();
  await apply();
  copy.write([...largerBatches(before, copy.view()), ...tunnelReports(copy.view())]);
  for (let passes = 0; passes < PASSES_MAX; passes++) {
    signal.throwIfAborted();
    if (!cluster.iterate()) return true;
    await yieldToEventLoop();
  }
  return false;
}

/** Returns changes that raise the parallelism of changed services to fit `BATCHES_MAX`. This alone replaces no task. */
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

/** Left out, because a run that becomes due during a forecast is not an effect of the change. */
const SCHEDULING = [scheduledJobController, backupScheduleController, standbyController];

/** Returns the options of a pass over that many tasks. Only the deployments of these stacks are carried out. */
function reconcileOpts(stacks: ReadonlySet<string>, tasks: number): ReconcileOpts {
  const deployments: Controller = {
    ...deploymentController,
    plan: (view, context) => joinPlans([...stacks].map((stack) => planStack(view, stack, context))),
  };
  const controllers = CONTROLLERS.filter((controller) => !SCHEDULING.includes(controller));
  return {
    ...RECONCILE_OPTS,
    // Each pass reads all tasks of its services, so a fixed limit would make a forecast quadratic.
    changesMax: Math.max(RECONCILE_OPTS.changesMax, Math.floor(tasks / 2)),
    controllers: controllers.map((each) => (each === deploymentController ? deployments : each)),
  };
}

class ForecastCluster {
  readonly #opts: ForecastOpts;
  readonly #copy: StoreCopy;
  readonly #work = new PendingWork(RECONCILE_OPTS.tasksMax);
  readonly #usage: UsageCounters;
  /** Services whose nodes may have something to report. */
  readonly #unreported = new Set<ServiceId>();
  /** Stacks whose deployments the change has written. What other deployments would do is not its effect. */
  readonly #stacks = new Set<string>();

  constructor(opts: ForecastOpts, copy: StoreCopy) {
    this.#opts = opts;
    this.#copy = copy;
    this.#usage = new UsageCounters((id, version) => copy.view().revision(id, version));
  }

  /** Reads the present tasks, and follows all later writes to the copy. */
  async start(): Promise<void> {
    const view = this.#copy.view();
    while (this.#usage.countSome(view)) await yieldToEventLoop();
    for (const { id } of view.services.all()) {
      this.#work.findWaiting(view, [id]);
      if (view.tasks.lazyByService(id).some(isChangingOnNode)) this.#unreported.add(id);
      await yieldToEventLoop();
    }
    this.#work.add('stopping');
    this.#copy.subscribe((batch) => {
      this.#usage.record(batch);
      this.#work.record(batch);
      for (const event of batch.events) {
        if (event.table === 'task' && event.row !== undefined) this.#unreported.add(event.row.serviceId);
        if (event.table === 'deployment' && event.row !== undefined) this.#stacks.add(event.row.stack);
      }
    });
  }

  /**
   * Runs a pass if one is due, else simulates the nodes' reports, else advances the time. Returns false when all is done.
   */
  iterate(): boolean {
    const planned = this.#reconcile();
    // Stop before tasks that find no node make the update miss its deadline, so that the plan shows these tasks as waiting.
    if (planned.some(stopsUpdate)) return false;
    if (planned.length > 0) return this.#write(planned);
    if (!this.#work.isEmpty) return true;
    const view = this.#copy.view();
    const changing = [...this.#unreported].flatMap((id) =>
      view.tasks.lazyByService(id).filter(isChangingOnNode),
    );
    const reported = [
      ...changing.flatMap(({ task }) => reportOf(view, task, this.#copy.nowMs, this.#opts)),
      ...volumeReports(view),
    ];
    this.#unreported.clear();
    if (reported.length > 0) return this.#write(reported);
    const isDeploying = [...this.#stacks].some((stack) => view.deployments.unfinishedOf(stack).length > 0);
    if (!Number.isFinite(this.#work.nextAtMs) || !(isDeploying || isConverging(view))) return false;
    this.#copy.nowMs = Math.max(this.#copy.nowMs, Math.ceil(this.#work.nextAtMs));
    return true;
  }

  #write(changes: readonly Change[]): true {
    this.#copy.write(changes);
    return true;
  }

  #reconcile(): readonly Change[] {
    const draft = this.#copy.draft();
    const nowMs = Math.floor(this.#copy.nowMs);
    const scope = this.#work.take(draft, nowMs);
    const appliedVersions = { get: (): number => draft.version };
    const context = { nowMs, scope, appliedVersions, usage: this.#usage, isForecast: true };
    const tasks = scope.services.values().reduce((sum, id) => sum + draft.tasks.serviceTaskCount(id), 0);
    const result = reconcile(reconcileOpts(this.#stacks, tasks), draft, context, (_controller, error) => {
      throw error;
    });
    this.#work.passEnded(draft, scope, result);
    return result.changes;
  }
}

/** Whether the node of a task is starting or stopping it. */
function isChangingOnNode(task: LazyTask): boolean {
  if (task.state === TaskState.Running) return isAskedToStop(task);
  return task.state >= TaskState.Assigned && task.state < TaskState.Running;
}

function stopsUpdate(change: Change): boolean {
  if (change.kind === 'rollBackService') return true;
  return change.kind === 'setUpdateStatus' && change.update.state.endsWith('paused');
}

/** Returns the report that a task has reached its desired state, as its node would send it. Nodes that are not ready report nothing. */
function reportOf(view: StoreView, task: Task, nowMs: number, { completesJobs }: ForecastOpts): Change[] {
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
  if (completesJobs && desired === TaskState.Complete) return report(TaskState.Complete);
  if (!isAskedToStop(task)) return report(desired === TaskState.Ready ? TaskState.Ready : TaskState.Running);
  return status.state === TaskState.Running && !released ? [] : report(TaskState.Shutdown);
}

/** Whether an update is in progress, or a task waits for its start. */
function isConverging({ services, tasks }: StoreView): boolean {
  const all = [...services.all()];
  const isHeld = ({ state, desired }: LazyTask): boolean =>
    desired === TaskState.Ready && state < TaskState.Running;
  return (
    all.some(({ update }) => update?.state === 'updating' || update?.state === 'rollback_started') ||
    all.some(({ id }) => tasks.lazyByService(id).some(isHeld))
  );
}
