import type * as wire from '../gen/shoal.ts';
import type { BackupFailure, ManagersBackup, VolumeBackup } from '../types/volumes/backup-state.ts';
import { messageConverter, optional, text, uint64 } from './shape.ts';

export const backup = messageConverter<VolumeBackup, wire.VolumeBackup>('backup', {
  id: text,
  atMs: uint64,
  sizeBytes: uint64,
  repository: optional(text),
  warning: optional(text),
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
