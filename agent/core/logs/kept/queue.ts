import { existsSync, linkSync, mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { entryNames, maybeReadJson } from '../../linux/files/maybe-read.ts';
import { LogFile } from './log-file.ts';
import type { Stamp } from './stamps.ts';
import type { LoggedTask } from './tasks.ts';

/** A log file of a task. */
export interface FileKey {
  readonly taskId: string;
  /** See `LogFile.name`. */
  readonly name: Stamp;
}

/**
 * The log files that wait to be compressed: `TASK_NAME.log`, with the task in `TASK_NAME.json`. They are hard links, so neither
 * rotation nor the removal of a container waits for compression or can lose a line.
 */
export class LogQueue {
  readonly #folder: string;

  /** `folder` is that of all kept logs. */
  constructor(folder: string) {
    this.#folder = join(folder, 'queue');
  }

  /** Adds a file, unless it is empty or in the queue. Returns the added bytes. */
  add(task: LoggedTask, path: string): number {
    using file = LogFile.open(path);
    const name = file?.name();
    if (file === undefined || name === undefined) return 0;
    const key = { taskId: task.id, name };
    if (existsSync(this.pathOf(key))) return 0;
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
    writeFileSync(this.pathOf(key, 'json'), JSON.stringify(task));
    linkSync(path, this.pathOf(key));
    return file.size;
  }

  /** Returns the files of each task from the oldest to the newest. */
  list(ending = 'log'): FileKey[] {
    return entryNames(this.#folder)
      .sort()
      .flatMap((entry) => {
        const [, taskId = '', name = '', found] = /^([^_]+)_(.+)\.(\w+)$/.exec(entry) ?? [];
        return found === ending ? [{ taskId, name }] : [];
      });
  }

  pathOf({ taskId, name }: FileKey, ending = 'log'): string {
    return join(this.#folder, `${taskId}_${name}.${ending}`);
  }

  /** Returns 0 if the file has left the queue. */
  sizeOf(key: FileKey): number {
    return statSync(this.pathOf(key), { throwIfNoEntry: false })?.size ?? 0;
  }

  /** Returns undefined if the file has left the queue, or a power loss has emptied the record. */
  taskOf(key: FileKey): LoggedTask | undefined {
    return maybeReadJson(this.pathOf(key, 'json')) as LoggedTask | undefined;
  }

  remove(key: FileKey): void {
    for (const ending of ['log', 'json']) rmSync(this.pathOf(key, ending), { force: true });
  }

  /** Removes the records that a crash has left without their files. */
  removeLeftovers(): void {
    for (const key of this.list('json')) if (!existsSync(this.pathOf(key))) this.remove(key);
  }
}
