import { ShoalError } from '#proto/base/errors.ts';
import type { CoreModules } from '../core-modules.ts';
import type { Execs } from '../execs/execs.ts';
import type { Container } from './container.ts';
import { emitContainer } from './container-events.ts';
import { imagesOf } from './record.ts';
import type { Starter } from './starter.ts';

type Modules = Pick<
  CoreModules,
  'containers' | 'events' | 'keptLogs' | 'log' | 'rootfs' | 'state' | 'volumes' | 'volumeDrivers'
>;

interface RemoverModules {
  readonly execs: Pick<Execs, 'forget'>;
  readonly starter: Pick<Starter, 'leftCluster'>;
}

/** Removes stopped containers with their files and anonymous volumes. */
export class Remover implements AsyncDisposable {
  readonly #core: Modules;
  readonly #underway = new Set<Promise<void>>();
  readonly #modules: RemoverModules;

  constructor(core: Modules, modules: RemoverModules) {
    this.#core = core;
    this.#modules = modules;
  }

  /** Removes a container. Does nothing if `--rm` has removed it in the meantime. */
  async remove(container: Container, volumes: boolean): Promise<void> {
    await container.lock.run(async () => {
      if (this.#core.containers.get(container.id) !== container) return;
      if (container.isRunning)
        throw new ShoalError(
          'CONFLICT',
          `cannot remove container "${container.name}": container is running: stop the container before removing or force remove`,
        );
      await this.removeLocked(container, volumes);
    });
  }

  /** Like `remove`, for callers that hold the container's lock. */
  async removeLocked(container: Container, volumes: boolean): Promise<void> {
    const { containers, events, keptLogs, rootfs, state } = this.#core;
    const { id, mounts } = container.spec;
    container.setRun({ ...container.run, status: 'removing' });
    this.#modules.execs.forget(container);
    await this.#modules.starter.leftCluster(container);
    keptLogs.keeper.keep(container.spec, rootfs.logPath(id));
    containers.remove(container);
    if (volumes)
      for (const { name, anonymous } of mounts)
        if (name && anonymous) this.#inBackground(this.#removeVolume(name));
    // After this line the container is removed. If the daemon crashes, the next one deletes the remaining files.
    state.deleteContainer(id);
    await state.committed();
    emitContainer(events, container, 'destroy');
    container.notifyRemoved();
    this.#inBackground(rootfs.remove(id, imagesOf(container.spec)));
  }

  #inBackground(work: Promise<void>): void {
    const noted = work
      .catch((error: unknown) =>
        this.#core.log.error('cannot delete the files of a removed container', { err: error }),
      )
      .finally(() => this.#underway.delete(noted));
    this.#underway.add(noted);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#underway);
  }

  /** Keeps the volume if another container uses it too (`--volumes-from`). */
  async #removeVolume(name: string): Promise<void> {
    const { volumes, volumeDrivers, log } = this.#core;
    try {
      // With `force`, the node would forget the volume of a plugin that does not answer.
      if (volumes.users(name).length === 0) await volumeDrivers.remove(name, !volumeDrivers.isInPlugin(name));
    } catch (error) {
      log.warn('cannot remove an anonymous volume', { volume: name, err: error });
    }
  }
}
