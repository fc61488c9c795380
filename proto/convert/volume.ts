import { invalid } from '../base/errors.ts';
import type * as wire from '../gen/shoal.ts';
import type { NodeId, ServiceId, TaskId } from '../types/ids.ts';
import type * as assigned from '../types/volumes/assigned.ts';
import {
  type OperationPhase,
  PHASES,
  phasesOf,
  type StoredPhase,
  withStoredPhase,
} from '../types/volumes/phases.ts';
import type * as types from '../types/volumes/volume.ts';
import { SIZE_TIMES } from '../types/volumes/volume.ts';
import { backup, line, mark, stamp } from './backup.ts';
import { rowConverter } from './common.ts';
import { registryAuth } from './container-spec.ts';
import { databaseLog, logBase, logCopy, logReplay, logServer, logSource, logTarget } from './database-log.ts';
import { firstStart } from './first-start.ts';
import type { Converter } from './shape.ts';
import {
  flag,
  id,
  list,
  messageConverter,
  optional,
  optionalList,
  since,
  text,
  textMap,
  uint32,
  uint64,
  word,
} from './shape.ts';

const nodeId = id<NodeId>();
const kind = word<types.OperationKind>('operation on a volume', {
  move: true,
  backup: true,
  standby: true,
  failover: true,
  restore: true,
  reset: true,
  remove: true,
});

const step = word<StoredPhase>('step of an operation', {
  copy: true,
  stop: true,
  finish: true,
  upload: true,
  replay: true,
  load: true,
});

const standby = messageConverter<types.StandbyCopy, wire.StandbyCopy>('standby copy', {
  id: uint64,
  nodeId,
  atMs: uint64,
  pauseMs: optional(uint64),
  isFenced: optional(flag),
  mark: optional(mark),
  chainId: optional(text),
  writers: optional(optionalList(id<ServiceId>())),
});

const user = messageConverter<types.VolumeUser, wire.VolumeUser>('user of a volume', {
  serviceId: id<ServiceId>(),
  isBound: flag,
  slot: optional(uint64),
  overlaps: optional(flag),
});

const backupChoice = messageConverter<types.BackupChoice, wire.BackupChoice>('choice of a backup', {
  volume: text,
  backupId: optional(text),
  asidePath: optional(text),
  lossId: optional(uint64),
});

const former = messageConverter<NonNullable<types.Replacement['former']>, wire.FormerFolder>(
  'former directory',
  {
    nodeId,
    generation: uint64,
    mark: optional(mark),
  },
);

const rewindFields = {
  kind: word<types.Replacement['kind']>('replacement of data', {
    restore: true,
    failover: true,
    reset: true,
  }),
  atMs: uint64,
  asOfMs: uint64,
  isAutomatic: optional(flag),
};

const replacement = messageConverter<types.Replacement, wire.Replacement>('replacement of data', {
  ...rewindFields,
  operationId: uint64,
  earlier: optional(
    optionalList(messageConverter<types.Rewind, wire.Rewind>('earlier replacement', rewindFields)),
  ),
  former: optional(former),
  holdsServices: optional(flag),
  hostname: optional(text),
});

const loss = messageConverter<types.WriteLoss, wire.WriteLoss>('loss of writes', {
  id: uint64,
  kind: rewindFields.kind,
  nodeId,
  nodeName: text,
  stamp,
  group: list(text),
  atMs: uint64,
  fromMs: uint64,
  untilMs: optional(uint64),
  earlierCount: optional(uint32),
  isAcknowledged: optional(flag),
  mark: optional(mark),
});

const pendingLoad = messageConverter<types.PendingLoad, wire.PendingLoad>('dump to load', {
  from: backupChoice,
  interruptions: uint32,
  triedWith: optional(text),
});

const loadTasks = messageConverter<types.LoadTasks, wire.LoadTasks>('tasks of a load', {
  taskId: optional(id<TaskId>()),
  admitted: list(id<TaskId>()),
});

const copyCheck = messageConverter<types.CopyCheck, wire.CopyCheck>('check of copies', {
  sinceMs: uint64,
  witnesses: list(
    messageConverter<types.Witness, wire.Witness>('witness', {
      nodeId: optional(nodeId),
      count: optional(uint64),
    }),
  ),
});

