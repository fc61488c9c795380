import { mkdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ShoalError } from '#proto/base/errors.ts';
import type { Container } from '../containers/container.ts';
import { emitContainer } from '../containers/container-events.ts';
import { userNamespaceOf } from '../containers/namespaces.ts';
import type { CoreModules } from '../core-modules.ts';
import { chunksOf } from '../image/blobs.ts';
import { removeMountFolder, unmountIfMountedAsync } from '../linux/files/mounts.ts';
import { removeLargeFile } from '../linux/files/stream-file.ts';
import type { ProcessRef } from '../linux/processes/process.ts';
import { randomId } from '../names.ts';
import type { PathStat } from './archive-entries.ts';
import { receiveArchive } from './archive-files.ts';
import type { ContainerView, ENDED } from './helpers/container-view.ts';
import type { FileChange } from './helpers/copy-jobs.ts';
import { wholeSources } from './mount-sources.ts';

type Modules = Pick<
  CoreModules,
  'opts' | 'containers' | 'events' | 'helpers' | 'random' | 'rootfs' | 'userNamespace' | 'volumeDrivers'
>;

/** Runs a job on a path of a container. `subject` describes the path and the container for error messages. */
type ViewJob<T> = (subject: string, args: { view: ContainerView; path: string }) => Promise<T | typeof ENDED>;

/** Maximum wait for a container's state to reflect that its process has exited. */
const END_MS_MAX = 60_000;

/** Copies files into and out of containers, and lists their changes. Helper processes do the work. */
export class ContainerFiles {
  readonly #modules: Modules;

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  async changes(idOrName: string): Promise<FileChange[]> {
    const { containers, helpers, rootfs } = this.#modules;
    const { spec } = containers.find(idOrName);
    const layers = { upper: rootfs.upper(spec.id), lowers: rootfs.layers(spec.imageId) };
    return await helpers.run(`changes of container ${idOrName}`, 'changes', layers);
  }

