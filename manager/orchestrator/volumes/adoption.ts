import type { NodeId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Task } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { isSameStamp } from '#proto/types/volumes/rules.ts';
import type { Volume, VolumeData } from '#proto/types/volumes/volume.ts';
import { compareAge, runningSinceMs } from '#scheduler/slots.ts';
import type { StoreView } from '../../store/view.ts';
import { serviceCheckOf } from '../placement.ts';
import { isLost } from '../slots.ts';
import { isOnNode } from './bindings.ts';
import type { Use } from './uses.ts';

/* Finds the data of a volume that managers begin to follow: after the upgrade, or when a node has a folder of its name. */

type Located = Pick<VolumeData, 'state' | 'nodeId'>;
type Row = Pick<Volume, 'data' | 'copies' | 'wasRemoved'>;

/**
 * Returns where the data of a volume is that has no node yet. Without a node in the result, the scheduler chooses one, unless
 * several nodes have a folder. `uses` are those of the services and jobs that would be bound to the volume.
 */
export function locate(view: StoreView, row: Row, uses: readonly Use[]): Located {
  const tasksOf = (isOfJob: boolean): LazyTask[] =>
    uses.filter(({ service }) => isJob(service.spec.mode) === isOfJob).flatMap(({ tasks }) => tasks);
  const found = mayAdopt(row)
    ? (homeOf(view, tasksOf(false)) ?? onlyFolder(view, row, uses) ?? homeOf(view, tasksOf(true)))
    : undefined;
  if (found !== undefined) return { state: 'found', nodeId: found };
  const nodeId = uses
    .flatMap(({ tasks }) => tasks)
    .find((task) => isOnNode(task) && !isAskedToStop(task))?.nodeId;
  return nodeId === undefined ? { state: 'new' } : { state: 'new', nodeId };
}

/** Returns the nodes with a folder that may hold the data of a volume that has no node yet. */
export function nodesWithFolder(row: Row): NodeId[] {
  if (!mayAdopt(row) || row.data?.nodeId !== undefined) return [];
  const others = row.copies.filter(({ folder }) => folder && !isSameStamp(folder.stamp, row.data?.stamp));
  return others.map(({ nodeId }) => nodeId);
}

/** Whether a volume may get data that exists. After a removal or a reset, the user expects an empty one. */
function mayAdopt({ wasRemoved, data }: Row): boolean {
  return !wasRemoved && (data?.stamp.generation ?? 1) === 1;
}

/** Among several folders, the services' constraints decide. If they do not, no folder is chosen. */
function onlyFolder(view: StoreView, row: Row, uses: readonly Use[]): NodeId | undefined {
  const all = nodesWithFolder(row);
  const checks = uses.map(({ service }) => serviceCheckOf(view, service));
  const suits = (id: NodeId): boolean => {
    const node = view.nodes.get(id);
    return node !== undefined && checks.every((check) => check(node));
  };
  const nodes = all.length > 1 ? all.filter(suits) : all;
  return nodes.length === 1 ? nodes[0] : undefined;
}

/**
 * Returns the node on which these tasks have last used their volume: that of the running task, else that of the task that
 * started last. Of two running tasks the older one counts, because the newer one has only just got its folder.
 */
export function homeOf({ nodes }: StoreView, all: readonly LazyTask[]): NodeId | undefined {
  const known = all.filter((task) => hasStarted(task) && task.nodeId && nodes.get(task.nodeId));
  const isUp = (task: LazyTask): boolean => isOnNode(task) && !isAskedToStop(task) && !isLost(task, nodes);
  const tasksOf = (tasks: readonly LazyTask[]): Task[] => tasks.map(({ task }) => task);
  const [running] = tasksOf(known.filter(isUp)).sort(compareAge);
  if (running !== undefined) return running.nodeId;
  const sinceMs = (task: Task): number => runningSinceMs(task) ?? task.createdAtMs;
  return tasksOf(known).sort((a, b) => sinceMs(b) - sinceMs(a) || compareAge(b, a))[0]?.nodeId;
}

/** Whether the container of a task runs or has run. */
export function hasStarted(task: LazyTask): boolean {
  if (task.state < TaskState.Starting || task.state === TaskState.Rejected) return false;
  const isStopped = task.state === TaskState.Shutdown || task.state === TaskState.Orphaned;
  return !isStopped || task.task.status.startedAtMs !== undefined;
}
