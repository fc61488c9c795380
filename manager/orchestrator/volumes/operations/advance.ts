import { assert } from '#proto/base/assert.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import type { OperationStep, Volume } from '#proto/types/volumes/volume.ts';
import type { Change } from '../../../store/changes.ts';
import type { StoreView } from '../../../store/view.ts';
import type { Controller, Plan } from '../../controller.ts';
import { volumesInScope } from '../../in-scope.ts';
import { EMPTY_PLAN, indivisible, joinPlans, waitUntil } from '../../plans.ts';
import { peersOf } from './begin.ts';
import { deadlineOf, endingOf } from './endings.ts';
import { groupOf } from './group.ts';
import {
  atStep,
  isDone,
  isOperating,
  type Operating,
  type OperationContext,
  put,
  replacesData,
  succeeded,
  unfenced,
  type VolumeRow,
} from './operation.ts';
import { afterRemoval } from './remove.ts';
import { assignedTasksOf, mayStopAtMs, writersOf } from './stop.ts';

/**
 * Takes operations on volumes from step to step, and ends them. Every step is stored, so a new leader continues.
 *
 *     move     copy, stop, finish, commit
 *     backup   copy, stop, finish, upload; in mode pause without stop; in mode live only upload
 *     standby  copy, finish, upload
 *     failover copy, stop, commit
 *     restore  copy, stop, commit
 *     reset    stop, commit
 *     remove   stop, finish
 *
 * Until the commit, `data` is untouched, so after any failure the tasks start where they ran before.
 */
export const volumeOperationController: Controller = {
  name: 'volume-operations',
  plan(view, context) {
    const pass: Pass = { ...context, view, stopped: new Set() };
    const planned = new Set<string>();
    const plans: Plan[] = [];
    for (const volume of volumesInScope(view, context.scope).filter(isOperating)) {
      if (planned.has(volume.id)) continue;
      const peers = peersInStep(view, volume);
      for (const { id } of peers) planned.add(id);
      plans.push(planOperation(pass, peers));
    }
    return joinPlans(plans);
  },
};

interface Pass extends OperationContext {
  readonly view: StoreView;
  /** The services of which this plan stops a task. */
  readonly stopped: Set<ServiceId>;
}

/** Volumes that are in the same step of one operation. Never empty. */
type Peers = readonly Operating[];

function peersInStep(view: StoreView, volume: Operating): Peers {
  const { kind, step } = volume.operation;
  if (step === 'upload' && kind === 'backup') return [volume];
  return peersOf(view, volume).filter(({ operation }) => operation.step === step);
}

function planOperation(pass: Pass, peers: Peers): Plan {
  const ended = endingOf(pass.view, peers, pass);
  if (ended.length > 0) return indivisible(ended.map(put));
  const { step, pausesWith } = (peers[0] as Operating).operation;
  const deadline = waitUntil(Math.min(...peers.map((volume) => deadlineOf(pass.view, volume))));
  if (step === 'stop') return joinPlans([planStop(pass, peers), deadline]);
  if (!peers.every(isDone)) return deadline;
  if (step !== 'copy') return indivisible(afterWork(pass, peers));
  return pausesWith ? indivisible(toStep(peers, 'finish', pass.nowMs)) : maybeStop(pass, peers);
}

/** Enters the step `stop` when the services can spare the tasks. */
function maybeStop(pass: Pass, peers: Peers): Plan {
  const { view, nowMs, stopped } = pass;
  const tasks = assignedTasksOf(view, peers);
  // The view does not show this plan's other stops yet. The next round counts them.
  if (tasks.some(({ serviceId }) => stopped.has(serviceId))) return EMPTY_PLAN;
  const fromMs = mayStopAtMs(view, peers, nowMs);
  if (fromMs > nowMs) return waitUntil(fromMs);
  for (const { serviceId } of tasks) stopped.add(serviceId);
  return indivisible([...toStep(peers, 'stop', nowMs), ...stopTasks(view, peers)]);
}

function planStop(pass: Pass, peers: Peers): Plan {
  const { view, nowMs } = pass;
  const stops = stopTasks(view, peers);
  if (writersOf(view, peers).length > 0) return { changes: stops };
  const { kind } = (peers[0] as Operating).operation;
  const isLast = replacesData(kind);
  const next = isLast ? peers.map((volume) => put(committed(volume, nowMs))) : toStep(peers, 'finish', nowMs);
  return indivisible([...stops, ...next]);
}