const newerCopy = messageConverter<types.NewerCopy, wire.NewerCopy>('newer copy', {
  nodeId: optional(nodeId),
  generation: uint64,
});

const data = messageConverter<types.VolumeData, wire.VolumeData>('data of a volume', {
  stamp,
  state: word<types.VolumeState>('state of a volume', { new: true, found: true, ready: true }),
  nodeId: optional(nodeId),
  isAdopted: optional(flag),
  movedFrom: optional(nodeId),
  isUnused: optional(flag),
  isUnconfirmed: optional(flag),
  isHeldBack: optional(flag),
  isKept: optional(since({ release: '0.7.0', what: 'the kept older data of a volume' }, flag)),
  copyCheck: optional(copyCheck),
  newerCopy: optional(newerCopy),
  standbyId: optional(uint64),
  replacement: optional(replacement),
  pendingLoad: optional(pendingLoad),
});

const folder = messageConverter<types.VolumeFolder, wire.VolumeFolder>('directory of a volume', {
  stamp: optional(stamp),
  sizeBytes: optional(uint64),
  measuredAtMs: optional(since(SIZE_TIMES, uint64)),
  hasDriver: optional(flag),
  mark: optional(mark),
  isOutdated: optional(flag),
  labels: optional(textMap),
});

const aside = messageConverter<types.AsideFolder, wire.AsideFolder>('directory that was set aside', {
  path: text,
  generation: uint64,
  sinceMs: uint64,
  untilMs: optional(uint64),
  lossId: optional(uint64),
  mark: optional(mark),
});

const status = messageConverter<types.OperationStatus, wire.OperationStatus>('status of an operation', {
  operationId: uint64,
  step,
  isDone: flag,
  copiedBytes: uint64,
  totalBytes: uint64,
  error: optional(text),
  backup: optional(backup),
  pauseMs: optional(uint64),
  asOfMs: optional(uint64),
  isInterrupted: optional(flag),
  isLogDamaged: optional(flag),
  mark: optional(mark),
  hostname: optional(text),
});

const outcome = messageConverter<types.VolumeOutcome, wire.VolumeOutcome>('outcome of an operation', {
  id: uint64,
  kind,
  nodeId,
  startedAtMs: uint64,
  endedAtMs: uint64,
  error: optional(text),
  failures: uint32,
  failedNodeIds: optional(optionalList(nodeId)),
  isAutomatic: optional(flag),
});

const backupSchedule = messageConverter<types.BackupSchedule, wire.BackupSchedule>('schedule of backups', {
  rule: text,
  sinceMs: uint64,
});

const lastPause = messageConverter<types.LastPause, wire.LastPause>('last pause', {
  operationId: uint64,
  lengthMs: uint64,
  overruns: uint32,
});

const taskImage = messageConverter<assigned.TaskImage, wire.TaskImage>('image of a task', {
  image: text,
  registryAuth: optional(registryAuth),
});

const VOLUME_FIELDS = {
  id: text,
  users: list(user),
  labels: optional(textMap),
  data: optional(data),
  mark: optional(mark),
  losses: optional(optionalList(loss)),
  standby: optional(standby),
  log: optional(databaseLog),
};
const COPY_FIELDS = {
  folder: optional(folder),
  asides: list(aside),
  hasStandby: optional(flag),
};
const OPERATION_FIELDS = {
  id: uint64,
  kind,
  step,
  nodeId,
  stamp,
  reason: text,
  startedAtMs: uint64,
  stepAtMs: uint64,
  bytesPerSecondMax: optional(uint64),
  restoreFrom: optional(backupChoice),
  isForDeployment: optional(flag),
  group: optional(optionalList(text)),
  load: optional(loadTasks),
  sparesData: optional(flag),
  pausesWith: optional(optionalList(text)),
  standby: optional(standby),
  replay: optional(logReplay),
  base: optional(logBase),
  logTarget: optional(logTarget),
};

const copy = messageConverter<types.VolumeCopy, wire.VolumeCopy>('copy of a volume', {
  nodeId,
  ...COPY_FIELDS,
});

