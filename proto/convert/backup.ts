import type * as wire from '../gen/shoal.ts';
import type {
  Ancestor,
  BackupFailure,
  BackupSeries,
  Line,
  ManagersBackup,
  RepositoryCheck,
  VolumeBackup,
} from '../types/volumes/backup-state.ts';
import type { StorageRun } from '../types/volumes/connections.ts';
import type { VolumeStamp, WriteMark } from '../types/volumes/volume.ts';
import {
  flag,
  list,
  messageConverter,
  optional,
  optionalList,
  optionalTextList,
  text,
  uint32,
  uint64,
} from './shape.ts';

const series = messageConverter<BackupSeries, wire.BackupSeries>('series of backups', {
  key: text,
  kept: uint32,
  expired: uint32,
  newestAtMs: uint64,
  previousAtMs: uint64,
  missing: optional(uint32),
  lost: optional(uint32),
  lostAtMs: optional(uint64),
});

export const stamp = messageConverter<VolumeStamp, wire.VolumeStamp>('stamp of a volume', {
  uid: text,
  generation: uint64,
});

export const mark = messageConverter<WriteMark, wire.WriteMark>('mark of a volume', {
  uid: text,
  generation: uint64,
  count: uint64,
  atMs: uint64,
});

export const backup = messageConverter<VolumeBackup, wire.VolumeBackup>('backup', {
  id: text,
  atMs: uint64,
  sizeBytes: uint64,
  repository: optional(text),
  warning: optional(text),
  isMissing: optional(flag),
  lacksImages: optional(flag),
  series: optional(series),
  mark: optional(mark),
});

const failure = messageConverter<BackupFailure, wire.BackupFailure>('failure of a backup', {
  atMs: uint64,
  error: text,
});

export const managersBackup = messageConverter<ManagersBackup, wire.ManagersBackup>(
  'backup of the managers',
  {
    startedAtMs: optional(uint64),
    last: optional(backup),
    failure: optional(failure),
  },
);

export const repositoryChecks = optionalList(
  messageConverter<RepositoryCheck, wire.RepositoryCheck>('check of a repository', {
    repository: text,
    cycleAtMs: uint64,
    partsRead: uint32,
    atMs: optional(uint64),
    allReadAtMs: optional(uint64),
    error: optional(text),
    damage: optional(text),
    rottenPacks: optional(optionalTextList),
    isRequested: optional(flag),
  }),
);

export const storageRuns = messageConverter<{ readonly runs: readonly StorageRun[] }, wire.StorageRuns>(
  'runs of restic',
  {
    runs: list(
      messageConverter<StorageRun, wire.StorageRun>('run of restic', {
        id: uint64,
        repository: text,
        isBrief: flag,
        connections: uint32,
      }),
    ),
  },
);

const ancestor = messageConverter<Ancestor, wire.Ancestor>('ancestor of a cluster', {
  epoch: uint32,
  id: optional(text),
  stateAtMs: uint64,
  untilMs: optional(uint64),
});

export const line = messageConverter<Line, wire.Line>('line of a cluster', {
  id: text,
  ancestors: list(ancestor),
  isChosen: optional(flag),
  sinceMs: optional(uint64),
});
