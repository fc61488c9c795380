import { absenceOf } from '#proto/types/conditions.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { isRebooting } from '#proto/types/reboot.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import {
  type DatabaseLog,
  type LeaveCause,
  type LogClaim,
  setupOf,
} from '#proto/types/volumes/database-log.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { isFailoverSuspended } from '../operations/absences.ts';
import { hasLiveData } from '../operations/begin.ts';
import { dataLossOf } from '../operations/nodes.ts';
import { standbyChainOf } from './coverage.ts';

/* Decides when commits wait for the follower. docs/design/volumes.md#the-log-of-a-database has the rules. */

export type Logged = Volume & { readonly log: DatabaseLog };

/** A follower that comes and goes stalls commits each time, so it has to wait. */
const REJOIN_AFTER_MS = 30_000;
/** A task that has failed with its disk needs its claim for the failover. Its node reports such a disk sooner than this. */
const FAILED_TASK_MS = 30_000;

/** A change of the claim, or the time of the next one. */
export type ClaimTransition = { readonly claim: LogClaim } | { readonly dueMs: number } | undefined;

/** Call this only while the data's node is up, and no failover is under way. */
export function nextClaimOf(view: StoreView, volume: Logged, nowMs: number): ClaimTransition {
  const { claim, source } = volume.log;
  if (claim.state === 'async') return maybeJoin(view, volume, nowMs);
  const endsAtMs = taskEndsClaimAtMs(view, claim);
  const cause = leaveCauseOf(view, volume) ?? (endsAtMs <= nowMs ? 'ended' : undefined);
  if (cause !== undefined) return { claim: left(volume.log, cause, nowMs) };
  if (claim.state === 'joining' && source?.confirmedTerm === claim.term)
    return { claim: { ...claim, state: 'sync', sinceMs: nowMs } };
  return { dueMs: endsAtMs };
}

function leaveCauseOf(view: StoreView, volume: Logged): LeaveCause | undefined {
  const { claim, source } = volume.log;
  if (source?.leave?.term === claim.term) return source.leave.cause;
  if (isAbsencePlanned(view, volume)) return 'absence';
  return standbyChainOf(volume) && setupOf(volume) ? undefined : 'chain';
}

function taskEndsClaimAtMs({ tasks }: StoreView, { taskId }: LogClaim): number {
  const status = taskId && tasks.get(taskId)?.status;
  if (status === undefined) return 0;
  if (!isTerminal(status.state)) return Number.POSITIVE_INFINITY;
  return status.state === TaskState.Failed ? status.atMs + FAILED_TASK_MS : 0;
}

function maybeJoin(view: StoreView, volume: Logged, nowMs: number): ClaimTransition {
  const { claim, source } = volume.log;
  const [chain, task] = [
    standbyChainOf(volume),
    source?.followedTaskId && view.tasks.get(source.followedTaskId),
  ];
  if (!chain || !task || !setupOf(volume) || source?.obstacle !== undefined || !isReleased(volume.log))
    return undefined;
  const serves =
    !isTerminal(task.status.state) && !isAskedToStop(task) && task.nodeId === volume.data?.nodeId;
  if (!serves || dataLossOf(view, chain.nodeId) !== undefined || isAbsencePlanned(view, volume))
    return undefined;
  const dueMs = claim.cause === 'stalled' ? claim.sinceMs + REJOIN_AFTER_MS : 0;
  if (dueMs > nowMs) return { dueMs };
  const { cause: _, ...kept } = claim;
  const term = nextTermOf(volume.log, nowMs);
  return { claim: { ...kept, state: 'joining', term, sinceMs: nowMs, taskId: task.id } };
}

/** Returns the claim `async` with a new term. */
export function left(log: DatabaseLog, cause: LeaveCause, nowMs: number): LogClaim {
  const { state, completeUntilMs: before } = log.claim;
  const completeUntilMs = state === 'sync' && cause !== 'managers' ? nowMs : before;
  const term = nextTermOf(log, nowMs);
  return { state: 'async', term, sinceMs: nowMs, cause, ...(completeUntilMs && { completeUntilMs }) };
}

/** With the time in it, managers that have gone back do not use a term again. */
function nextTermOf({ claim, source }: DatabaseLog, nowMs: number): number {
  return Math.max(Math.floor(nowMs), claim.term + 1, (source?.term ?? 0) + 1);
}

/** Whether the data's node has confirmed that commits wait for no follower. */
export function isReleased({ claim, source }: DatabaseLog): boolean {
  return claim.state === 'async' && (source?.term ?? 0) >= claim.term;
}

/** Without the data's daemon or a quorum, the commits could not be released. Without the follower's node, they would stall. */
function isAbsencePlanned(view: StoreView, volume: Logged): boolean {
  const isGoing = (id: NodeId | undefined): boolean => {
    const node = id && view.nodes.get(id);
    return absenceOf(node) !== undefined || isRebooting(node);
  };
  return isFailoverSuspended(view, volume) || [volume.data?.nodeId, volume.log.chain?.nodeId].some(isGoing);
}

/** Whether a node that has announced its absence has to wait, because this volume's commits might stall without it. */
export function holdsDeparture(view: StoreView, volume: Volume): boolean {
  const { log } = volume;
  if (log?.chain === undefined || !hasLiveData(view, volume)) return false;
  return !isReleased(log) && isAbsencePlanned(view, { ...volume, log });
}
