import { isRebooting } from '#proto/types/reboot.ts';
import { INHERITED_SETTINGS } from '#proto/types/settings/volume-table.ts';
import { isAskedToStop } from '#proto/types/states.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { NodeChoice } from '#scheduler/choose-node.ts';
import type { StoreView } from '../../../store/view.ts';
import { boundTasksOf } from '../bindings.ts';
import { whyNotConfirmed } from '../database/reasons.ts';
import { waysOutOf } from '../recovery.ts';
import { whyHeldBack, whyRejoined } from './absences.ts';
import {
  hasData,
  hasLiveData,
  type Placed,
  startFailover,
  startReplacement,
  whyBusy,
  whyNoRepository,
} from './begin.ts';
import type { Decision, DecisionContext } from './decision.ts';
import { whyNoFailover, whyUnfenceable } from './failover.ts';
import { groupOf } from './group.ts';
import { dataLossOf } from './nodes.ts';
import { failedNodesOf, outcomeOf, retryAtMs, settingLabelsOf, settingsOfVolume } from './operation.ts';
import { servesUntilMs } from './serving.ts';
import { chooseTarget } from './target.ts';

/* Replaces the data of lost nodes, where the label `shoal.volume.on-node-loss` allows it. */

const FIRST_RETRY_MS = 30_000;

interface NodeLossPolicy {
  readonly action: 'wait' | 'standby' | 'restore' | 'empty';
  readonly delayMs: number;
}

export function nodeLossPolicyOf(view: StoreView, volume: Volume): NodeLossPolicy {
  const { onNodeLoss, nodeLossDelayMs: delayMs } = settingsOfVolume(view, volume);
  const ownDelayMs = INHERITED_SETTINGS.nodeLossDelayMs.label in settingLabelsOf(view, volume) ? delayMs : 0;
  // A failover waits out the lease, and is withdrawn if the node returns meanwhile.
  if (onNodeLoss === 'standby') return { action: onNodeLoss, delayMs: ownDelayMs };
  // A cache must not delay the failover of the database beside it.
  const failsOver = (other: Volume): boolean => settingsOfVolume(view, other).onNodeLoss === 'standby';
  if (onNodeLoss === 'empty' && groupOf(view, volume).some(failsOver))
    return { action: onNodeLoss, delayMs: ownDelayMs };
  return { action: onNodeLoss ?? 'wait', delayMs };
}

/** Returns undefined if the volume's node is not lost, no task needs the volume, or the operator decides. */
export function decideLoss(view: StoreView, volume: Placed, context: DecisionContext): Decision | undefined {
  const loss = dataLossOf(view, volume.data.nodeId);
  if (loss === undefined || nodeLossPolicyOf(view, volume).action === 'wait') return undefined;
  const group = groupOf(view, volume);
  if (group.flatMap((each) => boundTasksOf(view, each)).every(isAskedToStop)) return undefined;
  const lost = group.filter(hasData).filter((each) => !hasLiveData(view, each));
  const decision = hindranceOf(view, group, lost, context.nowMs) ?? replace(view, group, lost, loss, context);
  if (decision.kind === 'begin') return decision;
  const verb = decision.kind === 'wait' ? 'is not replaced yet' : 'cannot be replaced';
  return { ...decision, reason: `${loss}, and volume ${volume.id} ${verb}: ${decision.reason}` };
}

function hindranceOf(
  view: StoreView,
  group: readonly Volume[],
  lost: readonly Placed[],
  nowMs: number,
): Decision | undefined {
  if (lost.some(({ data }) => isRebooting(view.nodes.get(data.nodeId))))
    return { kind: 'wait', reason: 'the node is being rebooted' };
  const untilMs = Math.max(...lost.map((volume) => servesUntilMs(view, volume, nowMs)));
  if (untilMs > 0) return { kind: 'wait', reason: 'its tasks still run there: start the daemon', untilMs };
  const refusal =
    whyRejoined(view, lost) ??
    lost.map((volume) => refusalOf(view, volume)).find((each) => each !== undefined);
  if (refusal !== undefined) return { kind: 'blocked', reason: refusal };
  const busy = whyBusy(view, group);
  if (busy !== undefined) return { kind: 'wait', reason: busy };
  const dueMs = Math.max(...lost.map((volume) => lostAtMs(view, volume)));
  const { label } = INHERITED_SETTINGS.nodeLossDelayMs;
  if (dueMs > nowMs) return { kind: 'wait', reason: `the node may still return (${label})`, untilMs: dueMs };
  const failure = lost
    .flatMap((volume) => [outcomeOf(volume, 'failover') ?? [], outcomeOf(volume, 'restore') ?? []].flat())
    .find((outcome) => retryAtMs(outcome, FIRST_RETRY_MS) > nowMs);
  if (failure === undefined) return undefined;
  const reason = `the last ${failure.kind} failed and will be tried again: ${failure.error}`;
  return { kind: 'wait', reason, untilMs: retryAtMs(failure, FIRST_RETRY_MS) };
}

