import type { DrainState, RemainderView } from '#proto/api/fleet.ts';
import { elapsed, MINUTE_MS, NS_PER_MS } from '#proto/base/duration.ts';
import { writtenFilesText } from '#proto/types/file-origins.ts';
import type { Node, Service, Task } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isAskedToStop, isTerminal } from '#proto/types/states.ts';
import { cannotLeaveText, tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import { majorOperationOf } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import { ServiceState } from '../service-state.ts';
import { endedByItself, isGone, isUnplaced, newestOf, nodeNameOf, taskNameOf } from '../slots.ts';
import { isFinishing } from '../steps.ts';
import { obstacleOf } from '../volumes/operations/automatic.ts';
import { hasData } from '../volumes/operations/begin.ts';
import { dataLossOf } from '../volumes/operations/nodes.ts';
import type { OperationContext } from '../volumes/operations/operation.ts';
import { whyStopWaits } from '../volumes/operations/stop.ts';
import { operationText } from '../volumes/pins.ts';

/* The verdict on a drain: whether a node is empty, what is still there, and whether that can leave. */

/** A successor may wait this long for a node, for example until another task has released its memory. */
const PLACEMENT_MS_MAX = 5_000;
/** A task has failed to leave if no task of its service has changed for this long, beyond the service's own time limits. */
const STANDSTILL_MS_MAX = 10 * MINUTE_MS;

/** Returns undefined unless the node's availability is `drain`. What other projects have on the node counts, too. */
export function drainStateOf(scoped: StoreView, node: Node): DrainState | undefined {
  if (node.spec.availability !== 'drain') return undefined;
  const view = wholeOf(scoped);
  const isEmpty = [tasksOn, volumesOn, servicesTiedTo].every((on) => on(view, node).length === 0);
  return isEmpty ? 'drained' : 'draining';
}

/** Returns what keeps a node from being drained. A task that only follows its data or another task is left out. */
export function remaindersOf(view: StoreView, node: Node, context: OperationContext): RemainderView[] {
  const name = nodeNameOf(view.nodes, node.id);
  const tasks = [...Map.groupBy(tasksOn(view, node), ({ serviceId }) => serviceId)].flatMap(([id, own]) => {
    const service = view.services.get(id);
    const state = service && new ServiceState(view, service);
    return state ? own.map((task) => ({ state, task })) : [];
  });
  const { following = [], own = [] } = Object.groupBy(tasks, ({ state, task }) =>
    isFollowing(state, task) ? 'following' : 'own',
  );
  const ofTasks = (some: typeof tasks): RemainderView[] =>
    some.map(({ state, task }) => ({
      ...{ Kind: 'task', Name: state.service.spec.name },
      ...taskFateOf(state, task, node, context.nowMs),
    }));
  const causes = [
    ...servicesTiedTo(view, node).map(
      ({ spec }): RemainderView => ({
        Kind: 'bind-mount',
        Name: spec.name,
        ...blocked(cannotLeaveText(spec, name)),
      }),
    ),
    ...volumesOn(view, node).map(
      (volume): RemainderView => ({
        Kind: 'volume',
        Name: volume.id,
        ...volumeFateOf(view, volume, node, context),
      }),
    ),
    ...ofTasks(own),
  ];
  return causes.length > 0 ? causes : ofTasks(following);
}

/** The tasks of a node that is down are replaced, so they do not count. */
function tasksOn(view: StoreView, node: Node): Task[] {
  return isGone(node) ? [] : view.tasks.byNode(node.id).filter(({ status }) => !isTerminal(status.state));
}

function volumesOn(view: StoreView, { id }: Node): Volume[] {
  return view.volumes.byNode(id).filter((volume) => hasData(volume) && volume.data.nodeId === id);
}

function servicesTiedTo(view: StoreView, { id }: Node): Service[] {
  return [...view.services.all()].filter(
    ({ spec, pendingDelete }) => !pendingDelete && tiedNodeOf(spec) === id,
  );
}

function isFollowing(state: ServiceState, task: Task): boolean {
  const misfit = state.misfitOf(task);
  const mayStay = misfit === undefined || misfit === 'outdated';
  return mayStay && !isAskedToStop(task) && !hasOnlyWrittenFiles(state, task);
}

/** A volume that moves takes its task along, although the task has changed bound files. */
function hasOnlyWrittenFiles(state: ServiceState, task: Task): boolean {
  return Boolean(task.status.hasWrittenFiles) && state.volumesOf(task.slot).length === 0;
}

type Fate = Pick<RemainderView, 'Reason' | 'Blocked'>;

function blocked(Reason: string): Fate {
  return { Reason, Blocked: true };
}

function leaving(Reason: string): Fate {
  return { Reason, Blocked: false };
}

function volumeFateOf(view: StoreView, volume: Volume, node: Node, context: OperationContext): Fate {
  const { id } = volume;
  const operation = majorOperationOf(volume);
  const wait = whyStopWaits(view, volume, context.nowMs);
  if (wait?.isStuck) return blocked(`volume ${id} cannot move: ${wait.reason}`);
  if (operation !== undefined) return leaving(`volume ${id} ${operationText(view, id, operation)}`);
  const loss = dataLossOf(view, node.id);
  if (loss !== undefined) return blocked(`volume ${id} cannot move: ${loss}`);
  const obstacle = obstacleOf(view, volume, context);
  if (obstacle === undefined) return leaving(`volume ${id} is about to move`);
  return obstacle.isLasting || obstacle.untilMs !== undefined
    ? blocked(obstacle.reason)
    : leaving(obstacle.reason);
}

function taskFateOf(state: ServiceState, task: Task, node: Node, nowMs: number): Fate {
  const { view, service } = state;
  const name = `task ${taskNameOf(service, task)}`;
  if (isFinishing(state, task)) return leaving(`${name} is a step, and is left to finish`);
  const isWanted = !isAskedToStop(task);
  if (isWanted && hasOnlyWrittenFiles(state, task) && state.misfitOf(task) !== 'drained')
    return blocked(writtenFilesText(service.spec.name, nodeNameOf(view.nodes, node.id)));
  const obstacle = isWanted ? whyNoSuccessor(state, task, node, nowMs) : undefined;
  if (obstacle !== undefined) return blocked(`${name} keeps running, because ${obstacle}`);
  const activity = isWanted ? `${name} waits for its replacement` : `${name} is stopping`;
  const idleMs =
    nowMs - state.tasks.reduce((ms, each) => Math.max(ms, each.task.updatedAtMs), node.updatedAtMs);
  return idleMs > standstillMsMaxOf(service)
    ? blocked(`${activity}, and nothing has changed for ${elapsed(idleMs)}`)
    : leaving(activity);
}

function whyNoSuccessor(state: ServiceState, task: Task, node: Node, nowMs: number): string | undefined {
  const slot = state.slotsToCheck.find(({ tasks }) => tasks.some(({ id }) => id === task.id));
  const newest = slot && newestOf(slot);
  if (slot === undefined || newest === undefined || newest.id === task.id) return undefined;
  if (isUnplaced(newest) && !isAskedToStop(newest))
    return nowMs - newest.createdAtMs < PLACEMENT_MS_MAX
      ? undefined
      : `it has nowhere to go: ${newest.status.error}`;
  // A single failure may be that of one node, which the next attempt avoids.
  const failed = slot.tasks.filter((each) => endedByItself(each) && each.createdAtMs >= node.updatedAtMs);
  const last = failed.at(-1)?.status;
  const givesUp =
    failed.length > 1 || (endedByItself(newest) && nowMs - newest.updatedAtMs >= PLACEMENT_MS_MAX);
  return last && givesUp ? `its replacement has failed: ${last.error ?? last.message}` : undefined;
}

function standstillMsMaxOf({ spec }: Service): number {
  const { drainMs = 0, updateDeadlineMs } = settingsOf(spec);
  const graceMs = (spec.task.container.stopGracePeriodNs ?? 0) / NS_PER_MS;
  return Math.max(STANDSTILL_MS_MAX, updateDeadlineMs) + drainMs + graceMs;
}
