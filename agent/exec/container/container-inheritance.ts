import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Predecessor } from '#proto/types/assignments.ts';
import { writableFilesOf } from '#proto/types/file-origins.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';
import type { Inheritance } from '../../core/containers/inheritance.ts';
import type { Containers } from '../../core/engine.ts';
import type { TaskContext } from '../executor.ts';

/** The managers may move a replica until they learn of its first write. */
const CHECK_EVERY_MS = 2_000;

export interface ContainerInheritanceModules {
  readonly clock: Pick<Clock, 'sleep'>;
  readonly containers: Pick<Containers, 'withLabel'>;
  readonly inheritance: Pick<Inheritance, 'pass' | 'writtenFiles'>;
}

/** Gives a task's container the files of its predecessor, and reports writes to its bound files. */
export class ContainerInheritance {
  readonly #modules: ContainerInheritanceModules;
  readonly #hasWritableFiles: boolean;
  #predecessor: Predecessor | undefined;
  /** The node on which the files were when the task started without them. */
  #leftOn: string | undefined;

  constructor({ revision }: TaskContext, modules: ContainerInheritanceModules) {
    this.#modules = modules;
    this.#hasWritableFiles = writableFilesOf(revision).length > 0;
  }

  set(predecessor: Predecessor | undefined): void {
    this.#predecessor = predecessor;
  }

  /** Must come right before the start: the managers look for the files in the last container that was started. */
  async takeOver(id: string): Promise<void> {
    if (this.#predecessor === undefined) return;
    const { taskId, isRestart = false, volumePaths = [], writtenFilesOn } = this.#predecessor;
    const [before] = this.#modules.containers.withLabel(TASK_LABEL, taskId);
    if (before === undefined) this.#leftOn = writtenFilesOn;
    else
      await this.#modules.inheritance
        .pass(before.id, id, { layer: isRestart, volumePaths })
        .catch((cause: unknown) => {
          throw new Error(`cannot take over the files of ${before.name}: ${messageOf(cause)}`, { cause });
        });
  }

  /** Calls `changed` at the first write to a bound file. Rejects when the signal aborts. */
  async watch(id: string, changed: () => void, signal: AbortSignal): Promise<void> {
    if (!this.#hasWritableFiles) return;
    const { clock, inheritance } = this.#modules;
    while (inheritance.writtenFiles(id).length === 0) await clock.sleep(CHECK_EVERY_MS, signal);
    changed();
  }

  info(id: string): { readonly hasWrittenFiles: boolean; readonly warnings: string[] } {
    const written = this.#hasWritableFiles ? this.#modules.inheritance.writtenFiles(id) : [];
    const conflicts = written.filter(({ isConflict }) => isConflict).map(({ destination }) => destination);
    return {
      hasWrittenFiles: written.length > 0,
      warnings: [
        ...(conflicts.length > 0 ? [conflictText(conflicts)] : []),
        ...(this.#leftOn === undefined ? [] : [lossText(this.#leftOn)]),
      ],
    };
  }
}

function conflictText(paths: readonly string[]): string {
  return `both a task and the project have changed ${paths.join(', ')}. The task's version stays. For the project's, write it to that path in the container, and restart the service.`;
}

function lossText(node: string): string {
  return `the task has the project's version of its bound files. The changes of the task before it were left on ${node}.`;
}
