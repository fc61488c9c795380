import type { NodeId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { holdsTasks } from '#proto/types/volumes/rules.ts';
import type { Volume, VolumeOperation } from '#proto/types/volumes/volume.ts';
import type { Pin } from '#scheduler/place.ts';
import type { StoreView } from '../../store/view.ts';
import { cutAdviceOf, cutStartOf } from '../first-starts/records.ts';
import { withInheritedData } from '../inherited-pins.ts';
import { nodeNameOf } from '../slots.ts';
import { nodesWithFolder } from './adoption.ts';
import { boundTasksOf, boundVolumesOf, isOnNode, mountsOf, tasksByVolume } from './bindings.ts';
import { rejoinedCopyOf } from './data.ts';
import { hostFolderPinOf } from './host-folders.ts';
import { waysWithoutNodeOf } from './recovery.ts';
import { isUnusedAndRejected } from './unused.ts';
import { blockingWriterOf } from './writers.ts';

/* Decides on which node a task with followed volumes must run, or why it must wait. */

/** Limit on the nodes that a reason lists. */
const NAMES_MAX = 5;

/** Returns the node for a pending task, or why it must wait; undefined if the scheduler is free to choose. */
export function pinOf(view: StoreView, task: Task): Pin | string | undefined {
  const pin = volumePinOf(view, task);
  const cut = typeof pin === 'string' ? undefined : cutStartOf(view, task);
  if (cut !== undefined) return cutAdviceOf(view, cut);
  const own = typeof pin === 'string' || pin?.required ? pin : (hostFolderPinOf(view, task) ?? pin);
  return typeof own === 'string' ? own : withInheritedData(view, task, own);
}

function volumePinOf(view: StoreView, task: Task): Pin | string | undefined {
  if (view.volumes.size === 0) return undefined;
  const mounted = mountsOf(view, task).flatMap(({ source }) => view.volumes.get(source) ?? []);
  // A restore has not given the volume its data yet, or a removal still deletes its folders on other nodes.
  const unsettled = mounted.find(({ data, operation }) => data === undefined && operation !== undefined);
  if (unsettled !== undefined) return whyBusy(view, unsettled);
  const volumes = boundVolumesOf(view, task);
  const fixed = volumes.filter((volume) => isFixed(view, volume));
  const reason = whyNotAvailable(view, volumes, fixed) ?? whyInUse(view, task, fixed);
  if (reason !== undefined) return reason;
  const volume = fixed[0] ?? volumes.find(({ data }) => data?.nodeId !== undefined);
  const nodeId = volume?.data?.nodeId;
  if (volume === undefined || nodeId === undefined) return undefined;
  if (fixed.length === 0) return { nodeId };
  const mode = view.services.get(task.serviceId)?.spec.mode;
  const mayStay = mode !== undefined && !isJob(mode);
  return {
    nodeId,
    required: {
      reason: `volume ${volume.id} is on ${nodeNameOf(view.nodes, nodeId)}`,
      remedy: remedyOf(volume),
    },
    ignoresAvailability: mayStay,
    ignoresPlacement: mayStay && hadTaskOn(view, task, volume),
  };
}

function remedyOf({ id, users }: Volume): string {
  const move = `"shoal volume move ${id} NODE"`;
  const isShared = users.filter(({ isBound }) => isBound).length > 1;
  return isShared
    ? `${move}; or give the services that mount it the same constraints; or, if they are not meant to share data, give each its own volume`
    : move;
}

/** Whether the node of a volume is decided: by its data, by a reset, or by a task that is about to write to it. */
function isFixed(view: StoreView, volume: Volume): boolean {
  const { state, nodeId, stamp } = volume.data ?? {};
  if (nodeId === undefined || isUnusedAndRejected(view, volume)) return false;
  if (state !== 'new') return true;
  if (view.nodes.get(nodeId)?.status.state !== 'ready') return false;
  const wasReset = stamp?.generation !== 1;
  return wasReset || boundTasksOf(view, volume).some((task) => isOnNode(task) && task.nodeId === nodeId);
}

/** Whether a task's slot has had a task of the same spec at the volume's data. It may return there, as after a move that has failed. */
function hadTaskOn(view: StoreView, { serviceId, slot, specVersion }: Task, { id, data }: Volume): boolean {
  const tasks = tasksByVolume(view, serviceId).get(id) ?? [];
  return tasks.some(
    (other) => other.slot === slot && other.specVersion === specVersion && other.nodeId === data?.nodeId,
  );
}

function whyNotAvailable(
  view: StoreView,
  volumes: readonly Volume[],
  fixed: readonly Volume[],
): string | undefined {
  const reasons = [
    ...volumes.map((volume) => whyBusy(view, volume) ?? whyAmbiguous(view, volume)),
    ...fixed.map((volume) => whyUnreachable(view, volume)),
    whyApart(view, fixed),
  ];
  return reasons.find((reason) => reason !== undefined);
}

const PARTICIPLES: Readonly<Record<VolumeOperation['kind'], string>> = {
  move: 'moved',
  backup: 'backed up',
  standby: 'copied',
  failover: 'taken over from its standby copy',
  restore: 'restored',
  reset: 'reset',
  remove: 'removed',
};

function whyBusy(view: StoreView, { id, data, operation }: Volume): string | undefined {
  // A task must not start on an empty folder that an operation is about to fill.
  if (operation === undefined || !(holdsTasks(operation) || (data?.state ?? 'new') === 'new'))
    return undefined;
  return `volume ${id} ${operationText(view, id, operation)}`;
}

/** Returns the end of a sentence about a volume, such as `is being moved to b`. */
export function operationText({ nodes }: StoreView, id: string, operation: VolumeOperation): string {
  const target = operation.kind === 'move' ? ` to ${nodeNameOf(nodes, operation.nodeId)}` : '';
  return `is being ${PARTICIPLES[operation.kind]}${target}; "shoal volume inspect ${id}" shows the progress`;
}

function whyAmbiguous({ nodes }: StoreView, volume: Volume): string | undefined {
  const names = nodesWithFolder(volume)
    .map((id) => nodeNameOf(nodes, id))
    .sort();
  if (names.length === 0) return undefined;
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : '';
  return (
    `volume ${volume.id} exists on several nodes: ${names.slice(0, NAMES_MAX).join(', ')}${more}, and no task shows which has the data. ` +
    `Possible changes: choose one with the constraint node.hostname==NODE, which can be removed once the task runs; "docker volume rm ${volume.id}" on the others; or the volume label shoal.volume.follow=false if any will do`
  );
}

/** Returns why the data of a volume cannot be used, if its node is not up. */
export function whyUnreachable(view: StoreView, volume: Volume): string | undefined {
  const [{ nodes }, { id, data, copies }] = [view, volume];
  if (volume.operation?.kind === 'failover')
    return `volume ${id} ${operationText(view, id, volume.operation)}`;
  const nodeId = data?.nodeId as NodeId;
  const state = nodes.get(nodeId)?.status.state;
  if (state === 'ready') return undefined;
  const name = nodeNameOf(nodes, nodeId);
  const others = waysWithoutNodeOf(view, volume);
  if (state === undefined)
    return `volume ${id} is on node ${name}, which was removed. Possible changes: ${others}`;
  if (state !== 'down') return `volume ${id} is on ${name}, which has not reported yet`;
  const rejoined = data && rejoinedCopyOf({ data, copies });
  if (rejoined !== undefined)
    return `volume ${id} is on ${name}, which is down. If that machine has joined again as node ${rejoined.nodeId}, "docker node rm --force ${nodeId}" continues with the data there`;
  return `volume ${id} is on ${name}, which is down. Possible changes: start ${name}, and the task continues with its data; or ${others}`;
}

function whyApart({ nodes }: StoreView, [first, ...others]: readonly Volume[]): string | undefined {
  const other = others.find(({ data }) => data?.nodeId !== first?.data?.nodeId);
  if (first === undefined || other === undefined) return undefined;
  const [here, there] = [first, other].map(({ data }) => nodeNameOf(nodes, data?.nodeId as NodeId));
  return `volume ${first.id} is on ${here} and volume ${other.id} on ${there}, but the task needs both on one node. Possible changes: "shoal volume move ${other.id} ${here}"; or give the services that mount them a constraint for one node`;
}

function whyInUse(view: StoreView, task: Task, volumes: readonly Volume[]): string | undefined {
  const { writer, volume } = blockingWriterOf(view, task, volumes) ?? {};
  if (writer === undefined || volume === undefined) return undefined;
  const name = view.revision(writer.serviceId, writer.specVersion)?.serviceName;
  return `volume ${volume.id} is in use until task ${name}.${writer.slot}.${writer.task.id} has stopped`;
}