function refusalOf(view: StoreView, volume: Volume): string | undefined {
  const { id, lastBackup } = volume;
  const { action } = nodeLossPolicyOf(view, volume);
  if (volume.data?.isUnconfirmed)
    return `its node has not reported since the swarm was restored or recovered, and may still have the data: bring it back, or ${waysOutOf(view, volume)}`;
  if (action === 'empty') return undefined;
  const held = whyHeldBack(view, volume);
  if (held !== undefined) return held;
  if (action === 'standby' && volume.standby && !volume.standby.isFenced) return whyUnfenced(view, volume);
  if (action === 'wait') return `volume ${id} waits for the operator: ${waysOutOf(view, volume)}`;
  if (volume.data?.isHeldBack)
    return `its node has not reported since the managers were stopped or without a quorum, and may still be off or booting. Starting it loses nothing. If it is lost, ${waysOutOf(view, volume)}`;
  if (action === 'standby') {
    const unconfirmed = volume.standby && whyNotConfirmed(view, volume);
    return (
      unconfirmed &&
      `${unconfirmed}. Starting the node loses nothing. If it is lost, ${waysOutOf(view, volume)}`
    );
  }
  // The repository may have backups of an earlier volume with this name.
  if (lastBackup === undefined)
    return `volume ${id} has no backup: run "shoal volume reset ${id}" to start empty`;
  return whyNoRepository(view, volume);
}

/** A node that has left the swarm cannot return, so no delay applies. */
function lostAtMs(view: StoreView, volume: Placed): number {
  const node = view.nodes.get(volume.data.nodeId);
  if (node === undefined) return 0;
  const { delayMs } = nodeLossPolicyOf(view, volume);
  // A condition has no time, but has begun no later than the node's last change.
  const downSinceMs = node.status.state === 'down' ? node.status.sinceMs : undefined;
  return delayMs === 0 ? 0 : (downSinceMs ?? node.updatedAtMs) + delayMs;
}

function whyUnfenced(view: StoreView, volume: Volume): string {
  const cause = whyUnfenceable(view, volume) ?? 'its node had no lease at that time';
  return `its old task may still run, because ${cause}. Make sure that it does not, and ${waysOutOf(view, volume)}`;
}

/** Failovers and restores come first: they can fail or be withdrawn, and then no volume of the group should have been emptied. */
function replace(
  view: StoreView,
  group: readonly Volume[],
  lost: readonly Placed[],
  reason: string,
  context: DecisionContext,
): Decision {
  const origin = { reason, isAutomatic: true, nowMs: context.nowMs };
  const copied = lost.filter((volume) => nodeLossPolicyOf(view, volume).action === 'standby');
  if (copied.length > 0) {
    const refusal = whyNoFailover(view, copied, context);
    return refusal
      ? { kind: 'blocked', reason: refusal }
      : { kind: 'begin', changes: startFailover(view, copied, origin) };
  }
  const restored = lost.filter((volume) => nodeLossPolicyOf(view, volume).action === 'restore');
  const kind = restored.length > 0 ? 'restore' : 'reset';
  const choice = targetOf(view, group, context);
  if ('reason' in choice) return { kind: 'blocked', ...choice };
  if (kind === 'restore' && context.transfers.isReceiving(choice.nodeId))
    return { kind: 'wait', reason: 'other volumes are copied first' };
  const volumes = kind === 'restore' ? restored : lost;
  return { kind: 'begin', changes: startReplacement(view, volumes, { kind, ...choice }, origin) };
}

function targetOf(
  view: StoreView,
  group: readonly Volume[],
  { usage, transfers }: DecisionContext,
): NodeChoice {
  const nodeId = group.find((volume) => hasLiveData(view, volume))?.data?.nodeId;
  if (nodeId !== undefined) return { nodeId };
  const avoided = [...transfers.busyTargets, ...failedNodesOf(group, 'restore')];
  return chooseTarget(view, usage, group, { avoided });
}
