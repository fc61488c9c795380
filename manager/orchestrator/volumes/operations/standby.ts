import { MINUTE_MS } from '#proto/base/duration.ts';
import type { ChangedService } from '#proto/types/deployment.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { isOlder, recordOf } from '#proto/types/volumes/copies.ts';
import { setupOf } from '#proto/types/volumes/database-log.ts';
import { dataFolderOf, standbyIntervalOf } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { NodeChoice } from '#scheduler/choose-node.ts';
import type { StoreView } from '../../../store/view.ts';
import type { Controller, Plan } from '../../controller.ts';
import { hasFinished } from '../../due-jobs/due.ts';
import { stateOf, volumesInScope } from '../../in-scope.ts';
import { EMPTY_PLAN, indivisible, joinPlans, waitUntil } from '../../plans.ts';
import { nodeNameOf } from '../../slots.ts';
import { servicesOfStack, stackOf } from '../../stacks.ts';
import { planCopyCheck } from '../copy-check.ts';
import { losesNothing } from '../database/coverage.ts';
import { isOutdated } from '../outdated.ts';
import { isFailoverSuspended, vitalManagersOf, whyHeldBack, withHeldRestore } from './absences.ts';
import { tasksOfEarlierCopies, usageWithArrivals } from './arrivals.ts';
import { hasData, hasLiveData, type Placed } from './begin.ts';
import { whyUnfenceable } from './failover.ts';
import { groupOf } from './group.ts';
import { whyUnreadable } from './nodes.ts';
import {
  begun,
  failed,
  failedNodesOf,
  isOperating,
  majorOutcomesOf,
  nextOperationId,
  type OperationContext,
  outcomeOf,
  put,
  retryAtMs,
  settingLabelsOf,
  settingsOfVolume,
  unfenced,
  type VolumeRow,
} from './operation.ts';
import { backoffOf } from './pauses.ts';
import { lacksLastWrites, presentWritersOf, withNewWriters } from './standby-writers.ts';
import { chooseTarget, standbyNodeOf } from './target.ts';

const FIRST_RETRY_MS = 5_000;
/** After so many failures in a row, another node is tried. */
const FAILURES_MAX = 3;
/** A node that reboots keeps its copy, because another node would need all files. */
const STANDBY_DOWN_MS_MAX = 5 * MINUTE_MS;
/** While a database's log has every commit, a copy only shortens the replay. */
const LOGGED_EVERY_MS = 15 * MINUTE_MS;

/** Begins a round of each standby copy at its interval, after a deployment's jobs, and when a writer has ended. A round that cannot begin is recorded as failed. */
export const standbyController: Controller = {
  name: 'volume-standby',
  plan(view, { nowMs, scope, usage }) {
    const planned = new Set<string>();
    const plans: Plan[] = [];
    const deployed = [...scope.stacks].flatMap((stack) => servicesOfStack(view, stack)).map(({ id }) => id);
    for (const volume of volumesInScope(view, {
      ...scope,
      services: scope.services.union(new Set(deployed)),
    })) {
      if (planned.has(volume.id)) continue;
      const plan = planCopy(view, volume, { nowMs, usage });
      const names = plan.changes.flatMap((change) => (change.kind === 'putVolume' ? change.volume.id : []));
      if (names.some((name) => planned.has(name))) continue;
      for (const name of names) planned.add(name);
      plans.push(plan);
    }
    return joinPlans(plans);
  },
};

function planCopy(view: StoreView, volume: Volume, context: OperationContext): Plan {
  const isIdle = volume.operation === undefined;
  const row =
    withNewWriters(view, volume) ??
    withoutUnwantedFence(view, volume) ??
    withHeldRestore(view, volume) ??
    (isIdle ? withoutUnwanted(view, volume) : undefined);
  if (row !== undefined) return { changes: [put(row)] };
  return (
    planCopyCheck(view, volume, context.nowMs) ?? (isIdle ? planRound(view, volume, context) : EMPTY_PLAN)
  );
}

function intervalOf(view: StoreView, volume: Volume): number | undefined {
  return standbyIntervalOf(settingLabelsOf(view, volume));
}

function wantsFence(view: StoreView, volume: Volume): boolean {
  return failsOverAlone(view, volume) && !isFailoverSuspended(view, volume);
}

function failsOverAlone(view: StoreView, volume: Volume): boolean {
  return (
    settingsOfVolume(view, volume).onNodeLoss === 'standby' && whyUnfenceable(view, volume) === undefined
  );
}

/**
 * Returns the row without its lease, and so without an automatic failover; undefined if it stays as it is. Only a round that
 * begins later brings both back, when its node has confirmed the fences.
 */