  async stat(idOrName: string, path: string): Promise<PathStat> {
    const { containers, helpers } = this.#modules;
    const container = containers.find(idOrName);
    return await this.#inView(container, idOrName, path, (subject, args) =>
      helpers.run(subject, 'stat', args),
    );
  }

  /** Returns the tar archive of a path and the metadata of the path. */
  async read(idOrName: string, path: string): Promise<{ stat: PathStat; archive: AsyncIterable<Buffer> }> {
    const { containers, events, helpers } = this.#modules;
    const container = containers.find(idOrName);
    const { result: stat, archive } = await this.#throughFile((file) =>
      this.#inView(container, idOrName, path, (subject, args) =>
        helpers.run(subject, 'read', { ...args, file }),
      ),
    );
    emitContainer(events, container, 'archive-path');
    return { stat, archive };
  }

  /** Returns the tar archive of a container's root file system, without its mounts. */
  async export(idOrName: string): Promise<AsyncIterable<Buffer>> {
    const { containers, events } = this.#modules;
    const container = containers.find(idOrName);
    const { archive } = await this.#throughFile((file) => this.#exportTo(file, container, idOrName));
    emitContainer(events, container, 'export');
    return archive;
  }

  async #exportTo(file: string, container: Container, name: string): Promise<void> {
    const { helpers, rootfs } = this.#modules;
    const {
      spec,
      run: { init },
    } = container;
    const subject = `files of container ${name}`;
    if (!container.hasProcess || !init)
      return await rootfs.withView(spec.id, spec.imageId, this.#view(), (root) =>
        helpers.run(subject, 'export', { root, file }),
      );
    const idMaps = userNamespaceOf(spec, this.#modules)?.maps;
    if ((await helpers.run(subject, 'exportRunning', { init, idMaps, file })) !== 'ended') return;
    await exitRecorded(container, init, name);
    await this.#exportTo(file, container, name);
  }

  /**
   * Unpacks a tar archive, compressed or not, into a folder of a container. `toUser`: all files belong to the
   * container's user (`docker cp -a`), not to the owners in the archive.
   */
  async write(
    idOrName: string,
    path: string,
    archive: AsyncIterable<Uint8Array>,
    { keepKinds, toUser = false }: { keepKinds: boolean; toUser?: boolean },
  ): Promise<void> {
    const { containers, events, helpers } = this.#modules;
    const container = containers.find(idOrName);
    const { config, hostConfig, mounts } = container.spec;
    const users = userNamespaceOf(container.spec, this.#modules);
    const opts = {
      file: this.#temporary(),
      keepKinds,
      user: toUser ? config.User : undefined,
      mounts,
      readonlyRootfs: hostConfig.ReadonlyRootfs ?? false,
      ...(users && { folderOwner: users.root }),
    };
    try {
      await receiveArchive(opts.file, archive);
      await this.#inView(container, idOrName, path, (subject, args) =>
        helpers.run(subject, 'write', { ...args, ...opts }),
      );
    } finally {
      await removeLargeFile(opts.file);
    }
    emitContainer(events, container, 'extract-to-dir');
  }

  /** Lets `write` create an archive in a temporary file, and returns its content. */
  async #throughFile<T>(
    write: (file: string) => Promise<T>,
  ): Promise<{ result: T; archive: AsyncIterable<Buffer> }> {
    const file = this.#temporary();
    try {
      return { result: await write(file), archive: readOnce(file) };
    } catch (error) {
      await rm(file, { force: true });
      throw error;
    }
  }

  #temporary(): string {
    const folder = join(this.#modules.opts.dataRoot, 'tmp');
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    return join(folder, randomId(this.#modules.random));
  }

  #view(): string {
    return join(this.#modules.opts.execRoot, 'v', randomId(this.#modules.random).slice(0, 16));
  }

  /** Runs a job on the container's file system as its processes see it. `name`: the name or id in the request. */
  async #inView<T>(container: Container, name: string, path: string, job: ViewJob<T>): Promise<T> {
    const { init } = container.run;
    const idMaps = userNamespaceOf(container.spec, this.#modules)?.maps;
    const run = (files: ContainerView['files']): Promise<T | typeof ENDED> =>
      job(`${path} in container ${name}`, { view: { container: name, idMaps, files }, path });
    const result =
      container.hasProcess && init ? await run({ init }) : await this.#withMounted(container, run);
    if (result !== 'ended') return result;
    await exitRecorded(container, init, name);
    return await this.#inView(container, name, path, job);
  }

  async #withMounted<T>(
    { spec }: Container,
    work: (files: ContainerView['files']) => Promise<T>,
  ): Promise<T> {
    const { rootfs, volumeDrivers } = this.#modules;
    const users = userNamespaceOf(spec, this.#modules);
    const folder = this.#view();
    const target = join(folder, 'rootfs');
    mkdirSync(target, { recursive: true });
    try {
      const mounts = await volumeDrivers.use(spec.mounts, folder);
      await rootfs.mount(spec.id, spec.imageId, target, users);
      const binds = wholeSources({ containerId: spec.id, mounts, folder }, { rootfs, users }).map(
        ({ path, point: { subpath, destination, rw } }) => ({ source: path, subpath, destination, rw }),
      );
      return await work({ rootfs: target, binds });
    } finally {
      await volumeDrivers.release(spec.mounts, folder);
      // Unmount asynchronously, because it syncs the whole file system that holds the writable layer.
      await unmountIfMountedAsync(target);
      removeMountFolder(folder);
    }
  }
}

/** Resolves when the container's state shows that the process `init` has ended. */
async function exitRecorded(container: Container, init: ProcessRef | undefined, name: string): Promise<void> {
  const hasEnded = (): boolean => container.run.init !== init || !container.hasProcess;
  await container.waitUntil(hasEnded, AbortSignal.timeout(END_MS_MAX)).catch(() => {
    throw new ShoalError(
      'CONFLICT',
      `container ${name} is ending, and its files cannot be reached: try again`,
    );
  });
}

/** Yields the content of a file, then removes the file, even if the reader stops early. */
async function* readOnce(file: string): AsyncGenerator<Buffer> {
  try {
    yield* chunksOf(file);
  } finally {
    await removeLargeFile(file);
  }
}
