import { closeSync, constants, openSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import type { ConditionReporter } from '#proto/base/conditions.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { DamageNotes } from './damage-notes.ts';
import { type SpaceCondition, spaceCondition } from './disk-space.ts';
import type { Reserve } from './reserve.ts';

export interface DataRootWatchModules {
  readonly clock: Pick<Clock, 'timer'>;
  readonly conditions: ConditionReporter;
  readonly reserve: Reserve;
  readonly damage: Pick<DamageNotes, 'summary'>;
}

const CHECK_EVERY_MS = 2_000;
/** Errors of a file system that is read-only, or that the kernel has shut down after a failure of its disk. */
const UNWRITABLE = ['EROFS', 'EIO', 'EPERM', 'EUCLEAN'];

/** Sets and clears the conditions of the data root, and keeps the reserve filled. */
export class DataRootWatch implements Disposable {
  readonly #dataRoot: string;
  readonly #modules: DataRootWatchModules;
  #space: SpaceCondition['kind'] | undefined;
  #cancel: () => void = () => undefined;

  constructor(dataRoot: string, modules: DataRootWatchModules) {
    this.#dataRoot = dataRoot;
    this.#modules = modules;
    this.#repeat();
  }

  [Symbol.dispose](): void {
    this.#cancel();
  }

  #repeat(): void {
    const { clock, conditions, damage } = this.#modules;
    this.#cancel = clock.timer(CHECK_EVERY_MS, () => this.#repeat());
    this.checkDisk();
    const damaged = damage.summary();
    if (damaged === undefined) conditions.clear('FileDamaged');
    else conditions.set('FileDamaged', damaged);
  }

  /** Updates the conditions of the disk now. */
  checkDisk(): void {
    const { conditions } = this.#modules;
    try {
      this.#tryWriting();
      this.#checkSpace();
      conditions.clear('DiskReadOnly');
    } catch (error) {
      if (isUnwritable(error)) conditions.set('DiskReadOnly', unwritableText(this.#dataRoot, error));
    }
  }

  /**
   * Throws if the file system cannot be written. Opening a file for writing shows that without waking the disk. The mount
   * table would not show a file system that the kernel has shut down.
   */
  #tryWriting(): void {
    closeSync(openSync(join(this.#dataRoot, 'engine/lock'), constants.O_WRONLY | constants.O_CREAT, 0o600));
  }

  #checkSpace(): void {
    const { conditions, reserve } = this.#modules;
    const stats = statfsSync(this.#dataRoot);
    const [before, found] = [this.#space, spaceCondition(this.#dataRoot, stats, this.#space)];
    this.#space = found?.kind;
    if (found?.kind !== 'DiskFull') reserve.refill(stats);
    // The disk has just become full. A manager needs space to store this condition and the rescheduling of the node's tasks.
    else if (before !== 'DiskFull') reserve.freeDiskSpace('state');
    if (found !== undefined) conditions.set(found.kind, found.message);
    if (before !== undefined && before !== found?.kind) conditions.clear(before);
  }
}

function isUnwritable(error: unknown): boolean {
  return UNWRITABLE.includes((error as NodeJS.ErrnoException).code ?? '');
}

export function unwritableText(folder: string, error: unknown): string {
  return `${folder} cannot be written (${messageOf(error)}): see "dmesg" for failures of the disk, repair its file system and mount it writable`;
}
