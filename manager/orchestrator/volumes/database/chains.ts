import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { chainOf, type LogChain, questionOf } from '#proto/types/volumes/database-log.ts';
import { isArchived } from '#proto/types/volumes/log-archive.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { isStep } from '../../roles.ts';
import { mountOf } from '../bindings.ts';
import { type Placed, whyNoRepository } from '../operations/begin.ts';
import { dataLossOf } from '../operations/nodes.ts';
import { outcomeOf, settingLabelsOf, settingsOfVolume } from '../operations/operation.ts';
import { getsStandby, givenUpAtMs } from '../operations/standby.ts';
import { isLogDamaged } from './coverage.ts';

/* Decides which service is a volume's database server, where its follower runs, and when a chain ends. */

/** Returns the service that writes to the volume, and is no step. Specs with a second one are refused. */
export function serverOf(view: StoreView, { id, users, log }: Volume): ServiceId | undefined {
  const writers = users.flatMap(({ serviceId, isBound, slot = 1 }) => {
    const service = view.services.get(serviceId);
    if (!isBound || service === undefined || isStep(service)) return [];
    const mount = mountOf(view, { serviceId, specVersion: service.specVersion, slot }, id);
    return mount === undefined || mount.readOnly ? [] : serviceId;
  });
  return writers.find((each) => each === log?.serviceId) ?? writers[0];
}

/** The follower's node; none if nothing needs the log. `untilMs` is when the choice changes by itself. */
interface FollowerChoice {
  readonly nodeId?: NodeId | undefined;
  readonly untilMs?: number;
}

export function followerOf(view: StoreView, volume: Placed, nowMs: number): FollowerChoice {
  const { standby, data } = volume;
  if (settingsOfVolume(view, volume).database === undefined) return {};
  const hasArchive = isArchived(settingLabelsOf(view, volume)) && whyNoRepository(view, volume) === undefined;
  const forBackups = hasArchive ? { nodeId: data.nodeId } : {};
  if (standby === undefined) {
    // A chain on the data's node would cost a backup, and end with the first copy.
    const awaitsCopy = getsStandby(view, volume) && !outcomeOf(volume, 'standby')?.failures;
    return awaitsCopy ? { nodeId: chainOf(volume)?.nodeId } : forBackups;
  }
  const untilMs = givenUpAtMs(view, standby.nodeId);
  if (untilMs <= nowMs) return forBackups;
  return { nodeId: standby.nodeId, ...(Number.isFinite(untilMs) && { untilMs }) };
}

/** Whether the data's node compares the database with the log, and the follower's node can respond. */
export function awaitsComparison(view: StoreView, volume: Volume): boolean {
  const chain = questionOf(volume) === undefined ? undefined : chainOf(volume);
  return chain !== undefined && dataLossOf(view, chain.nodeId) === undefined && !isLogDamaged(volume);
}

/** Whether the present chain can go on, with its follower on this node. A server that starts without its comparison needs a new one. */
export function continuesOn(volume: Volume, nodeId: NodeId | undefined): boolean {
  const [chain, source] = [chainOf(volume), volume.log?.source];
  if (chain === undefined) return nodeId === undefined;
  if (questionOf(volume) !== undefined) return false;
  const isBroken = source?.isBroken && source.setup?.chainId === chain.id;
  return chain.nodeId === nodeId && !chain.isClosed && !isBroken && !isLogDamaged(volume);
}

/** Each chain begins with a term of its own, so that names it. */
export function newChain({ data }: Placed, nodeId: NodeId, term: number, nowMs: number): LogChain {
  return { id: term.toString(36), nodeId, stamp: data.stamp, sinceMs: nowMs };
}
