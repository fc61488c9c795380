import { revisionKey } from '#proto/types/assignments.ts';
import { deriveTaskId } from '#proto/types/ids.ts';
import { taskVersionOf } from '#proto/types/job-schedule.ts';
import type { NetworkAttachment, Task, TaskStatus } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { TaskState } from '#proto/types/states.ts';
import type { ChangeOf } from '../changes.ts';
import { maybeDropRevision } from './revisions.ts';
import type { Writer } from './writer.ts';

/**
 * Changes to tasks. States never decrease; changes to missing tasks, or to tasks that are already past that state, are
 * skipped.
 */

const NO_NETWORKS: readonly NetworkAttachment[] = Object.freeze([]);

export function createTask(writer: Writer, change: ChangeOf<'createTask'>): void {
  const service = writer.get('service', change.serviceId);
  if (service === undefined) return;
  const id = deriveTaskId(service.id, writer.epoch, writer.countTask(service));
  // On the very unlikely collision of ids nothing is created; the orchestrator plans the task again.
  if (writer.get('task', id) !== undefined) return;
  const { specVersion } = change;
  const isStored =
    specVersion !== undefined && writer.get('revision', revisionKey(service.id, specVersion)) !== undefined;
  const { serviceId, slot, desired, nodeId, attempt, startAfterMs } = change;
  writer.putTask({
    id,
    serviceId,
    slot,
    desired,
    nodeId,
    attempt,
    startAfterMs,
    specVersion: isStored ? specVersion : taskVersionOf(service),
    status: statusOf(writer, TaskState.New, 'created'),
    networks: NO_NETWORKS,
  });
}

/** Creates a status for a state that a manager sets. The messages are Swarm's. */
function statusOf(writer: Writer, state: TaskState, message: string): TaskStatus {
  return Object.freeze({ state, atMs: writer.atMs, message });
}

export function allocateTask(writer: Writer, { taskId, networks }: ChangeOf<'allocateTask'>): void {
  const task = writer.get('task', taskId);
  if (task?.status.state !== TaskState.New) return;
  const status = statusOf(writer, TaskState.Pending, 'pending task scheduling');
  writer.putTask(task, { networks, status });
}

export function assignTask(writer: Writer, { taskId, nodeId, joinedTaskId }: ChangeOf<'assignTask'>): void {
  const task = writer.get('task', taskId);
  if (task?.status.state !== TaskState.Pending || writer.get('node', nodeId) === undefined) return;
  const status = statusOf(writer, TaskState.Assigned, 'scheduler assigned task to node');
  writer.putTask(task, joinedTaskId === undefined ? { nodeId, status } : { nodeId, status, joinedTaskId });
}

export function setDesired(writer: Writer, { taskId, desired }: ChangeOf<'setDesired'>): void {
  const task = writer.get('task', taskId);
  if (task === undefined || task.desired >= desired) return;
  const leaves = desired >= TaskState.Shutdown && task.leavingVersion === undefined;
  writer.putTask(task, { desired, ...(leaves ? { leavingVersion: writer.version } : {}) });
}

export function setTaskStatus(writer: Writer, { taskId, status }: ChangeOf<'setTaskStatus'>): void {
  const task = writer.get('task', taskId);
  if (task === undefined || task.status.state > status.state) return;
  const next = keepStart(task, status);
  if (!sameValue(task.status, next)) writer.putTask(task, { status: next });
}

/** Keeps the time of the first start if the new status does not contain it. */
function keepStart({ status: { startedAtMs } }: Task, status: TaskStatus): TaskStatus {
  if (startedAtMs === undefined || status.startedAtMs !== undefined) return status;
  return Object.freeze({ ...status, startedAtMs });
}

export function releaseTask(writer: Writer, { taskId }: ChangeOf<'releaseTask'>): void {
  const task = writer.get('task', taskId);
  if (task !== undefined && !task.released) writer.putTask(task, { released: true });
}

export function deleteTask(writer: Writer, id: string): void {
  const task = writer.get('task', id);
  if (task === undefined) return;
  writer.remove('task', id);
  maybeDropRevision(writer, task.serviceId, task.specVersion);
}
