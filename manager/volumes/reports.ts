import { invalid } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { FIRST_EPOCH, type NodeId } from '#proto/types/ids.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { ReportedVolume } from '#proto/types/volumes/assigned.ts';
import { isOlder, newestOf } from '#proto/types/volumes/copies.ts';
import { LOSSES_MAX } from '#proto/types/volumes/losses.ts';
import { isSameStamp } from '#proto/types/volumes/rules.ts';
import {
  type AsideFolder,
  type FolderSize,
  type OperationStatus,
  SIZE_TIMES,
  type VolumeBackup,
  type VolumeCopy,
  type VolumeFolder,
} from '#proto/types/volumes/volume.ts';
import { withWitnessReport } from '../orchestrator/volumes/copy-check.ts';
import { confirmed } from '../orchestrator/volumes/data.ts';
import { isQuorumDeparting } from '../orchestrator/volumes/operations/absences.ts';
import { withEndedLosses } from '../orchestrator/volumes/operations/losses.ts';
import {
  put,
  replacesData,
  type VolumeRow,
  withdrawn,
  withStatus,
} from '../orchestrator/volumes/operations/operation.ts';
import { withoutData } from '../orchestrator/volumes/operations/remove.ts';
import type { Update } from '../store/changes.ts';
import { managersRun } from '../store/releases.ts';
import { compareTexts } from '../store/tree.ts';
import { withoutStoredFields } from '../store/unstored.ts';
import type { StoreView } from '../store/view.ts';
import { withLogReport } from './log-reports.ts';

/* Turns a node's report of its volumes into a transaction. Pure. */

/** The names that nodes accept for a volume, up to the length of a file name. */
const VOLUME_NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.-]{1,254}$/;

/*
 * A row has a copy for every node of a global service, and must fit into one log entry. These limits keep it there with
 * 1,000 nodes.
 */
export const LABELLED_COPIES_MAX = 32;
const LABELS_CHARS_MAX = 4_096;
const ASIDES_MAX = 16;
const UID_CHARS_MAX = 128;
const TEXT_CHARS_MAX = 2_048;

/** A size that differs from the stored one by less than this share, or these bytes, causes no write. */
const SIZE_SHARE_MIN = 0.05;
const SIZE_BYTES_MIN = 64 * 1024;
/** After this time it does, for followed data only: a global service has a folder on every node. */
const SIZE_AGE_MS_MAX = 3_600_000;

/** Returns a report with texts and lists cut to their limits. Throws INVALID_ARGUMENT if it has too many names. */
export function boundedReport(volumes: readonly ReportedVolume[]): ReportedVolume[] {
  if (volumes.length > LIMITS.volumesPerNodeMax)
    throw invalid(`the report has ${volumes.length} volumes, expected at most ${LIMITS.volumesPerNodeMax}`);
  // One folder with an impossible name must not keep the other volumes of its node from working.
  return volumes
    .filter(({ name }) => VOLUME_NAME.test(name))
    .map(({ folder, asides, status, ...rest }) => ({
      ...rest,
      ...(folder && { folder: boundedFolder(folder) }),
      asides: boundedAsides(asides).map(boundedAside),
      ...(status && { status: boundedStatus(status) }),
    }));
}

/** Keeps the folders of the newest losses in any case. */
function boundedAsides(asides: readonly AsideFolder[]): readonly AsideFolder[] {
  if (asides.length <= ASIDES_MAX) return asides;
  const ofLosses = asides
    .filter(({ lossId }) => lossId)
    .sort((a, b) => a.sinceMs - b.sinceMs)
    .slice(-LOSSES_MAX);
  return [...asides.filter((aside) => !ofLosses.includes(aside)), ...ofLosses].slice(-ASIDES_MAX);
}

function boundedAside({ path, mark, ...rest }: AsideFolder): AsideFolder {
  return { ...rest, path: cut(path), ...(mark && mark.uid.length <= UID_CHARS_MAX && { mark }) };
}

function boundedFolder({ stamp, mark, labels, ...rest }: VolumeFolder): VolumeFolder {
  return {
    ...rest,
    ...(stamp &&
      stamp.uid.length <= UID_CHARS_MAX && { stamp, ...(mark && isSameStamp(mark, stamp) && { mark }) }),
    ...(labels && JSON.stringify(labels).length <= LABELS_CHARS_MAX && { labels }),
  };
}