/** An operation as it is stored and sent: all kinds share their fields and the names of their phases. */
interface Flat extends types.OperationBase, Partial<types.OperationDetails> {
  readonly kind: types.OperationKind;
  readonly step: StoredPhase;
}

const NEEDED: { readonly [Kind in types.OperationKind]?: readonly (keyof types.OperationDetails)[] } = {
  standby: ['pausesWith', 'standby'],
  failover: ['standby'],
  restore: ['restoreFrom'],
};

function byKind<More, Wire>(
  flat: Converter<Flat & More, Wire>,
): Converter<types.OperationBase & types.OperationWork & More, Wire> {
  type Operation = types.OperationBase & types.OperationWork & More;
  const flatten = (operation: Operation) => withStoredPhase(operation) as Flat & More;
  return {
    toWire: (operation) => flat.toWire(flatten(operation)),
    needOf: (operation) => flat.needOf?.(flatten(operation)),
    fromWire(message) {
      const stored = flat.fromWire(message);
      return { ...stored, step: checkedPhaseOf(stored) } as Operation;
    },
  };
}

function checkedPhaseOf(stored: Flat): OperationPhase {
  const missing = NEEDED[stored.kind]?.find((field) => stored[field] === undefined);
  if (missing !== undefined) throw invalid(`the ${stored.kind} of a volume lacks its field ${missing}`);
  const found = phasesOf(stored).find((each) => PHASES[each].stored === stored.step);
  if (found === undefined) throw invalid(`the ${stored.kind} of a volume has no step ${stored.step}`);
  return found;
}

const operation = messageConverter<Flat & types.OperationControl, wire.VolumeOperation>(
  'operation on a volume',
  {
    ...OPERATION_FIELDS,
    status: optional(status),
    isAutomatic: optional(flag),
    isForced: optional(flag),
    progressAtMs: optional(uint64),
  },
);

const assignedOperation = messageConverter<Flat & assigned.OperationImages, wire.AssignedOperation>(
  'operation on a volume',
  { ...OPERATION_FIELDS, images: list(taskImage) },
);

const files = messageConverter<types.VolumeFiles, wire.VolumeFiles>('files of a volume', {
  subpath: text,
  image: text,
  isPending: optional(flag),
  isRestored: optional(flag),
});

export const volume = rowConverter<types.Volume, wire.Volume>('volume', {
  ...VOLUME_FIELDS,
  copies: list(copy),
  operation: optional(byKind<types.OperationControl, wire.VolumeOperation>(operation)),
  outcomes: list(outcome),
  lastBackup: optional(backup),
  backupSchedule: optional(backupSchedule),
  lastPause: optional(lastPause),
  servedAtMs: optional(uint64),
  servedTaskIds: optional(optionalList(id<TaskId>())),
  wasRemoved: optional(flag),
  createdBy: optional(text),
  firstStart: optional(firstStart),
  files: optional(optionalList(files)),
  sharedLabels: optional(textMap),
});

export const assignedVolume = messageConverter<assigned.AssignedVolume, wire.AssignedVolume>('volume', {
  ...VOLUME_FIELDS,
  settings: textMap,
  logServer: optional(logServer),
  operation: optional(byKind<assigned.OperationImages, wire.AssignedOperation>(assignedOperation)),
});

export const reportedVolume = messageConverter<assigned.ReportedVolume, wire.ReportedVolume>('volume', {
  name: text,
  ...COPY_FIELDS,
  status: optional(status),
  removed: optional(stamp),
  standbyMark: optional(mark),
  logSource: optional(logSource),
  logCopies: optional(optionalList(logCopy)),
});

export const repositoryAccess = messageConverter<assigned.RepositoryAccess, wire.RepositoryAccess>(
  'repository',
  {
    repository: text,
    password: text,
    env: textMap,
    uncommentedEnv: optional(textMap),
    clusterId: text,
    epoch: uint32,
    line: optional(line),
    hasBackups: flag,
    mayCreate: flag,
    volumesElsewhere: optional(optionalList(text)),
    hostname: optional(text),
    rottenPacks: list(text),
  },
);
