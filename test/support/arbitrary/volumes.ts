import type * as assigned from '#proto/types/volumes/assigned.ts';
import type {
  BackupFailure,
  BackupSeries,
  ManagersBackup,
  RepositoryCheck,
} from '#proto/types/volumes/backup-state.ts';
import type { FirstStart } from '#proto/types/volumes/first-start.ts';
import type { Course } from '#proto/types/volumes/phases.ts';
import { COURSES } from '#proto/types/volumes/phases.ts';
import type * as types from '#proto/types/volumes/volume.ts';
import fc from '#test/support/fast-check.ts';
import {
  anyDatabaseLog,
  anyLogBase,
  anyLogCopy,
  anyLogReplay,
  anyLogServer,
  anyLogSource,
  anyLogTarget,
} from './database-log.ts';
import { anyId, count, flag, object, registryAuth, shortList, text, textMap, uint32 } from './specs.ts';

/* Random volumes: as they are stored, as nodes get them, and as nodes report them. */

export const anyFirstStart = object<FirstStart>(
  { state: fc.constantFrom('begun', 'finished', 'killed'), taskIds: shortList(anyId<'task'>()) },
  {
    service: text,
    stack: text,
    sinceMs: count,
    wasEmpty: flag,
    updateIds: shortList(anyId<'task'>()),
    isUpdate: flag,
  },
);

const nodeId = anyId<'node'>();
const kind = fc.constantFrom('move', 'backup', 'standby', 'failover', 'restore', 'reset', 'remove');
const step = fc.constantFrom('copy', 'stop', 'finish', 'upload');
const stamp = object<types.VolumeStamp>({ uid: text, generation: count }, {});
const mark = object<types.WriteMark>({ uid: text, generation: count, count, atMs: count }, {});
const series = object<BackupSeries>(
  { key: text, kept: uint32, expired: uint32, newestAtMs: count, previousAtMs: count },
  { missing: uint32, lost: uint32, lostAtMs: count },
);
const backup = object<types.VolumeBackup>(
  { id: text, atMs: count, sizeBytes: count },
  { repository: text, warning: text, isMissing: flag, lacksImages: flag, series, mark },
);
const users = shortList(
  object<types.VolumeUser>(
    { serviceId: anyId<'service'>(), isBound: flag },
    { slot: count, overlaps: fc.boolean() },
  ),
);
const restoreFrom = object<types.BackupChoice>(
  { volume: text },
  { backupId: text, asidePath: text, lossId: count },
);
const rewind = { kind: fc.constantFrom('restore', 'failover', 'reset'), atMs: count, asOfMs: count };
const replacement = object<types.Replacement>(
  { ...rewind, operationId: count },
  {
    isAutomatic: flag,
    hostname: text,
    holdsServices: flag,
    earlier: shortList(object<types.Rewind>(rewind, { isAutomatic: flag })),
    former: object<NonNullable<types.Replacement['former']>>({ nodeId, generation: count }, { mark }),
  },
);
const losses = shortList(
  object<types.WriteLoss>(
    {
      id: count,
      kind: rewind.kind,
      nodeId,
      nodeName: text,
      stamp,
      group: shortList(text),
      atMs: count,
      fromMs: count,
    },
    { untilMs: count, earlierCount: uint32, isAcknowledged: flag, mark },
  ),
);
const pendingLoad = object<types.PendingLoad>(
  { from: restoreFrom, interruptions: uint32 },
  { triedWith: text },
);
const load = object<types.LoadTasks>({ admitted: shortList(anyId<'task'>()) }, { taskId: anyId<'task'>() });
const data = object<types.VolumeData>(
  { stamp, state: fc.constantFrom('new', 'found', 'ready') },
  {
    nodeId,
    isAdopted: flag,
    movedFrom: nodeId,
    standbyId: count,
    isUnused: flag,
    isUnconfirmed: flag,
    isHeldBack: flag,
    isKept: flag,
    copyCheck: object<types.CopyCheck>(
      { sinceMs: count, witnesses: shortList(object<types.Witness>({}, { nodeId, count })) },
      {},
    ),
    newerCopy: object<types.NewerCopy>({ generation: count }, { nodeId }),
    replacement,
    pendingLoad,
  },
);
const folder = object<types.VolumeFolder>(
  {},
  { stamp, sizeBytes: count, measuredAtMs: count, labels: textMap, hasDriver: flag, mark, isOutdated: flag },
);
const asides = shortList(
  object<types.AsideFolder>(
    { path: text, generation: count, sinceMs: count },
    { untilMs: count, lossId: count, mark },
  ),
);
const status = object<types.OperationStatus>(
  { operationId: count, step, isDone: flag, copiedBytes: count, totalBytes: count },
  {
    error: text,
    backup,
    pauseMs: count,
    asOfMs: count,
    isInterrupted: flag,
    isLogDamaged: flag,
    mark,
    hostname: text,
  },
);
const standby = object<types.StandbyCopy>(
  { id: count, nodeId, atMs: count },
  {
    pauseMs: count,
    isFenced: flag,
    mark,
    chainId: text,
    writers: shortList(anyId<'service'>()),
  },
);
const base = object<types.OperationBase>(
  { id: count, nodeId, stamp, reason: text, startedAtMs: count, stepAtMs: count },
  { group: shortList(text), isForDeployment: flag },
);
const pausesWith = fc.array(text, { minLength: 1, maxLength: 3 });

