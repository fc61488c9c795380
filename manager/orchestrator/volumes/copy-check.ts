import { MINUTE_MS } from '#proto/base/duration.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { isOlderEngine } from '#proto/types/version.ts';
import type { ReportedVolume, RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import { isOlder, newestOf } from '#proto/types/volumes/copies.ts';
import { isSameLine, type Writer } from '#proto/types/volumes/lines.ts';
import { awaitsWitnesses, isSameStamp } from '#proto/types/volumes/rules.ts';
import type { StoredBackup } from '#proto/types/volumes/stored-backup.ts';
import type {
  Volume,
  VolumeBackup,
  VolumeData,
  VolumeStamp,
  Witness,
  WriteMark,
} from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../store/view.ts';
import type { Plan } from '../controller.ts';
import { waitUntil } from '../plans.ts';
import { isGone } from '../slots.ts';
import type { Placed } from './operations/begin.ts';
import { put, settingsOfVolume, type VolumeRow } from './operations/operation.ts';

/*
 * A snapshot of the only manager takes its records back with its data: the newest mark, the last backup, and which nodes have
 * copies. So after each start, that manager asks all nodes and the repository. They can only make a volume wait for a user's decision.
 */

/** Earlier releases do not report the mark of a standby copy. */
const MARKS_RELEASE = '0.7.0';
/** A node refuses a manager that has gone back in time for 30 seconds (agent/session/session.ts). */
const NODE_WAIT_MS_MAX = 2 * MINUTE_MS;
/** A listing takes seconds. The storage may be a service that itself waits for this check. */
const REPOSITORY_WAIT_MS_MAX = 30_000;

/** Begins the check of data on the only manager. That node is a witness, too, because its mark may be ahead of the row. */
export function withCopyCheck(view: StoreView, volume: Placed, nowMs: number): VolumeData {
  const [{ nodes }, { data }] = [view, volume];
  const isOnlyManager = [...nodes.managers.all()].map(({ id }) => id).join() === data.nodeId;
  if (!isOnlyManager || data.state !== 'ready') return data;
  const witnesses: Witness[] = [...nodes.all()]
    .filter(({ description }) => !isOlderEngine(description?.engine.version ?? '', MARKS_RELEASE))
    .map(({ id }) => data.copyCheck?.witnesses.find(({ nodeId }) => nodeId === id) ?? { nodeId: id });
  if (hasRepository(view, volume)) witnesses.push({});
  const hasOthers = witnesses.some(({ nodeId }) => nodeId !== data.nodeId);
  return hasOthers ? { ...data, copyCheck: { sinceMs: nowMs, witnesses } } : data;
}

function hasRepository(view: StoreView, volume: VolumeRow): boolean {
  return settingsOfVolume(view, volume).backupRepository !== undefined;
}

/** Ends the wait for witnesses that are down or slow, which must stop no database. Returns undefined if no task waits. */
export function planCopyCheck(view: StoreView, volume: Volume, nowMs: number): Plan | undefined {
  const { data } = volume;
  if (data?.copyCheck === undefined) return undefined;
  const { sinceMs, witnesses } = data.copyCheck;
  const changed = (next: readonly Witness[]): Plan => ({
    changes: [put({ ...volume, data: withWitnesses(data, next) })],
  });
  const left = witnesses.filter(({ nodeId }) =>
    nodeId ? view.nodes.get(nodeId) : hasRepository(view, volume),
  );
  if (left.length < witnesses.length) return changed(left);
  if (!awaitsWitnesses(data)) return undefined;
  const waitMs = Math.max(...witnesses.map((witness) => waitMsMaxOf(view, witness, data)));
  if (Math.abs(nowMs - sinceMs) < waitMs) return waitUntil(sinceMs + waitMs);
  const count = newestOf(volume)?.count ?? 0;
  return changed(witnesses.map((witness) => ({ count, ...witness })));
}

function waitMsMaxOf({ nodes }: StoreView, { nodeId, count }: Witness, data: VolumeData): number {
  if (count !== undefined) return 0;
  if (nodeId === undefined) return REPOSITORY_WAIT_MS_MAX;
  if (isGone(nodes.get(nodeId))) return 0;
  return nodeId === data.nodeId ? Number.POSITIVE_INFINITY : NODE_WAIT_MS_MAX;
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
    return withNewerCopy(row, { ...witness, nodeId: report.nodeId }, standbyMark);
  const isFollowed = report.wasRestored || report.nodeId === row.operation?.nodeId;
  return isFollowed ? row : { ...row, data: withLaterGeneration(row.data, report) };
}

/** Makes a newer copy the standby copy. If tasks have run meanwhile, the data's mark may have caught up with it. */
function withNewerCopy(
  row: VolumeRow & { readonly data: VolumeData },
  { nodeId, count }: Witness & { readonly nodeId: NodeId },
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

/** Returns the repository as a witness; undefined unless the check still needs its listing. */
export function repositoryWitnessOf({ data }: Pick<VolumeRow, 'data'>): Witness | undefined {
  return data?.copyCheck?.witnesses.find(({ nodeId }) => nodeId === undefined);
}

/** Returns the row after the first listing of its repository since the manager's start. `stored` is sorted by time. */
export function withListedBackups(
  before: VolumeRow,
  stored: readonly StoredBackup[],
  access: Writer & Pick<RepositoryAccess, 'repository'>,
): VolumeRow {
  const witness = repositoryWitnessOf(before);
  if (witness === undefined || before.data?.copyCheck === undefined) return before;
  const { sinceMs, witnesses } = before.data.copyCheck;
  const data = withWitnesses(
    before.data,
    witnesses.filter((each) => each !== witness),
  );
  const row = { ...before, data };
  // Once tasks have stopped waiting, this start makes backups of its own.
  const hasRun = witness.count !== undefined;
  const known = hasRun ? { ...data.stamp, count: witness.count } : newestOf(row);
  const newer = stored
    .filter(
      (each) => each.volume?.name === row.id && isSameLine(each, access) && !(hasRun && each.atMs >= sinceMs),
    )
    .map((each) => recordOfBackup(each, data.stamp, access))
    .findLast(({ mark }) => isOlder(known, mark));
  if (newer === undefined) return row;
  const { generation } = newer.mark;
  // The node compares the marks, because its own may be ahead of the row.
  if (!hasRun && generation === data.stamp.generation) return { ...row, mark: newer.mark, lastBackup: newer };
  const newerCopy =
    data.newerCopy && data.newerCopy.generation >= generation ? data.newerCopy : { generation };
  return { ...row, lastBackup: newer, data: { ...data, newerCopy } };
}

function recordOfBackup(
  { id, atMs, sizeBytes = 0, volume, markCount = 0 }: StoredBackup,
  stamp: VolumeStamp,
  { repository }: Pick<RepositoryAccess, 'repository'>,
): VolumeBackup & { readonly mark: WriteMark } {
  const { uid, generation } = volume ?? stamp;
  return { id, atMs, sizeBytes, repository, mark: { uid, generation, count: markCount, atMs } };
}