/** Also asks tasks on nodes that are down, so that they stop if their node returns. */
function stopTasks(view: StoreView, peers: Peers): Change[] {
  return assignedTasksOf(view, peers)
    .filter((task) => !isAskedToStop(task))
    .map(({ task }) => ({ kind: 'setDesired', taskId: task.id, desired: TaskState.Shutdown }));
}

function toStep(peers: Peers, step: OperationStep, nowMs: number): Change[] {
  return peers.map((volume) => {
    const { kind, status } = volume.operation;
    // The report of a restore names the backup, which the commit records.
    const kept = kind === 'restore' && status !== undefined ? { status } : {};
    return put({ ...volume, operation: { ...atStep(volume.operation, step, nowMs), ...kept } });
  });
}

/** Returns the changes that follow when nodes have done the step `finish` or `upload`. */
function afterWork({ view, nowMs }: Pass, peers: Peers): Change[] {
  const first = peers[0] as Operating;
  const { kind, step, status } = first.operation;
  if (kind === 'remove') return peers.map((volume) => put(afterRemoval(view, volume, nowMs)));
  if (kind === 'move')
    return [...peers.map((each) => committed(each, nowMs)), ...unusedOf(view, peers)].map(put);
  if (kind === 'standby')
    return peers.map((volume) =>
      put(step === 'finish' ? toStandbyNode(volume, nowMs) : withNewCopy(volume, nowMs)),
    );
  if (step === 'finish') return toStep(peers, 'upload', nowMs);
  return [put(succeeded({ ...first, ...(status?.backup && { lastBackup: status.backup }) }, nowMs))];
}

/** The pause has begun after the step `finish`, so the copy has all writes from before that step. */
function toStandbyNode(volume: Operating, nowMs: number): VolumeRow {
  const { standby, stepAtMs: atMs, status } = volume.operation;
  assert(standby !== undefined, 'the operation standby names its copy');
  const copy = { ...standby, atMs, pauseMs: status?.pauseMs ?? 0 };
  return {
    ...volume,
    operation: { ...atStep(volume.operation, 'upload', nowMs), nodeId: copy.nodeId, standby: copy },
  };
}

function withNewCopy(volume: Operating, nowMs: number): VolumeRow {
  const { standby } = volume.operation;
  return succeeded({ ...volume, ...(standby && { standby }) }, nowMs);
}

/** Returns the row with the operation's node and stamp as its data. */
function committed({ wasRemoved: _, standby, ...volume }: Operating, nowMs: number): VolumeRow {
  const { kind, nodeId, stamp, status, restoreFrom } = volume.operation;
  const { isAdopted, nodeId: source, stamp: before = stamp } = volume.data ?? {};
  assert(
    before.uid !== stamp.uid || before.generation <= stamp.generation,
    'a commit never returns to an earlier generation',
  );
  assert(kind !== 'move' || volume.operation.step === 'finish', 'a move commits only after its last copy');
  const data = {
    stamp,
    nodeId,
    state: kind === 'reset' ? 'new' : 'ready',
    ...(isAdopted && { isAdopted }),
    ...(kind === 'move' && source !== undefined && { movedFrom: source }),
    ...(volume.operation.standby && { standbyId: volume.operation.standby.id }),
  } as const;
  const lastBackup = volume.lastBackup ?? (restoreFrom?.volume === volume.id ? status?.backup : undefined);
  // After a move, the standby copy is still an earlier state of the data. Its new node has no lease yet.
  const kept = kind === 'move' && standby && standby.nodeId !== nodeId && { standby: unfenced(standby) };
  return succeeded({ ...volume, data, ...kept, ...(lastBackup && { lastBackup }) }, nowMs);
}

/** Returns the rows of the group's volumes that have no data yet, with the target of the move as their node. */
function unusedOf(view: StoreView, peers: Peers): VolumeRow[] {
  const { nodeId } = (peers[0] as Operating).operation;
  const group = new Map<string, Volume>(
    peers.flatMap((peer) => groupOf(view, peer)).map((each) => [each.id, each]),
  );
  return [...group.values()].flatMap((volume) => {
    const { data, operation } = volume;
    const follows = data?.state === 'new' && data.nodeId !== nodeId && operation === undefined;
    return follows ? { ...volume, data: { ...data, nodeId } } : [];
  });
}