export function withoutUnwantedFence(view: StoreView, volume: Volume): VolumeRow | undefined {
  const { standby, operation } = volume;
  const isFenced = standby?.isFenced || operation?.standby?.isFenced;
  if (!isFenced || operation?.kind === 'failover' || wantsFence(view, volume)) return undefined;
  return {
    ...volume,
    ...(standby && { standby: unfenced(standby) }),
    ...(operation?.kind === 'standby' && {
      operation: { ...operation, standby: unfenced(operation.standby) },
    }),
  };
}

/** Returns the row without what its labels no longer ask for; undefined if it has none of that. The copy of lost or older data stays. */
function withoutUnwanted(view: StoreView, volume: Volume): VolumeRow | undefined {
  const { standby, ...without } = volume;
  if ((standby ?? outcomeOf(volume, 'standby')) === undefined) return undefined;
  const isNewer = isOutdated(volume) || isOlder(recordOf(dataFolderOf(volume)), standby?.mark);
  const isWanted =
    hasData(volume) && (intervalOf(view, volume) !== undefined || !hasLiveData(view, volume) || isNewer);
  return isWanted ? undefined : { ...without, outcomes: majorOutcomesOf(volume) };
}

/** Whether rounds renew a volume's copy at its interval. */
export function getsStandby(view: StoreView, volume: Volume): volume is Placed {
  const isUsed =
    hasData(volume) &&
    !volume.data.isUnused &&
    !volume.data.pendingLoad &&
    volume.users.some(({ isBound }) => isBound);
  return isUsed && intervalOf(view, volume) !== undefined;
}

/** Whether a volume has a copy, but no service. Only a write that the managers know of renews such a copy. */
function isLeftWithCopy(volume: Volume): volume is Placed {
  const isBound = volume.users.some((user) => user.isBound);
  return hasData(volume) && volume.standby !== undefined && !volume.data.pendingLoad && !isBound;
}

/** Returns the volumes that a round must consider. Without a service, those of the last round stay together for the next one. */
function roundGroupOf(view: StoreView, volume: Placed): Volume[] {
  if (!isLeftWithCopy(volume)) return groupOf(view, volume);
  const { data, standby } = volume;
  return view.volumes
    .byNode(data.nodeId)
    .filter((other) => other.standby?.id === standby?.id && other.standby?.nodeId === standby?.nodeId)
    .filter(isLeftWithCopy);
}

function planRound(view: StoreView, volume: Volume, context: OperationContext): Plan {
  if (
    !(getsStandby(view, volume) || (isLeftWithCopy(volume) && lacksLastWrites(view, volume))) ||
    !hasLiveData(view, volume) ||
    (whyUnreadable(view, volume) ?? whyHeldBack(view, volume)) !== undefined ||
    dataFolderOf(volume) === undefined
  )
    return EMPTY_PLAN;
  const { nowMs } = context;
  const dueMs = dueAtMs(view, volume);
  if (dueMs > nowMs) return waitUntil(dueMs);
  const [group, source] = [roundGroupOf(view, volume), volume.data.nodeId];
  if (group.some(isOperating) || group.some(isOutdated)) return EMPTY_PLAN;
  const members = group.filter(
    (each): each is Placed =>
      (getsStandby(view, each) || isLeftWithCopy(each)) && each.data.nodeId === source,
  );
  const choice = standbyTargetOf(view, group, source, context);
  const rows = startRound(view, members, 'nodeId' in choice ? choice.nodeId : source, nowMs);
  return indivisible(rows.map((row) => put('reason' in choice ? failed(row, choice.reason, nowMs) : row)));
}

function dueAtMs(view: StoreView, volume: Placed): number {
  const [everyMs, last] = [intervalOf(view, volume) ?? 0, outcomeOf(volume, 'standby')];
  const backoff = backoffOf(view, volume, 'standby');
  if (backoff) return backoff.untilMs;
  if (last?.failures)
    return Math.min(
      retryAtMs(last, FIRST_RETRY_MS),
      last.endedAtMs + Math.max(everyMs, MINUTE_MS),
      ...readyTimesOf(view).filter((atMs) => atMs > last.endedAtMs),
    );
  const { standby } = volume;
  if (standby === undefined || (!standby.isFenced && wantsFence(view, volume))) return 0;
  if (lacksLastWrites(view, volume) || isDueForLog(volume)) return 0;
  const givenUpMs = givenUpAtMs(view, standby.nodeId);
  if (mayWaitLonger(view, volume, standby.nodeId)) return Math.min(givenUpMs, standby.atMs + LOGGED_EVERY_MS);
  return Math.min(
    givenUpMs,
    standby.atMs + everyMs,
    ...migrationTimesOf(view, volume).filter((atMs) => atMs > standby.atMs),
  );
}

/** Returns when another node takes the copy and the follower over, however long the copy's interval is. */
export function givenUpAtMs({ nodes }: StoreView, standbyNodeId: NodeId): number {
  const status = nodes.get(standbyNodeId)?.status;
  if (status === undefined) return 0;
  return status.state === 'down' ? (status.sinceMs ?? 0) + STANDBY_DOWN_MS_MAX : Number.POSITIVE_INFINITY;
}

