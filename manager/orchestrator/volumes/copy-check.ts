import { MINUTE_MS } from '#proto/base/duration.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { isOlderEngine } from '#proto/types/version.ts';
import type { ReportedVolume } from '#proto/types/volumes/assigned.ts';
import { isOlder, newestOf } from '#proto/types/volumes/copies.ts';
import { awaitsWitnesses, isSameStamp } from '#proto/types/volumes/rules.ts';
import type { Volume, VolumeData, Witness, WriteMark } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../store/view.ts';
import type { Plan } from '../controller.ts';
import { waitUntil } from '../plans.ts';
import { isGone } from '../slots.ts';
import { put, type VolumeRow } from './operations/operation.ts';

/*
 * A snapshot of the only manager takes its records back with its data: the newest mark, and which nodes have copies. So after each
 * start, that manager asks all nodes. Their reports can only make a volume wait for a user's decision.
 */

/** Earlier releases do not report the mark of a standby copy. */
const MARKS_RELEASE = '0.7.0';
/** A node refuses a manager that has gone back in time for 30 seconds (agent/session/session.ts). */
const WAIT_MS_MAX = 2 * MINUTE_MS;

/** Begins the check of data on the only manager. That node is a witness, too, because its mark may be ahead of the row. */
export function withCopyCheck({ nodes }: StoreView, data: VolumeData, nowMs: number): VolumeData {
  const isOnlyManager = [...nodes.managers.all()].map(({ id }) => id).join() === data.nodeId;
  if (!isOnlyManager || data.state !== 'ready') return data;
  const witnesses = [...nodes.all()]
    .filter(({ description }) => !isOlderEngine(description?.engine.version ?? '', MARKS_RELEASE))
    .map(({ id }) => data.copyCheck?.witnesses.find(({ nodeId }) => nodeId === id) ?? { nodeId: id });
  const hasOthers = witnesses.some(({ nodeId }) => nodeId !== data.nodeId);
  return hasOthers ? { ...data, copyCheck: { sinceMs: nowMs, witnesses } } : data;
}

/** Ends the wait for nodes that are down or slow, which must stop no database. Returns undefined if no task waits. */
export function planCopyCheck({ nodes }: StoreView, volume: Volume, nowMs: number): Plan | undefined {
  const { data } = volume;
  if (data?.copyCheck === undefined) return undefined;
  const { sinceMs, witnesses } = data.copyCheck;
  const changed = (next: readonly Witness[]): Plan => ({
    changes: [put({ ...volume, data: withWitnesses(data, next) })],
  });
  const members = witnesses.filter(({ nodeId }) => nodes.get(nodeId));
  if (members.length < witnesses.length) return changed(members);
  if (!awaitsWitnesses(data)) return undefined;
  const awaited = witnesses.filter(({ count }) => count === undefined).map(({ nodeId }) => nodeId);
  const isOverdue = Math.abs(nowMs - sinceMs) >= WAIT_MS_MAX;
  if (awaited.some((id) => !isGone(nodes.get(id)) && (!isOverdue || id === data.nodeId)))
    return waitUntil(isOverdue ? Number.POSITIVE_INFINITY : sinceMs + WAIT_MS_MAX);
  const count = newestOf(volume)?.count ?? 0;
  return changed(witnesses.map((witness) => ({ count, ...witness })));
}

function withWitnesses({ copyCheck, ...data }: VolumeData, witnesses: readonly Witness[]): VolumeData {
  return copyCheck && witnesses.length > 0 ? { ...data, copyCheck: { ...copyCheck, witnesses } } : data;
}

interface WitnessReport extends Pick<ReportedVolume, 'folder' | 'standbyMark'> {
  readonly nodeId: NodeId;
  /** Such managers follow a later generation by themselves. */
  readonly wasRestored: boolean;
}

/** Returns the row after a node's first report since the manager's start. */
export function withWitnessReport(before: VolumeRow, report: WitnessReport): VolumeRow {
  const witnesses = before.data?.copyCheck?.witnesses ?? [];
  const witness = witnesses.find(({ nodeId }) => nodeId === report.nodeId);
  if (witness === undefined || before.data === undefined) return before;
  const others = witnesses.filter((each) => each !== witness);
  const row = { ...before, data: withWitnesses(before.data, others) };
  if (report.nodeId === row.data.nodeId) return row;
  const { standbyMark } = report;
  if (standbyMark && isSameStamp(standbyMark, row.data.stamp))
    return withNewerCopy(row, witness, standbyMark);
  const isFollowed = report.wasRestored || report.nodeId === row.operation?.nodeId;
  return isFollowed ? row : { ...row, data: withLaterGeneration(row.data, report) };
}

/** Makes a newer copy the standby copy. If tasks have run meanwhile, the data's mark may have caught up with it. */
function withNewerCopy(
  row: VolumeRow & { readonly data: VolumeData },
  { nodeId, count }: Witness,
  mark: WriteMark,
): VolumeRow {
  const { data, standby } = row;
  const isAhead = isOlder(newestOf(row), mark);
  if (count === undefined ? !isAhead : mark.count <= count) return row;
  if (data.newerCopy && !isOlder(standby?.mark, mark)) return row;
  // The node keeps no lease for a copy that the row did not name.
  const known = standby?.nodeId === nodeId ? standby : { id: standby?.id ?? 1 };
  const newerCopy = data.newerCopy ?? { nodeId, generation: mark.generation };
  return {
    ...row,
    ...(isAhead && { mark }),
    ...(count !== undefined && { data: { ...data, newerCopy } }),
    standby: { ...known, nodeId, mark, atMs: mark.atMs },
  };
}

/** The data has moved, or was replaced, after the snapshot. Of two nodes with one generation, names that with the data. */
function withLaterGeneration(data: VolumeData, { nodeId, folder, standbyMark }: WitnessReport): VolumeData {
  const stamp = [folder?.stamp, standbyMark].find((each) => isOlder(data.stamp, each));
  if (stamp === undefined) return data;
  const lead = stamp.generation - (data.newerCopy?.generation ?? 0);
  const isBest = lead > 0 || (lead === 0 && stamp === folder?.stamp);
  return isBest ? { ...data, newerCopy: { nodeId, generation: stamp.generation } } : data;
}
