import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { TaskId } from '#proto/types/ids.ts';
import type { BackupContents } from '#proto/types/volumes/contents.ts';
import { BACKUP_CONTENTS } from '#proto/types/volumes/contents.ts';
import { removeFile, replaceFile } from '../../core/linux/files/durable.ts';
import { maybeReadJson, maybeReadText } from '../../core/linux/files/maybe-read.ts';
import { syncFileSystem } from '../../core/linux/sys.ts';
import type { VolumeDisk } from '../disk.ts';

/** What has happened to restored files. It is stored beside them before it can happen, so each download begins without one. */
export interface LoadMark {
  readonly taskId: TaskId;
  readonly state: 'starting' | 'loading' | 'loaded';
}

export interface LoadMarks {
  read(volume: string): LoadMark | undefined;
  /** Returns what the restored backup had, if that is known. */
  contentsOf(volume: string): BackupContents | undefined;
  write(volume: string, mark: LoadMark): Promise<void>;
  /** Calls `load` if a restore without the phase `load` has left that due. */
  whenDue(volume: string, load: () => Promise<void>): Promise<void>;
}

/** Before release 0.6.0 of the node or the managers, this file says that the restore command has yet to succeed. */
export function oldMarkBeside(dataPath: string): string {
  return join(dirname(dataPath), 'restore-command-due');
}

export function contentsBeside(dataPath: string): string {
  return join(dirname(dataPath), 'restored-contents');
}

export function loadMarksOn(disk: Pick<VolumeDisk, 'dataPath'>): LoadMarks {
  const pathOf = (volume: string): string => join(dirname(disk.dataPath(volume)), 'load.json');
  return {
    read: (volume) => maybeReadJson(pathOf(volume)) as LoadMark | undefined,
    contentsOf: (volume) =>
      BACKUP_CONTENTS.find((word) => word === maybeReadText(contentsBeside(disk.dataPath(volume)))),
    async write(volume, mark) {
      if (mark.state === 'loaded') await syncFileSystem(disk.dataPath(volume));
      await replaceFile(pathOf(volume), `${JSON.stringify(mark)}\n`);
    },
    async whenDue(volume, load) {
      const path = oldMarkBeside(disk.dataPath(volume));
      if (!existsSync(path)) return;
      await load();
      await removeFile(path);
    },
  };
}
