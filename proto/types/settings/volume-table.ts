import { PATH_PATTERNS, REPOSITORY, RETENTION } from './backup-types.ts';
import { FOLDER_SETTINGS } from './folder-table.ts';
import { nameOfA } from './http-types.ts';
import type { Setting } from './setting.ts';
import * as types from './value-types.ts';

const STANDBY_INTERVAL = types.orNever(types.duration('1s', '168h', '1m'));

/** Settings of a volume that may also be labels of the swarm, where they are the defaults for all volumes. */
export const INHERITED_SETTINGS = {
  onNodeLoss: {
    label: 'shoal.volume.on-node-loss',
    type: types.oneOf('wait', 'standby', 'restore', 'empty'),
    help: 'If its node is lost, tasks wait for the operator (default), or start elsewhere with the standby copy, the last backup or empty.',
  },
  nodeLossDelayMs: {
    label: 'shoal.volume.on-node-loss.after',
    type: types.duration('0s', '720h', '10m'),
    fallback: '10m',
    help: 'A node that has been down for this time is lost. With `standby`, the default is 0s.',
  },
  standbyEveryMs: {
    label: 'shoal.volume.standby',
    type: STANDBY_INTERVAL,
    help: 'Another node keeps a copy, which is renewed at this interval. With `on-node-loss=standby`, the default is 1m.',
  },
  pauseMsMax: {
    label: 'shoal.volume.pause-limit',
    type: types.duration('100ms', '2m', '2s'),
    fallback: '10s',
    help: 'A standby copy or backup fails if it would pause the tasks for longer.',
  },
  moveBytesPerSecondMax: {
    label: 'shoal.volume.move-rate',
    type: types.BYTE_RATE,
    help: 'A move or standby copy sends at most this much while the task runs.',
  },
  backupRepository: {
    label: 'shoal.backup.repository',
    type: REPOSITORY,
    help: 'Backups are written to this repository of restic.',
  },
  backupPasswordSecret: {
    label: 'shoal.backup.password-secret',
    type: types.plainText('the name of a secret'),
    help: "This secret has the password of the repository. A worker gets a volume's own password, but not the swarm's.",
  },
  backupKeysSecret: {
    label: 'shoal.backup.keys-secret',
    type: types.plainText('the name of a secret'),
    help: 'This secret has the keys of the storage, as lines such as AWS_ACCESS_KEY_ID=VALUE.',
  },
  backupSchedule: {
    label: 'shoal.backup.schedule',
    type: types.plainText('the five fields of crontab(5), a shortcut such as @daily, or never'),
    help: 'Backups start at these times, in UTC.',
  },
  backupKeep: {
    label: 'shoal.backup.keep',
    type: RETENTION,
    fallback: 'all',
    help: 'After a backup, older ones are deleted except for these.',
  },
  backupMode: {
    label: 'shoal.backup.mode',
    type: types.oneOf('pause', 'stop', 'live'),
    help: 'A backup pauses or stops the tasks briefly, or reads the files while they run. Default: stop; live with a command; pause with shoal.volume.database.',
  },
} as const satisfies Record<string, Setting>;

export const VOLUME_SETTINGS = {
  follows: {
    label: 'shoal.volume.follow',
    type: types.BOOLEAN,
    fallback: 'true',
    help: 'Tasks run where the data is. With false, a task on another node gets an empty volume, as suits a cache.',
  },
  allowsOverlap: {
    label: 'shoal.volume.overlap',
    type: types.BOOLEAN,
    fallback: 'false',
    help: 'The old and the new task of a start-first update may write to the volume at the same time.',
  },
  database: {
    label: 'shoal.volume.database',
    type: types.oneOf('postgres'),
    help: "Shoal follows this database's log. With a standby copy, a failover loses no transaction. With backups, a restore can return to any second.",
  },
  backupCommand: {
    label: 'shoal.backup.command',
    type: types.plainText('a shell command, such as those in docs/guides/dumps.md'),
    help: 'This command runs in the task before a backup reads the volume. If it fails, the backup has failed.',
  },
  restoreCommand: {
    label: 'shoal.backup.restore-command',
    type: types.plainText(
      'a shell command that fails at the first error, such as those in docs/guides/dumps.md',
    ),
    help: 'After a restore, this command runs in the first task once it is healthy. The task gets no traffic until it has succeeded.',
  },
  commandService: {
    label: 'shoal.backup.service',
    type: nameOfA('service'),
    help: 'The commands of backups and restores run in a task of this service.',
  },
  backupExcludes: {
    label: 'shoal.backup.exclude',
    type: PATH_PATTERNS,
    help: 'Backups leave these files and directories out.',
  },
  ...FOLDER_SETTINGS,
  ...INHERITED_SETTINGS,
} as const satisfies Record<string, Setting>;
