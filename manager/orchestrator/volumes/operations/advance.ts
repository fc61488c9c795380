import type { ServiceId } from '#proto/types/ids.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { nextPhaseOf } from '#proto/types/volumes/phases.ts';
import { recordAfter } from '#proto/types/volumes/series.ts';
import type { Volume, VolumeOperation } from '#proto/types/volumes/volume.ts';
import type { Change } from '../../../store/changes.ts';
import type { StoreView } from '../../../store/view.ts';
import type { Controller, Plan } from '../../controller.ts';
import { peerStatesOf } from '../../dependencies/peers.ts';
import { volumesInScope } from '../../in-scope.ts';
import { EMPTY_PLAN, indivisible, joinPlans, waitUntil } from '../../plans.ts';
import { logAfterBackup } from '../database/archive.ts';
import { peersOf } from './begin.ts';
import { committed } from './commit.ts';
import { deadlineOf, endingOf } from './endings.ts';
import { groupOf } from './group.ts';
import {
  atNextPhase,
  isDone,
  isOperating,
  type Operating,
  type OperationContext,
  put,
  succeeded,
  type VolumeRow,
} from './operation.ts';
import { withPause } from './pauses.ts';
import { afterRemoval } from './remove.ts';
import { assignedTasksOf, mayStopAtMs, writersOf } from './stop.ts';

/**
 * Takes operations on volumes from phase to phase, and ends them. Every phase is stored, so a new leader continues.
 * proto/types/volumes/phases.ts has the phases of each kind, and loads.ts the phase `load`.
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
      if (planned.has(volume.id) || volume.operation.step === 'load') continue;
      const peers = peersInPhase(view, volume);
      for (const { id } of peers) planned.add(id);
      plans.push(planOperation(pass, peers));
    }
    return joinPlans(plans);
  },
};

interface Pass extends OperationContext {
  readonly view: StoreView;
  /** The services of which this plan stops a task, and the other servers of their databases. */
  readonly stopped: Set<ServiceId>;
}

/** Volumes that are in the same phase of one operation. Never empty. */
type Peers = readonly Operating[];

function peersInPhase(view: StoreView, volume: Operating): Peers {
  const { step } = volume.operation;
  if (step === 'upload') return [volume];
  return peersOf(view, volume).filter(({ operation }) => operation.step === step);
}

function planOperation(pass: Pass, peers: Peers): Plan {
  const ended = endingOf(pass.view, peers, pass);
  if (ended.length > 0) return indivisible(ended.map((row) => put(withPause(pass.view, row, peers))));
  const { operation } = peers[0] as Operating;
  const deadline = waitUntil(Math.min(...peers.map((volume) => deadlineOf(pass.view, volume))));
  if (operation.step === 'stop') return joinPlans([planStop(pass, peers), deadline]);
  if (!peers.every(isDone)) return deadline;
  return nextPhaseOf(operation) === 'stop' ? maybeStop(pass, peers) : indivisible(afterPhase(pass, peers));
}

/** Enters the phase `stop` when the services can spare the tasks. */
function maybeStop(pass: Pass, peers: Peers): Plan {
  const { view, nowMs, stopped } = pass;
  const tasks = assignedTasksOf(view, peers);
  // The view does not show this plan's other stops yet. The next round counts them.
  if (tasks.some(({ serviceId }) => stopped.has(serviceId))) return EMPTY_PLAN;
  const fromMs = mayStopAtMs(view, peers, nowMs);
  if (fromMs > nowMs) return waitUntil(fromMs);
  for (const service of new Set(tasks.flatMap(({ serviceId }) => view.services.get(serviceId) ?? []))) {
    stopped.add(service.id);
    for (const other of peerStatesOf(view, service)) stopped.add(other.service.id);
  }
  return indivisible([...afterPhase(pass, peers), ...stopTasks(view, peers)]);
}

function planStop(pass: Pass, peers: Peers): Plan {
  const { view } = pass;
  const stops = stopTasks(view, peers);
  if (writersOf(view, peers).length > 0) return { changes: stops };
  return indivisible([...stops, ...afterPhase(pass, peers)]);
}

/** Also asks tasks on nodes that are down, so that they stop if their node returns. */
function stopTasks(view: StoreView, peers: Peers): Change[] {
  return assignedTasksOf(view, peers)
    .filter((task) => !isAskedToStop(task))
    .map(({ task }) => ({ kind: 'setDesired', taskId: task.id, desired: TaskState.Shutdown }));
}

/** Returns the changes that follow when all peers have done their phase. */
function afterPhase(pass: Pass, peers: Peers): Change[] {
  const { operation } = peers[0] as Operating;
  if (nextPhaseOf(operation) !== undefined)
    return peers
      .map((volume) => ({ ...volume, operation: continued(volume.operation, pass.nowMs) }))
      .map((row) => put(withClosedChain(withPause(pass.view, row, peers))));
  const followers = operation.kind === 'move' ? unusedOf(pass.view, peers) : [];
  return [...peers.map((volume) => completed(pass, volume)), ...followers].map(put);
}

/** The old server may return. Its later log must not meet a copy that has been replayed. */
function withClosedChain(row: VolumeRow): VolumeRow {
  const { log, operation } = row;
  if (!log?.chain || operation?.kind !== 'failover' || operation.step !== 'replay') return row;
  return { ...row, log: { ...log, chain: { ...log.chain, isClosed: true } } };
}

function continued(operation: VolumeOperation, nowMs: number): VolumeOperation {
  const { status, stepAtMs } = operation;
  const next = atNextPhase(operation, nowMs);
  // The commit records the backup of a restore, and how far a replay has come.
  if (next.kind === 'restore' || next.replay) return { ...next, ...(status && { status }) };
  if (next.step !== 'replicate') return next;
  // The pause has begun after its phase, so the copy has all writes from before that phase.
  const standby = {
    ...next.standby,
    atMs: stepAtMs,
    pauseMs: status?.pauseMs ?? 0,
    ...(status?.mark && { mark: status.mark }),
  };
  return { ...next, nodeId: standby.nodeId, standby };
}

/** Returns the row after the last phase. */
function completed({ view, nowMs }: Pass, volume: Operating): VolumeRow {
  const { operation } = volume;
  const { backup, mark } = operation.status ?? {};
  const written = backup && { ...backup, ...(mark && { mark }) };
  const isRequested = !operation.isAutomatic && !operation.isForDeployment;
  switch (operation.kind) {
    case 'backup':
      return succeeded(
        {
          ...volume,
          ...logAfterBackup(volume),
          ...(written && { lastBackup: recordAfter(volume.lastBackup, written, isRequested) }),
        },
        nowMs,
      );
    case 'standby':
      return succeeded({ ...volume, standby: operation.standby }, nowMs);
    case 'remove':
      return afterRemoval(view, volume, nowMs);
    case 'move':
    case 'failover':
    case 'restore':
    case 'reset':
      return committed(view, volume, nowMs);
  }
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