function boundedStatus({ error, backup, mark, ...rest }: OperationStatus): OperationStatus {
  return {
    ...rest,
    ...(mark && mark.uid.length <= UID_CHARS_MAX && { mark }),
    ...(error !== undefined && { error: cut(error) }),
    ...(backup && { backup: boundedBackup(backup) }),
  };
}

function boundedBackup({ id, repository, warning, mark: _, ...rest }: VolumeBackup): VolumeBackup {
  return {
    ...rest,
    id: cut(id),
    ...(repository !== undefined && { repository: cut(repository) }),
    ...(warning !== undefined && { warning: cut(warning) }),
  };
}

function cut(text: string): string {
  return text.slice(0, TEXT_CHARS_MAX).toWellFormed();
}

/** All volumes of one node. */
export interface NodeReport {
  readonly nodeId: NodeId;
  readonly volumes: readonly ReportedVolume[];
}

/** Returns the transaction that replaces what the store knows of a node's volumes. It has no changes if nothing differs. */
export function planReport(view: StoreView, { nodeId, volumes }: NodeReport, nowMs: number): Update {
  const reports = new Map(view.volumes.byNode(nodeId).map(({ id }) => [id, nothingUnder(id)]));
  for (const report of volumes) reports.set(report.name, report);
  const wasRestored = (view.cluster?.epoch ?? FIRST_EPOCH) > FIRST_EPOCH;
  const changed = [...reports.values()].flatMap((report) => {
    const stored = view.volumes.get(report.name);
    const before = stored ? withoutStoredFields(stored) : emptyRow(report.name);
    const row = reportedRow(withoutHold(view, before, nodeId), {
      ...report,
      nodeId,
      nowMs: Math.floor(nowMs),
      wasRestored,
      storesTimes: managersRun(view, SIZE_TIMES.release),
    });
    return sameValue(before, row) ? [] : { row, version: stored?.version ?? 0 };
  });
  return {
    expects: changed.map(({ row, version }) => ({ table: 'volume', id: row.id, version })),
    changes: changed.map(({ row }) => put(row)),
  };
}

/** A node that reports to managers who stay can announce its own absence again. */
function withoutHold(view: StoreView, row: VolumeRow, nodeId: NodeId): VolumeRow {
  if (row.data?.nodeId !== nodeId) return row;
  const { isHeldBack, ...data } = row.data;
  return isHeldBack && !isQuorumDeparting(view) ? { ...row, data } : row;
}

function nothingUnder(name: string): ReportedVolume {
  return { name, asides: [] };
}

function emptyRow(id: string): VolumeRow {
  return { id, users: [], copies: [], outcomes: [] };
}

interface Received extends ReportedVolume {
  readonly nodeId: NodeId;
  readonly nowMs: number;
  /** The managers have continued from a backup, or by force. */
  readonly wasRestored: boolean;
  /** All managers can read when a size was measured. */
  readonly storesTimes: boolean;
}

function reportedRow(row: VolumeRow, report: Received): VolumeRow {
  const others = row.copies.filter(({ nodeId }) => nodeId !== report.nodeId);
  const copies = [...others, ...copyOf(row, report)].sort((a, b) => compareTexts(a.nodeId, b.nodeId));
  const reported = withEndedLosses(
    { ...withConfirmation(withRejoinedFormer(row, report), report), copies },
    report.nodeId,
    report.nowMs,
  );
  return withoutRemovedData(
    withOwnStatus(withMarks(withLogReport(withWitnessReport(reported, report), report), report), report),
    report,
  );
}

/** Records the newest mark of the data. The standby node has a newer one only if the managers have gone back in time. */
function withMarks(row: VolumeRow, { nodeId, folder, standbyMark }: Received): VolumeRow {
  const { data, standby } = row;
  const mark = nodeId === data?.nodeId ? folder?.mark : standbyMark;
  const isNewest = mark && isSameStamp(mark, data?.stamp) && isOlder(newestOf(row), mark);
  if (nodeId !== standby?.nodeId) return isNewest && nodeId === data?.nodeId ? { ...row, mark } : row;
  if (!isNewest) return row;
  return { ...row, mark, standby: { ...standby, mark, atMs: mark.atMs } };
}

