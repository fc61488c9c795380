import { isoTime, MINUTE_MS } from '#proto/base/duration.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { networkIdsOf, type ServiceSpec } from '#proto/types/specs.ts';
import { compareCopies, recordOf } from '#proto/types/volumes/copies.ts';
import { isBehindLog } from '#proto/types/volumes/database-log.ts';
import { dataFolderOf, standbyIntervalOf } from '#proto/types/volumes/rules.ts';
import type { StoreView } from '../../../store/view.ts';
import { nodeNameOf } from '../../slots.ts';
import { coveredUntilMs, isLogDamaged, standbyChainOf, standbyMarkOf } from '../database/coverage.ts';
import { isOutdated, oldDataAcceptanceOf } from '../outdated.ts';
import { waysOutOf } from '../recovery.ts';
import type { Placed } from './begin.ts';
import { groupOf } from './group.ts';
import { type OperationContext, settingLabelsOf, type VolumeRow } from './operation.ts';
import { whyUnsuitable } from './target.ts';

/* Decides whether the tasks of a volume can continue from its standby copy. */

/** A copy may be this much older than its interval: rounds wait for backups, and for other rounds. */
const LATE_MS_MAX = 15 * MINUTE_MS;

/** Whether a volume's standby copy lacks more than its owner expects, at a time when the data was still written. */
export function isStandbyOld(view: StoreView, volume: VolumeRow, atMs: number): boolean {
  const everyMs = standbyIntervalOf(settingLabelsOf(view, volume)) ?? 0;
  return volume.standby !== undefined && atMs - coveredUntilMs(volume, atMs) > everyMs + LATE_MS_MAX;
}

/** Returns why these lost volumes, which share tasks, cannot fail over together; undefined if they can. */
export function whyNoFailover(
  view: StoreView,
  volumes: readonly Placed[],
  { usage, nowMs, accepted = [] }: OperationContext & { readonly accepted?: readonly string[] | undefined },
): string | undefined {
  const [first] = volumes as [Placed];
  const without = volumes.find(({ standby }) => standby === undefined);
  if (without !== undefined || first.standby === undefined)
    return `volume ${without?.id} has no standby copy: ${waysOutOf(view, without ?? first)}`;
  const { id, nodeId } = first.standby;
  const apart = volumes.find(({ standby }) => standby?.id !== id || standby.nodeId !== nodeId);
  if (apart !== undefined)
    return `the standby copies of ${first.id} and ${apart.id}, which share a task, are not of one moment: restore or reset one of them first`;
  const isAccepted = volumes.some((volume) => accepted.includes(oldDataAcceptanceOf(volume)));
  const [danger] = isAccepted ? [] : volumes.flatMap((volume) => oldCopyDangerOf(view, volume, nowMs) ?? []);
  if (danger !== undefined) return danger;
  const refusal = whyUnsuitable(view, usage, groupOf(view, first), nodeId);
  return refusal && `the standby copy is on ${nodeNameOf(view.nodes, nodeId)}, and ${refusal}`;
}

/** Describes the danger if a failover would lose more than its owner expects. */
function oldCopyDangerOf(view: StoreView, volume: Placed, nowMs: number): string | undefined {
  const { id, standby } = volume;
  const age = whyOld(view, volume, nowMs);
  return (
    age &&
    `the standby copy of ${id} is of ${isoTime(standby?.atMs ?? 0)}, ${age}: to take it anyway, run "shoal volume failover ${id} --accept ${oldDataAcceptanceOf(volume)}"`
  );
}

function whyOld(view: StoreView, volume: Placed, nowMs: number): string | undefined {
  if (isLogDamaged(volume)) return 'and the log that continues it has a gap, or is damaged';
  if (isBehindLog(volume) && standbyChainOf(volume)) return undefined;
  if (!isOutdated(volume))
    return isStandbyOld(view, volume, lastUpMs(view, volume, nowMs)) ? 'long before the loss' : undefined;
  const order = compareCopies(standbyMarkOf(volume), recordOf(dataFolderOf(volume)));
  return order === 'older' || order === 'unknown'
    ? 'before the data with which its node has returned'
    : undefined;
}

function lastUpMs({ nodes }: StoreView, { data, servedAtMs = 0 }: Placed, nowMs: number): number {
  const status = nodes.get(data.nodeId)?.status;
  return Math.max(servedAtMs, (status?.state === 'down' ? status.sinceMs : undefined) ?? nowMs);
}

/** Returns why a lease cannot silence the tasks of a volume; undefined if it can. Its rule needs a network namespace of their own. */
export function whyUnfenceable(view: StoreView, { users }: VolumeRow): string | undefined {
  const specs = users.flatMap(
    ({ serviceId, isBound }) => (isBound && view.services.get(serviceId)?.spec) || [],
  );
  return specs.map((spec) => whySharedNetwork(view, spec)).find((reason) => reason !== undefined);
}

export function whySharedNetwork({ networks }: StoreView, spec: ServiceSpec): string | undefined {
  if (networkIdsOf(spec.task).some((id) => networks.get(id)?.spec.driver === 'host'))
    return `service ${spec.name} is in the host's network`;
  const { joins, joinedNamespaces } = settingsOf(spec);
  return joins && joinedNamespaces.includes('network')
    ? `service ${spec.name} shares the network of ${joins.service}`
    : undefined;
}
