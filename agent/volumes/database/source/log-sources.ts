import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import type { LogSource } from '#proto/types/volumes/database-log.ts';
import { isSameStamp, type NamedMount } from '#proto/types/volumes/rules.ts';
import type { NodeFolder } from '../../../core/engine.ts';
import type { VolumeDisk } from '../../disk.ts';
import type { Objection } from '../../plan/admission.ts';
import { SourceKeeper, type SourceModules } from './source-keeper.ts';

export interface LogSourcesModules extends Omit<SourceModules, 'assigned' | 'disk'> {
  readonly disk: Pick<VolumeDisk, 'read' | 'watch'>;
  /** Returns the folder with the setting that `DatabaseTask.setWaiting` changes later. */
  readonly settingFolder: (waitsFor: () => string | undefined) => NodeFolder;
}

interface StartingTask {
  readonly id: TaskId;
  readonly serviceId: ServiceId;
}

/** The databases whose data this node has, as the sources of their logs. docs/design/volumes.md#the-log-of-a-database has the protocol. */
export class LogSources implements AsyncDisposable {
  readonly #modules: LogSourcesModules;
  readonly #keepers = new Map<string, SourceKeeper>();
  readonly #ending = new Set<Promise<void>>();
  readonly #watch: Disposable;
  #volumes: NodeAssignments['volumes'] = new Map();
  #isStopped = false;

  constructor(modules: LogSourcesModules) {
    this.#modules = modules;
    this.#watch = modules.disk.watch((name) => this.#keepers.get(name)?.wake());
  }

  /** A node that has lost the data leaves its server as it is: commits that wait must never be confirmed then. */
  assign({ self, volumes }: Pick<NodeAssignments, 'self' | 'volumes'>): void {
    const before = this.#volumes;
    if (volumes === before || this.#isStopped) return;
    this.#volumes = volumes;
    for (const [name, keeper] of this.#keepers) {
      const volume = volumes.get(name);
      const isSame =
        volume?.data?.nodeId === self.nodeId && isSameStamp(volume.data.stamp, keeper.volume.data?.stamp);
      if (isSame) keeper.assign(volume);
      else this.#end(name, keeper);
    }
    for (const [name, volume] of volumes) {
      if (volume.data?.nodeId !== self.nodeId || this.#keepers.has(name)) continue;
      if (volume.log === undefined && (before.has(name) || !this.#modules.records.has(name))) continue;
      const assigned = (): Pick<NodeAssignments, 'volumes'> => ({ volumes: this.#volumes });
      this.#keepers.set(name, new SourceKeeper(volume, { ...this.#modules, assigned }));
    }
  }

  report(name: string): LogSource | undefined {
    return this.#keepers.get(name)?.report();
  }

  /** Returns why a task may not start with these volumes now. The settings of a new server are unknown, so it starts only in `async`. */
  objection(bound: readonly AssignedVolume[], task: StartingTask): Objection | undefined {
    const held = bound.find(
      ({ id, log }) =>
        (log?.serviceId ?? task.serviceId) === task.serviceId &&
        this.#keepers.get(id)?.admits(task.id) === false,
    );
    return (
      held && {
        isFinal: false,
        reason: `waiting for the managers to release the commits of volume ${held.id}, or for a comparison with its log`,
      }
    );
  }

  /** Call this before a task gets its process. Returns the folder that the task needs. */
  async beforeStart(
    bound: readonly AssignedVolume[],
    task: StartingTask,
    mounts: readonly NamedMount[],
  ): Promise<NodeFolder | undefined> {
    const { log, settingFolder } = this.#modules;
    const labelled = mounts.find((mount) => isDatabase(mount, bound))?.source;
    for (const { id } of bound.filter(
      (each) => each.log?.serviceId === task.serviceId && each.id !== labelled,
    ))
      await this.#keepers
        .get(id)
        ?.removeSlots()
        .catch((err: unknown) => log.warn('cannot delete the slot of a database', { volume: id, err }));
    return labelled === undefined ? undefined : settingFolder(() => this.#keepers.get(labelled)?.waitsFor);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    this.#watch[Symbol.dispose]();
    for (const [name, keeper] of this.#keepers) this.#end(name, keeper);
    await Promise.all(this.#ending);
  }

  #end(name: string, keeper: SourceKeeper): void {
    this.#keepers.delete(name);
    const ending = keeper[Symbol.asyncDispose]().finally(() => this.#ending.delete(ending));
    this.#ending.add(ending);
  }
}

/** The spec decides, because the row may get its log later than the node gets the task. A mount without labels has those of its volume. */
function isDatabase({ source, readOnly, volume }: NamedMount, bound: readonly AssignedVolume[]): boolean {
  const own = volume?.labels ?? {};
  const labels = Object.keys(own).length > 0 ? own : (bound.find(({ id }) => id === source)?.labels ?? {});
  return !readOnly && volumeSettingsOf({ labels }).database !== undefined;
}
