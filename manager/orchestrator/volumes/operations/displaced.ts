import type { NodeId } from '#proto/types/ids.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { movingTasksOf, usageWithArrivals } from './arrivals.ts';
import { hasLiveData, type Placed, startMove, whyAnyUnreadable, whyBusy } from './begin.ts';
import { meetingNodeOf, reasonToLeave, reasonToMove } from './causes.ts';
import type { Decision, DecisionContext } from './decision.ts';
import { groupOf, nextTasksOf } from './group.ts';
import { failedNodesOf, outcomeOf, retryAtMs } from './operation.ts';
import { chooseTarget, standbyNodeOf } from './target.ts';

/* Moves data off nodes that are drained or no longer meet the placement of its tasks, and to the other volumes of its tasks. */

const FIRST_RETRY_MS = 10_000;

/** Returns undefined if the volume may stay where it is. */
export function decideMove(view: StoreView, volume: Placed, context: DecisionContext): Decision | undefined {
  const reason = reasonToMove(view, [volume]);
  if (reason === undefined) return undefined;
  const decision = decideFor(view, companyOf(view, volume), volume, reason, context);
  if (decision.kind === 'begin') return decision;
  const verb = decision.kind === 'wait' ? 'has not begun to move' : 'cannot move';
  return { ...decision, reason: `${reason}, but volume ${volume.id} ${verb}: ${decision.reason}` };
}

function decideFor(
  view: StoreView,
  group: readonly Volume[],
  volume: Placed,
  reason: string,
  context: DecisionContext,
): Decision {
  const live = group.filter((each): each is Placed => hasLiveData(view, each));
  const busy = whyBusy(view, group);
  if (busy !== undefined) return { kind: 'wait', reason: busy };
  const unreadable = whyAnyUnreadable(view, live);
  if (unreadable !== undefined) return { kind: 'blocked', reason: unreadable };
  if (live.some(({ data }) => view.nodes.get(data.nodeId)?.status.state !== 'ready'))
    return { kind: 'wait', reason: 'the node has not reported yet' };
  const target =
    reasonToLeave(view, volume) === undefined
      ? targetToMeet(view, group, live, context)
      : targetToLeave(view, group, volume.data.nodeId, context);
  if (typeof target === 'object') return { kind: 'blocked', ...target };
  const retry = retryOf(view, live, context.nowMs);
  if (retry !== undefined) return retry;
  if (target === undefined) return { kind: 'wait', reason: 'other volumes move first' };
  const moving = live.filter(({ data }) => data.nodeId !== target);
  const origin = { reason, isAutomatic: true, nowMs: context.nowMs };
  return { kind: 'begin', changes: startMove(view, moving, target, origin) };
}

/** The node to move to, or why there is none; undefined while other moves keep the nodes busy. */
type Target = NodeId | { readonly reason: string } | undefined;

function targetToLeave(
  view: StoreView,
  group: readonly Volume[],
  source: NodeId,
  { usage, transfers }: DecisionContext,
): Target {
  const avoided = failedNodesOf(group, 'move');
  const opts = { avoided, preferred: standbyNodeOf(group) };
  const expected = usageWithArrivals(view, usage, movingTasksOf(view));
  const possible = chooseTarget(view, expected, group, { ...opts, excluded: [source] });
  if ('reason' in possible) return possible;
  if (transfers.isBusySource(source)) return undefined;
  const free = chooseTarget(view, expected, group, { ...opts, excluded: [source, ...transfers.busyTargets] });
  if ('reason' in free || (free.lacksRoom && !possible.lacksRoom)) return undefined;
  const isWorse = avoided.includes(free.nodeId) && !avoided.includes(possible.nodeId);
  return isWorse ? undefined : free.nodeId;
}

function targetToMeet(
  view: StoreView,
  group: readonly Volume[],
  live: readonly Placed[],
  { usage, transfers }: DecisionContext,
): Target {
  const choice = meetingNodeOf(view, usage, group, live);
  if ('reason' in choice) return choice;
  return transfers.busyTargets.includes(choice.nodeId) ? undefined : choice.nodeId;
}

/**
 * Returns the volumes that go where this one goes. Nothing tells which volumes of a removed service belong together, so the
 * unused ones of a stack stay together.
 */
function companyOf(view: StoreView, volume: Placed): Volume[] {
  const isUnused = (each: Volume): boolean =>
    groupOf(view, each).length === 1 && nextTasksOf(view, [each]).length === 0;
  if (!isUnused(volume)) return groupOf(view, volume);
  return view.volumes
    .byNode(volume.data.nodeId)
    .filter(({ data }) => data?.nodeId === volume.data.nodeId && data.state !== 'new')
    .filter(({ labels }) => labels?.[STACK_LABEL] === volume.labels?.[STACK_LABEL])
    .filter(isUnused);
}

/** Returns the wait after a failed move. An update that began after the failure does not wait. */
function retryOf(view: StoreView, volumes: readonly Volume[], nowMs: number): Decision | undefined {
  const users = volumes.flatMap((volume) => volume.users);
  const updatedAtMs = users.map(({ serviceId }) => view.services.get(serviceId)?.update?.startedAtMs ?? 0);
  const outcome = volumes
    .flatMap((volume) => outcomeOf(volume, 'move') ?? [])
    .filter(({ endedAtMs }) => endedAtMs >= Math.max(0, ...updatedAtMs))
    .find((each) => retryAtMs(each, FIRST_RETRY_MS) > nowMs);
  if (outcome === undefined) return undefined;
  const reason = `the last move failed and will be tried again: ${outcome.error}`;
  return { kind: 'wait', reason, untilMs: retryAtMs(outcome, FIRST_RETRY_MS) };
}
