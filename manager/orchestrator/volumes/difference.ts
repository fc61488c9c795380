import type { VolumePlan } from '#proto/api/plans.ts';
import { isSameStamp } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../store/view.ts';
import { isGone, nodeNameOf } from '../slots.ts';
import { recoveryText } from './recovery.ts';
import { sizeView } from './size-view.ts';

/** Returns the volumes that differ between two views. `obstacles` has, by name, why a volume cannot leave its node. */
export function volumeDifferences(
  before: StoreView,
  after: StoreView,
  obstacles: ReadonlyMap<string, string>,
  nowMs: number,
): VolumePlan[] {
  const names = new Set([...before.volumes.all(), ...after.volumes.all()].map(({ id }) => id));
  return [...names].sort().flatMap((name): VolumePlan[] => {
    const [old, now] = [before.volumes.get(name), after.volumes.get(name)];
    const [from, to] = [old?.data?.nodeId, now?.data?.nodeId];
    const isLost = to !== undefined && isGone(after.nodes.get(to)) && !isGone(before.nodes.get(to));
    const isReplaced = dataAction(old, now) === 'failover';
    const reason =
      obstacles.get(name) ??
      ((isLost || isReplaced) && old
        ? recoveryText(before, old, nowMs, isReplaced ? 'failover' : undefined)
        : undefined);
    const action = dataAction(old, now) ?? (isLost ? 'lose' : reason ? 'stay' : userAction(old, now));
    if (action === undefined) return [];
    return [
      {
        Name: name,
        Action: action,
        ...(from && { From: nodeNameOf(before.nodes, from) }),
        ...(to && { To: nodeNameOf(after.nodes, to) }),
        ...sizeView(old?.copies.find(({ nodeId }) => nodeId === (from ?? to))?.folder),
        ...(reason !== undefined && { Reason: reason }),
      },
    ];
  });
}

function dataAction(old: Volume | undefined, now: Volume | undefined): VolumePlan['Action'] | undefined {
  const [was, is] = [old?.data, now?.data];
  if (was?.nodeId === undefined) {
    const hasFolder = old?.copies.some(({ nodeId, folder }) => folder && nodeId === is?.nodeId);
    return is?.nodeId && (hasFolder && !old?.wasRemoved ? 'adopt' : 'create');
  }
  if (is === undefined) return 'unfollow';
  if (isSameStamp(was.stamp, is.stamp)) return undefined;
  const kinds = now?.outcomes
    .filter(({ id, error }) => error === undefined && !old?.outcomes.some((known) => known.id === id))
    .map(({ kind }) => kind);
  return (['reset', 'restore', 'failover'] as const).find((kind) => kinds?.includes(kind)) ?? 'move';
}

function userAction(old: Volume | undefined, now: Volume | undefined): 'keep' | undefined {
  return now?.data?.nodeId && now.users.length === 0 && old?.users.length ? 'keep' : undefined;
}