/** Whether the copy does not belong to the present chain, or the server's node asks for a new one. */
function isDueForLog(volume: Volume): boolean {
  const [setup, { log, standby }] = [setupOf(volume), volume];
  if (setup === undefined || log?.chain?.nodeId !== standby?.nodeId) return false;
  return standby?.chainId !== setup.chainId || log?.source?.outgrownCopyId === standby.id;
}

/** Only a round takes the copy away from a node that is drained or paused. */
function mayWaitLonger(view: StoreView, volume: Volume, standbyNodeId: NodeId): boolean {
  const isActive = view.nodes.get(standbyNodeId)?.spec.availability === 'active';
  return isActive && !settingsOfVolume(view, volume).standbyEveryMs && losesNothing(view, volume);
}

/** Returns when the ready nodes have last changed. A failed round may have lacked one of them. */
function readyTimesOf({ nodes }: StoreView): number[] {
  return [...nodes.all()].flatMap(({ status, updatedAtMs }) => (status.state === 'ready' ? updatedAtMs : []));
}

/** Returns when deployments that ran jobs in the stacks of a volume have ended. A failover to an older copy repeats these. */
function migrationTimesOf(view: StoreView, { users }: Volume): number[] {
  const stacks = users
    .flatMap(({ serviceId }) => view.services.get(serviceId) ?? [])
    .flatMap((service) => stackOf(service) ?? []);
  const hasRun = ({ action, serviceId }: ChangedService): boolean => {
    const service = view.services.get(serviceId);
    return action === 'run' || (service !== undefined && hasFinished(stateOf(view, service)));
  };
  return [...new Set(stacks)]
    .flatMap((stack) => view.deployments.byStack(stack).findLast(({ status }) => status.result) ?? [])
    .flatMap(({ status }) => (status.changed.some(hasRun) && status.endedAtMs) || []);
}

function startRound(view: StoreView, volumes: readonly Placed[], target: NodeId, nowMs: number): VolumeRow[] {
  const id = nextOperationId(view, volumes);
  const common = {
    id,
    kind: 'standby',
    step: 'copy',
    reason: 'its interval has passed',
    isAutomatic: true,
  } as const;
  return volumes.map((volume) => {
    const { nodeId, stamp } = volume.data;
    const chainId = volume.log?.chain?.nodeId === target ? setupOf(volume)?.chainId : undefined;
    const standby = {
      id,
      nodeId: target,
      atMs: nowMs,
      writers: presentWritersOf(view, volume),
      ...(wantsFence(view, volume) && { isFenced: true }),
      ...(chainId && { chainId }),
    };
    const bytesPerSecondMax = settingsOfVolume(view, volume).moveBytesPerSecondMax;
    const own = {
      nodeId,
      stamp,
      standby,
      pausesWith: volumes.map((each) => each.id),
      ...(bytesPerSecondMax && { bytesPerSecondMax }),
    };
    return begun(volume, { ...common, ...own }, nowMs);
  });
}

/** Returns a node that could run the group's tasks: if possible the one that has the copy, or that the last attempt had. */
export function standbyTargetOf(
  view: StoreView,
  group: readonly Volume[],
  source: NodeId,
  { usage, nowMs }: OperationContext,
): NodeChoice {
  const last = group.flatMap((volume) => outcomeOf(volume, 'standby') ?? [])[0];
  const current = standbyNodeOf(group);
  const status = current && view.nodes.get(current)?.status;
  if (current && status && status.state !== 'ready' && nowMs - (status.sinceMs ?? 0) < STANDBY_DOWN_MS_MAX)
    return {
      reason: `node ${nodeNameOf(view.nodes, current)}, which has the copy, is ${status.state}: another node takes over after ${STANDBY_DOWN_MS_MAX / MINUTE_MS} minutes`,
    };
  // Without such a manager, only another node could renew the lease.
  const vital = group.some((volume) => failsOverAlone(view, volume)) ? vitalManagersOf(view) : [];
  const avoided = [
    ...vital.sort((a, b) => Number(b === current) - Number(a === current)),
    ...((last?.failures ?? 0) >= FAILURES_MAX ? failedNodesOf(group, 'standby') : []),
  ];
  const expected = usageWithArrivals(view, usage, tasksOfEarlierCopies(view, group, source));
  const choice = chooseTarget(view, expected, group, {
    excluded: [source],
    avoided,
    preferred: current ?? last?.nodeId,
  });
  // Room for the tasks may be short only for a while, and a fresh copy is of use all the same.
  return 'reason' in choice && current && current !== source && status?.state === 'ready'
    ? { nodeId: current }
    : choice;
}