function workOf(of: types.OperationKind, details = {}, course: Course = of) {
  const fields = { kind: fc.constant(of), step: fc.constantFrom(...COURSES[course]), ...details };
  return fc.record(fields) as fc.Arbitrary<types.OperationWork>;
}

const work = fc.oneof(
  workOf('move'),
  workOf('move', { bytesPerSecondMax: count }),
  workOf('backup'),
  workOf('backup', { pausesWith }, 'pausedBackup'),
  workOf('standby', { pausesWith, standby }),
  workOf('failover', { standby }),
  workOf('failover', { standby, replay: anyLogReplay }, 'replayedFailover'),
  workOf('restore', { restoreFrom }),
  workOf('restore', { restoreFrom, load }, 'loadDump'),
  workOf('backup', { pausesWith, base: anyLogBase }, 'pausedBackup'),
  workOf('restore', { restoreFrom, logTarget: anyLogTarget }, 'replayedRestore'),
  workOf('reset'),
  workOf('remove'),
  workOf('remove', { sparesData: fc.constant(true) }, 'removeCopies'),
);

function operationWith<More>(more: fc.Arbitrary<More>) {
  return fc.tuple(base, work, more).map(([a, b, c]) => ({ ...a, ...b, ...c }));
}

const outcome = object<types.VolumeOutcome>(
  { id: count, kind, nodeId, startedAtMs: count, endedAtMs: count, failures: uint32 },
  { error: text, isAutomatic: flag, failedNodeIds: shortList(nodeId) },
);

export const anyVolume = object<types.Volume>(
  {
    id: text,
    version: count,
    createdAtMs: count,
    updatedAtMs: count,
    users,
    copies: shortList(object<types.VolumeCopy>({ nodeId, asides }, { folder, hasStandby: flag })),
    outcomes: shortList(outcome),
  },
  {
    labels: textMap,
    data,
    operation: operationWith(
      object<types.OperationControl>(
        {},
        {
          status,
          isAutomatic: flag,
          isForced: flag,
          progressAtMs: count,
        },
      ),
    ),
    mark,
    lastBackup: backup,
    lastPause: object<types.LastPause>({ operationId: count, lengthMs: count, overruns: uint32 }, {}),
    backupSchedule: object<types.BackupSchedule>({ rule: text, sinceMs: count }, {}),
    standby,
    losses,
    log: anyDatabaseLog,
    servedAtMs: count,
    servedTaskIds: shortList(anyId<'task'>()),
    wasRemoved: flag,
    createdBy: text,
    firstStart: anyFirstStart,
    files: shortList(
      object<types.VolumeFiles>({ subpath: text, image: text }, { isPending: flag, isRestored: flag }),
    ),
    sharedLabels: textMap,
  },
);

const images = shortList(object<assigned.TaskImage>({ image: text }, { registryAuth }));

export const anyAssignedVolume = object<assigned.AssignedVolume>(
  { id: text, users, settings: textMap },
  {
    labels: textMap,
    data,
    mark,
    operation: operationWith(fc.record({ images })),
    losses,
    standby,
    log: anyDatabaseLog,
    logServer: anyLogServer,
  },
);

export const anyReportedVolume = object<assigned.ReportedVolume>(
  { name: text, asides },
  {
    folder,
    status,
    removed: stamp,
    standbyMark: mark,
    logSource: anyLogSource,
    logCopies: shortList(anyLogCopy),
    hasStandby: flag,
  },
);

export const anyManagersBackup = object<ManagersBackup>(
  {},
  { startedAtMs: count, last: backup, failure: object<BackupFailure>({ atMs: count, error: text }, {}) },
);

export const anyRepositoryChecks = shortList(
  object<RepositoryCheck>(
    { repository: text, cycleAtMs: count, partsRead: uint32 },
    {
      atMs: count,
      allReadAtMs: count,
      error: text,
      damage: text,
      rottenPacks: shortList(text),
      isRequested: flag,
    },
  ),
);
