import type { StackProblem } from '#proto/api/stacks.ts';
import { problemAt } from '#proto/text/deployment-problems.ts';
import { isScheduled } from '#proto/types/job-schedule.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { shortName } from '#proto/types/stacks.ts';
import { TaskState } from '#proto/types/states.ts';
import type { FilterName } from '#scheduler/filters.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import { isActive } from '#scheduler/slots.ts';
import { countedUsage } from '../../leader/usage-counters.ts';
import { examineService, explainService } from '../../orchestrator/explain/service.ts';
import { keepingChanges } from '../../orchestrator/first-starts/records.ts';
import { desiredOf } from '../../orchestrator/rollout/readiness.ts';
import { mustRun, placedCountOf, slotsWithoutRoom } from '../../orchestrator/rollout/room.ts';
import { ServiceState, updateOrderOf } from '../../orchestrator/service-state.ts';
import type { Slot } from '../../orchestrator/slots.ts';
import { outdatedSlots } from '../../orchestrator/update-progress.ts';
import { specWriteChanges } from '../../orchestrator/updates/spec-writes.ts';
import { awaitedMoveOf } from '../../orchestrator/volumes/operations/update-moves.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreCopy, StoreView } from '../../store/view.ts';
import type { PreparedStack } from '../control/prepare.ts';
import { forecast } from '../forecast/forecast.ts';
import { stepChangesOf } from '../plan/finished-steps.ts';
import { type Outline, removalOf, type ServiceWrite } from './outline.ts';

/** These labels only make tasks wait, for other services or for a user. */
const WAITING_LABELS: readonly string[] = [
  SERVICE_SETTINGS.dependsOn.label,
  SERVICE_SETTINGS.canaryTasks.label,
];

export interface StackForecast {
  /** False if the forecast ended before the services had converged. */
  readonly isComplete: boolean;
  /** One for each written service with a task or volume that finds no node, unless the service loses no replica by that. */
  readonly problems: readonly StackProblem[];
}

/**
 * Carries a deployment out in `copy`. Unlike the controller, it writes all services at once, so that a service that finds no
 * node does not hide the problems of those that depend on it.
 */
export async function forecastStack(
  copy: StoreCopy,
  prepared: PreparedStack,
  outline: Outline,
  signal: AbortSignal,
): Promise<StackForecast> {
  const start = copy.copy();
  const all = await forecastWrites(copy, prepared, outline, signal);
  const jobs = outline.writes.filter(({ runsJob }) => runsJob);
  const jobNames = new Set(jobs.map(({ spec }) => shortName(prepared.stack, spec.name)));
  const isOfJob = ({ Service = '' }: StackProblem): boolean => jobNames.has(Service);
  if (!all.problems.some(isOfJob)) return all;
  // A job may have run before other services take their resources.
  const alone = await forecastWrites(start, prepared, { ...outline, writes: jobs, removed: [] }, signal);
  const failing = new Set(alone.problems.map(({ Service }) => Service));
  return {
    ...all,
    problems: all.problems.filter((problem) => !isOfJob(problem) || failing.has(problem.Service)),
  };
}

async function forecastWrites(
  copy: StoreCopy,
  prepared: PreparedStack,
  outline: Outline,
  signal: AbortSignal,
): Promise<StackForecast> {
  const start = copy.view();
  const unfinished = start.deployments.unfinishedOf(prepared.stack);
  const write = ({ id, before, spec, runsJob, staysFinished, restartsAfter }: ServiceWrite): Change[] => [
    ...specWriteChanges(id, withoutWaiting(spec), {
      deployment: outline.deployment.number,
      isConfined: outline.deployment.spec.isConfined,
      withoutRun: !runsJob,
      isRestart: restartsAfter.length > 0,
      staysFinished,
    }),
    ...(before ? stepChangesOf(new ServiceState(copy.view(), before), spec, staysFinished) : []),
  ];
  const changes = [
    ...unfinished.map(({ id }): Change => ({ kind: 'delete', table: 'deployment', id })),
    ...prepared.changes,
    // A first start that was cut short is a danger, and no lack of a node.
    ...keepingChanges(start, prepared.spec.services),
    ...outline.removed.map(removalOf),
    ...outline.writes.flatMap(write),
  ];
  const isComplete = await forecast(copy, async () => copy.write(changes), signal, { completesJobs: true });
  return {
    isComplete,
    problems: await placementProblems(start, copy.view(), prepared.stack, outline.writes, copy.nowMs),
  };
}

