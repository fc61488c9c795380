import { ConditionKind, conditionMessage } from '#proto/types/conditions.ts';
import type { Node } from '#proto/types/objects.ts';
import type { NodeReboot, RebootPhase } from '#proto/types/reboot.ts';
import type { Update } from '../../store/changes.ts';
import { withoutStoredFields } from '../../store/unstored.ts';
import type { StoreView } from '../../store/view.ts';
import { whyLongCached, whyNotPublished, whyStillVisited } from '../dns/waits.ts';
import { nodeNameOf } from '../slots.ts';
import { whyNotBack, whyNotLeft, whyNotSpared } from './reboot-waits.ts';

/* Reboots the nodes for which that was requested, one at a time. */

export type Rebooting = Node & { readonly reboot: NodeReboot };

const MINUTE_MS = 60_000;
/** Containers get 15 minutes to stop, and servers with much hardware need several to boot. */
const PHASE_MS_MAX = 20 * MINUTE_MS;
/** Load balancers need a few checks before they use a node again. */
const SETTLE_MS = 10_000;
const NEXT: Partial<Record<RebootPhase, RebootPhase>> = {
  queued: 'checking',
  checking: 'leaving',
  leaving: 'restarting',
  restarting: 'returning',
};

/** Returns the nodes whose reboot is not over, in their order: the one that has begun, workers, managers, the leader. */
export function rebootQueue(view: StoreView): Rebooting[] {
  const rank = ({ reboot, manager }: Rebooting): number =>
    reboot.step === 'queued' ? 1 + Number(manager !== undefined) + Number(manager?.leader ?? false) : 0;
  return [...view.nodes.all()]
    .filter((node): node is Rebooting => node.reboot !== undefined && node.reboot.step !== 'failed')
    .sort(
      (a, b) => rank(a) - rank(b) || nodeNameOf(view.nodes, a.id).localeCompare(nodeNameOf(view.nodes, b.id)),
    );
}

/** Returns what the phase of a node waits for; undefined if it is complete. */
export function whyRebootWaits(view: StoreView, node: Rebooting, nowMs: number): string | undefined {
  const { step, bootId, sinceMs } = node.reboot;
  if (step === 'queued') return whyLongCached(view, node, nowMs);
  if (step === 'checking') return whyNotSpared(view, node, nowMs);
  if (step === 'leaving')
    return (
      whyNotLeft(view, node, nowMs) ?? whyStillVisited(view, node, nowMs) ?? whyNotSpared(view, node, nowMs)
    );
  if (step === 'restarting') {
    const isBack = node.status.state === 'ready' && node.description?.bootId !== bootId;
    return isBack ? undefined : 'the machine has not booted yet';
  }
  if (step !== 'returning') return undefined;
  return (
    whyNotBack(view, node, nowMs) ??
    whyNotPublished(view, node) ??
    (Math.abs(nowMs - sinceMs) < SETTLE_MS ? 'load balancers need a moment' : undefined)
  );
}

/** Returns the next write for the first node of the queue; undefined while it waits. A failure ends the whole series. */
export function nextRebootPhase(view: StoreView, nowMs: number): Update | undefined {
  const [node, ...others] = rebootQueue(view);
  if (node === undefined) return undefined;
  const { reboot } = node;
  const reason = whyRebootWaits(view, node, nowMs);
  if (reason === undefined) {
    const phase = NEXT[reboot.step];
    return withReboots([[node, phase && { ...reboot, step: phase, sinceMs: nowMs }]]);
  }
  const isLate = reboot.step !== 'queued' && nowMs - reboot.sinceMs >= PHASE_MS_MAX;
  const refusal =
    reboot.step === 'restarting' ? conditionMessage(node, ConditionKind.RebootFailed) : undefined;
  const error = refusal ?? (isLate ? `after ${PHASE_MS_MAX / MINUTE_MS} minutes, ${reason}` : undefined);
  if (error === undefined) return undefined;
  return withReboots([
    [node, { ...reboot, step: 'failed', sinceMs: nowMs, error }],
    ...others.map((each) => [each, undefined] as const),
  ]);
}

export function withReboots(nodes: readonly (readonly [Node, NodeReboot | undefined])[]): Update {
  return {
    expects: nodes.map(([{ id, version }]) => ({ table: 'node', id, version })),
    changes: nodes.map(([node, reboot]) => {
      const { reboot: _, ...rest } = withoutStoredFields(node);
      return { kind: 'putNode', node: { ...rest, ...(reboot && { reboot }) } };
    }),
  };
}