/** A machine that has joined again reports the very folder that its former node had set aside. */
function withRejoinedFormer(row: VolumeRow, { nodeId, asides }: Received): VolumeRow {
  const { data } = row;
  if (data?.replacement?.former === undefined) return row;
  const { former } = data.replacement;
  const known = row.copies.find((copy) => copy.nodeId === former.nodeId)?.asides ?? [];
  const hasIt = known.some(
    (each) => each.generation === former.generation && asides.some((aside) => sameValue(aside, each)),
  );
  return hasIt
    ? { ...row, data: { ...data, replacement: { ...data.replacement, former: { ...former, nodeId } } } }
    : row;
}

function withConfirmation(row: VolumeRow, { nodeId, folder }: Received): VolumeRow {
  const { data } = row;
  return data?.nodeId === nodeId && isSameStamp(data.stamp, folder?.stamp)
    ? { ...row, data: confirmed(data) }
    : row;
}

function copyOf(row: VolumeRow, report: Received): VolumeCopy[] {
  const { nodeId, folder, asides, hasStandby, wasRestored, storesTimes } = report;
  const others = { nodeId, asides, ...(hasStandby && { hasStandby }) };
  if (folder === undefined) return asides.length === 0 && !hasStandby ? [] : [others];
  const stored = row.copies.find((copy) => copy.nodeId === nodeId)?.folder;
  const { stamp, labels, sizeBytes: _measured, measuredAtMs: _at, ...rest } = folder;
  const { sizeBytes, measuredAtMs } = settledSize(stored, folder, storesTimes);
  const labelled = row.copies.filter((copy) => copy.nodeId !== nodeId && copy.folder?.labels);
  const accepted = {
    ...rest,
    ...(stamp && (wasRestored || !claimsData(row, nodeId, folder)) && { stamp }),
    ...(sizeBytes !== undefined && { sizeBytes }),
    ...(measuredAtMs !== undefined && storesTimes && { measuredAtMs }),
    ...(labels && labelled.length < LABELLED_COPIES_MAX && { labels }),
  };
  return [{ ...others, folder: accepted }];
}

/**
 * Whether a node reports a generation that the managers have not given to it. The leader would follow that folder. Only managers
 * that have lost their last writes, by a restore or a forced new cluster, can have forgotten a generation.
 */
function claimsData({ data, operation }: VolumeRow, nodeId: NodeId, { stamp }: VolumeFolder): boolean {
  if (data === undefined || stamp?.uid !== data.stamp.uid) return false;
  return stamp.generation > data.stamp.generation && nodeId !== data.nodeId && nodeId !== operation?.nodeId;
}

/** Keeps the stored size of the same folder until it is measured again and has changed noticeably, or has become old. */
function settledSize(
  stored: VolumeFolder | undefined,
  reported: VolumeFolder,
  storesTimes: boolean,
): FolderSize {
  const { stamp, sizeBytes, measuredAtMs } = reported;
  if (stored?.sizeBytes === undefined || !sameValue(stored.stamp, stamp)) return reported;
  if (sizeBytes === undefined) return stored;
  // The first files count however small they are: a folder with files must not be shown as empty.
  const toleranceBytes =
    stored.sizeBytes === 0 ? 1 : Math.max(SIZE_BYTES_MIN, stored.sizeBytes * SIZE_SHARE_MIN);
  const ageMs =
    storesTimes && stamp && measuredAtMs ? Math.abs(measuredAtMs - (stored.measuredAtMs ?? 0)) : 0;
  return Math.abs(sizeBytes - stored.sizeBytes) >= toleranceBytes || ageMs >= SIZE_AGE_MS_MAX
    ? reported
    : stored;
}

function withOwnStatus(row: VolumeRow, { nodeId, status, nowMs }: Received): VolumeRow {
  const { operation } = row;
  if (status === undefined || operation?.nodeId !== nodeId) return row;
  return { ...row, operation: withStatus(operation, status, nowMs) };
}

function withoutRemovedData(row: VolumeRow, { nodeId, removed, nowMs }: Received): VolumeRow {
  const { data, operation } = row;
  if (data?.nodeId !== nodeId || !isSameStamp(data.stamp, removed)) return row;
  const needsData = operation !== undefined && operation.kind !== 'remove' && !replacesData(operation.kind);
  return withoutData(needsData ? withdrawn(row, 'the volume was removed on its node', nowMs) : row);
}