/** Also limits a job to the tasks that run at the same time: later ones find the same nodes. */
function withoutWaiting(spec: ServiceSpec): ServiceSpec {
  const labels = Object.entries(spec.labels ?? {}).filter(([name]) => !WAITING_LABELS.includes(name));
  const { mode } = spec;
  const isLong =
    mode.kind === 'replicated-job' && mode.maxConcurrent > 0 && mode.totalCompletions > mode.maxConcurrent;
  return {
    ...spec,
    labels: Object.fromEntries(labels),
    mode: isLong ? { ...mode, totalCompletions: mode.maxConcurrent } : mode,
  };
}

async function placementProblems(
  before: StoreView,
  after: StoreView,
  stack: string,
  writes: readonly ServiceWrite[],
  nowMs: number,
): Promise<StackProblem[]> {
  const services = writes.flatMap(({ id }) => after.services.get(id) ?? []).filter(({ stopped }) => !stopped);
  const states = services.map((service) => new ServiceState(after, service));
  const problems: StackProblem[] = [];
  let usage: CountedNodes | undefined;
  for (const state of states) {
    const waiting = waitingTaskOf(state, keepsReplicas(before, state) ? slotsWithoutRoom(state) : []);
    const isTaskless = lacksTasksToJudge(state);
    const mayMove = outdatedSlots(state).some(({ key }) => state.awaitsMove(key));
    if (waiting || isTaskless || mayMove) usage ??= await countedUsage(after);
    const problem =
      waiting && usage ? unplacedProblem(state, waiting, usage, stack) : cpuLimitProblem(state, stack);
    if (problem) problems.push(problem);
    else if (mayMove && usage) problems.push(...moveProblems(state, usage, stack, nowMs));
    if (isTaskless && usage) problems.push(...unfitProblems(state, usage, stack, nowMs));
  }
  return problems;
}

/** An update creates no task until the volumes have moved, so no pending task shows that it cannot succeed. */
function moveProblems(
  state: ServiceState,
  usage: CountedNodes,
  stack: string,
  nowMs: number,
): StackProblem[] {
  const { spec, update } = state.service;
  const move = update && awaitedMoveOf(state, update, { nowMs, usage });
  if (move === undefined || !Number.isFinite(move.failsAtMs)) return [];
  const place = { service: spec.name, key: keyOf(rejectionsOf(state, usage), state) };
  return [problemAt(stack, place, withoutOptions(move.message))];
}

function unfitProblems(
  state: ServiceState,
  usage: CountedNodes,
  stack: string,
  nowMs: number,
): StackProblem[] {
  const { FittingNodes, Refusals } = explainService(state.view, usage, state.service, nowMs);
  if (FittingNodes.length > 0) return [];
  const reasons = Refusals.map(({ Reason, Remedy }) => `${Reason} (${Remedy})`).join('; ');
  const place = { service: state.service.spec.name, key: keyOf(rejectionsOf(state, usage), state) };
  return [problemAt(stack, place, `no node can run it: ${withoutOptions(reasons)}`)];
}

/** A scheduled job gets its tasks later, and a global service gets none for nodes that are excluded or take no tasks. */
function lacksTasksToJudge(state: ServiceState): boolean {
  const { service } = state;
  if (isScheduled(service.spec)) return !state.slots.some(({ tasks }) => tasks.some(isActive));
  return state.isGlobal && !service.withoutRun && desiredOf(service.spec, state) === 0;
}

interface WaitingTask {
  readonly slot: Slot;
  /** The scheduler's text, for the user. */
  readonly reason: string;
}

/** Whether no fewer replicas have a node than before. A service needs one, unless all of its replicas were waiting already. */
function keepsReplicas(before: StoreView, after: ServiceState): boolean {
  const service = before.services.get(after.service.id);
  const state = service && new ServiceState(before, service);
  const least = state?.slotKeys.length ? placedCountOf(state) : 1;
  return placedCountOf(after) >= Math.max(least, mustRun(after.service) ? 1 : 0);
}

function waitingTaskOf(state: ServiceState, excused: readonly Slot[]): WaitingTask | undefined {
  const keys = new Set(excused.map(({ key }) => key));
  for (const slot of state.slotsWhere((tasks) => tasks.some((task) => task.state === TaskState.Pending))) {
    const reason = slot.tasks.find(
      (task) => isActive(task) && task.status.state === TaskState.Pending && !state.isOutdated(task),
    )?.status.error;
    if (reason !== undefined && !keys.has(slot.key)) return { slot, reason };
  }
  return undefined;
}

function unplacedProblem(
  state: ServiceState,
  { slot, reason }: WaitingTask,
  usage: CountedNodes,
  stack: string,
): StackProblem {
  const service = state.service.spec.name;
  const filters = rejectionsOf(state, usage);
  const hasOldTask = slot.tasks.some((task) => isActive(task) && task.status.state === TaskState.Running);
  const lacksRoom = filters.has('resources') || filters.has('maxReplicas');
  if (!(hasOldTask && lacksRoom && updateOrderOf(state.service) === 'start-first'))
    return problemAt(stack, { service, key: keyOf(filters, state) }, withoutOptions(reason));
  return problemAt(
    stack,
    { service, key: 'deploy.update_config.order' },
    `a new task has no room beside the old one, which keeps running until then: set the order to stop-first, or make room. The scheduler says: ${withoutOptions(reason)}`,
  );
}

/** The scheduler ignores limits, but a node does not start a task whose limit exceeds its processors. */
function cpuLimitProblem(state: ServiceState, stack: string): StackProblem | undefined {
  const { name, task, mode } = state.service.spec;
  const limit = task.resources?.limits?.nanoCpus;
  if (!limit || (mode.kind === 'replicated' && mode.replicas === 0)) return undefined;
  const most = [...state.view.nodes.all()]
    .filter((node) => state.suits(node))
    .reduce((max, { description }) => Math.max(max, description?.resources.nanoCpus ?? 0), 0);
  if (most === 0 || limit <= most) return undefined;
  const message = `the limit is ${limit / 1e9} CPUs, but no suitable node has more than ${most / 1e9}: lower or remove it`;
  return problemAt(stack, { service: name, key: 'cpus' }, message);
}

/** The scheduler's remedies name options of `docker service`, which a Compose file does not have. */
function withoutOptions(reason: string): string {
  return reason.replace(/--reserve-(cpu|memory)/g, 'the $1 reservation');
}

/** Also for a global service, all nodes count: one whose old task is in the way has a task. */
function rejectionsOf({ view, service }: ServiceState, usage: CountedNodes): ReadonlySet<FilterName> {
  const found = examineService({ view, service, isGlobal: false }, usage);
  return typeof found === 'string' ? new Set() : found.rejectedBy;
}

/** The scheduler's filters, with the Compose keys that cause their refusals. */
const KEYS: readonly (readonly [FilterName, string])[] = [
  ['constraints', 'deploy.placement.constraints'],
  ['resources', 'deploy.resources.reservations'],
  ['maxReplicas', 'deploy.placement.max_replicas_per_node'],
  ['platforms', 'image'],
  ['hostPorts', 'ports'],
  ['volumePlugins', 'volumes'],
  ['clusterVolumes', 'volumes'],
];

/** A task that no filter keeps from a node waits for its data. */
function keyOf(filters: ReadonlySet<FilterName>, { service }: ServiceState): string {
  const otherwise = service.spec.task.container.mounts?.length ? 'volumes' : 'deploy.placement';
  return KEYS.find(([name]) => filters.has(name))?.[1] ?? otherwise;
}
