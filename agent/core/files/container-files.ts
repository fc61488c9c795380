import {
  createWriteStream,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  statSync,
  writeSync,
} from 'node:fs';
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline as pipelineOf } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { ShoalError } from '#proto/base/errors.ts';
import type { Container } from '../containers/container.ts';
import { emitContainer } from '../containers/container-events.ts';
import { mountSourceOf, userNamespaceOf } from '../containers/namespaces.ts';
import type { ContainerSpec } from '../containers/record.ts';
import { suspend } from '../containers/suspension.ts';
import { cgroupOf } from '../execs/usage.ts';
import { chunksOf } from '../image/blobs.ts';
import { TarReader } from '../image/tar/reader.ts';
import { isWhiteout } from '../image/tree/attributes.ts';
import { TreeWriter } from '../image/tree/tree-writer.ts';
import { makeSlave, unmountUnder } from '../linux/files/mounts.ts';
import { pathInRoot } from '../linux/files/root-path.ts';
import { freeingBuffers } from '../linux/memory.ts';
import { rootOf } from '../linux/processes/process.ts';
import type { UserNamespace } from '../linux/security/user-namespace.ts';
import { MS, mount } from '../linux/sys.ts';
import { randomId } from '../names.ts';
import { resolveUser } from '../oci/user.ts';
import type { EngineParts } from '../parts.ts';
import { accountsIn } from './accounts.ts';
import {
  archiveAt,
  archiveOfRoot,
  folderAt,
  type Owner,
  type PathStat,
  pathStat,
  refusingTypeChanges,
  withHostOwners,
  withOwner,
} from './archive-entries.ts';
import { mountImages } from './image-mounts.ts';

/** A changed file of a container, as `docker diff` shows it. */
export interface FileChange {
  readonly Path: string;
  /** 0 modified, 1 added, 2 deleted. */
  readonly Kind: 0 | 1 | 2;
}

type Parts = Pick<
  EngineParts,
  'opts' | 'cgroups' | 'clock' | 'containers' | 'events' | 'random' | 'rootfs' | 'userNamespace' | 'volumes'
>;

/** Copies files into and out of containers, and lists their changes. */
export class ContainerFiles {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  changes(idOrName: string): FileChange[] {
    const { spec } = this.#parts.containers.find(idOrName);
    const { rootfs } = this.#parts;
    return [...changesIn(rootfs.upper(spec.id), rootfs.layers(spec.imageId), '')];
  }

  stat(idOrName: string, path: string): Promise<PathStat> {
    const container = this.#parts.containers.find(idOrName);
    return this.#withRoot(container, async (folder) => pathStat({ folder, container: idOrName }, path));
  }

  /** Returns the tar archive of a path and the metadata of the path. */
  async read(idOrName: string, path: string): Promise<{ stat: PathStat; archive: AsyncIterable<Buffer> }> {
    const container = this.#parts.containers.find(idOrName);
    const file = this.#temporary();
    const stat = await this.#withRoot(container, async (folder) => {
      const idMaps = userNamespaceOf(container.spec, this.#parts)?.maps;
      const root = { folder, container: idOrName, idMaps };
      await writeAll(file, archiveAt(root, path));
      return pathStat(root, path);
    });
    emitContainer(this.#parts.events, container, 'archive-path');
    return { stat, archive: readOnce(file) };
  }

  /** Returns the tar archive of a container's root file system, without its mounts. */
  async export(idOrName: string): Promise<AsyncIterable<Buffer>> {
    const container = this.#parts.containers.find(idOrName);
    const { rootfs } = this.#parts;
    const { id, imageId } = container.spec;
    const file = this.#temporary();
    await rootfs.withView(id, imageId, this.#view(), (root) => writeAll(file, archiveOfRoot(root)));
    emitContainer(this.#parts.events, container, 'export');
    return readOnce(file);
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
    const container = this.#parts.containers.find(idOrName);
    const file = this.#temporary();
    try {
      await pipeline(freeingBuffers(archive), createWriteStream(file, { mode: 0o600 }));
      await this.#withRoot(container, (folder) => {
        const target = folderAt({ folder, container: idOrName }, path);
        requireWritable(container.spec, target.slice(folder.length));
        const { User } = container.spec.config;
        return unpack(file, target, {
          keepKinds,
          owner: toUser && User ? resolveUser(User, [], accountsIn(folder)) : undefined,
          users: userNamespaceOf(container.spec, this.#parts),
        });
      });
    } finally {
      await rm(file, { force: true });
    }
    emitContainer(this.#parts.events, container, 'extract-to-dir');
  }

  #temporary(): string {
    const folder = join(this.#parts.opts.dataRoot, 'tmp');
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    return join(folder, randomId(this.#parts.random));
  }

  #view(): string {
    return join(this.#parts.opts.execRoot, 'v', randomId(this.#parts.random).slice(0, 16));
  }

  /**
   * Gives `work` the container's file system as its processes see it. The processes are suspended meanwhile: one of
   * them could replace a folder by a symbolic link and so redirect a write to a file outside the container.
   */
  async #withRoot<T>(container: Container, work: (root: string) => Promise<T>): Promise<T> {
    const { init } = container.run;
    if (!container.hasProcess || init === undefined) return this.#withMounted(container, work);
    {
      using _suspension = await suspend(container, cgroupOf(this.#parts, container));
      const root = rootOf(init.pid);
      if (existsSync(root)) return await work(root);
    }
    // The process has ended, and the container's state does not show it yet.
    const { signal } = new AbortController();
    await container.waitUntil(() => container.run.init !== init || !container.hasProcess, signal);
    return this.#withRoot(container, work);
  }

  async #withMounted<T>(container: Container, work: (root: string) => Promise<T>): Promise<T> {
    const { spec } = container;
    const { rootfs, volumes } = this.#parts;
    const users = userNamespaceOf(spec, this.#parts);
    const target = this.#view();
    const images = this.#view();
    mkdirSync(target, { recursive: true });
    const names = spec.mounts.flatMap(({ name }) => name ?? []);
    for (const name of names) volumes.use(name, spec.id);
    try {
      await rootfs.mount(spec.id, spec.imageId, target, users);
      const mounts = [
        ...hostMounts(spec, users),
        ...mountImages(spec.mounts, images, { rootfs, users }),
      ].sort((a, b) => a.destination.length - b.destination.length);
      for (const { source, destination } of mounts) {
        const place = pathInRoot(target, destination);
        if (!isFolder(source)) continue;
        mkdirSync(place, { recursive: true });
        mount(source, place, '', MS.BIND | MS.REC);
        makeSlave(place);
      }
      return await work(target);
    } finally {
      for (const folder of [target, images]) {
        unmountUnder(folder);
        await rm(folder, { recursive: true, force: true });
      }
      for (const name of names) volumes.release(name, spec.id);
    }
  }
}

/** Returns source and destination of the binds and volumes of a container. */
function hostMounts(
  { mounts }: ContainerSpec,
  users: UserNamespace | undefined,
): { source: string; destination: string }[] {
  return mounts
    .filter(({ type }) => type === 'bind' || type === 'volume')
    .map((point) => ({ source: mountSourceOf(users, point), destination: point.destination }));
}

function isFolder(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? false;
}

/**
 * Throws FORBIDDEN if the path is read-only. A mounted volume's own mode takes precedence over that of the root
 * file system. `path` must have all symbolic links resolved.
 */
function requireWritable({ mounts, hostConfig }: ContainerSpec, path: string): void {
  const volume = mounts
    .filter(({ type, destination }) => type !== 'tmpfs' && `${path}/`.startsWith(`${destination}/`))
    .sort((a, b) => b.destination.length - a.destination.length)[0];
  if (volume?.rw === false) throw new ShoalError('FORBIDDEN', 'mounted volume is marked read-only');
  if (!volume && hostConfig.ReadonlyRootfs)
    throw new ShoalError('FORBIDDEN', 'container rootfs is marked read-only');
}

const GZIP_MAGIC = 0x1f8b;

interface UnpackOpts {
  readonly keepKinds: boolean;
  /** Owner of all files, by the ids that the container sees; undefined keeps the owners in the archive. */
  readonly owner: Owner | undefined;
  readonly users: UserNamespace | undefined;
}

async function unpack(file: string, folder: string, { keepKinds, owner, users }: UnpackOpts): Promise<void> {
  using writer = new TreeWriter({
    root: folder,
    whiteouts: false,
    ...(users && { folderOwner: users.root }),
  });
  const outside = users ? withHostOwners(writer, users.maps) : writer;
  const sink = owner ? withOwner(outside, owner) : outside;
  const reader = new TarReader(keepKinds ? refusingTypeChanges(folder, sink) : sink);
  const inflate = (await isGzip(file)) ? createGunzip() : undefined;
  const source = chunksOf(file);
  // `pipeline` passes a read error on to the iteration; `pipe` does not.
  const content = inflate ? pipelineOf(source, inflate, () => undefined) : source;
  for await (const chunk of freeingBuffers<Buffer>(content)) reader.write(chunk);
  reader.end();
}

async function isGzip(file: string): Promise<boolean> {
  await using handle = await open(file, 'r');
  const { bytesRead, buffer } = await handle.read(Buffer.alloc(2), 0, 2, 0);
  return bytesRead === 2 && buffer.readUInt16BE() === GZIP_MAGIC;
}

/** Yields to the event loop after each piece. */
async function writeAll(file: string, archive: Iterable<Buffer>): Promise<void> {
  await using handle = await open(file, 'wx', 0o600);
  for (const piece of archive) {
    for (let at = 0; at < piece.length; ) at += writeSync(handle.fd, piece, at);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/** Yields the content of a file, then removes the file, even if the reader stops early. */
async function* readOnce(file: string): AsyncGenerator<Buffer> {
  try {
    yield* chunksOf(file);
  } finally {
    await rm(file, { force: true });
  }
}

/** Lists the changes below a folder of the container's own layer, ordered by path. */
function* changesIn(upper: string, lowers: readonly string[], folder: string): Generator<FileChange> {
  const entries = readdirSync(join(upper, folder), { withFileTypes: true }).sort((a, b) =>
    a.name < b.name ? -1 : 1,
  );
  for (const entry of entries) {
    const path = `${folder}/${entry.name}`;
    const stats = lstatSync(join(upper, path));
    if (isWhiteout(stats)) yield { Path: path, Kind: 2 };
    else yield { Path: path, Kind: isBelow(lowers, path) ? 0 : 1 };
    if (entry.isDirectory()) yield* changesIn(upper, lowers, path);
  }
}

function isBelow(lowers: readonly string[], path: string): boolean {
  for (const lower of lowers) {
    const stats = lstatSync(join(lower, path), { throwIfNoEntry: false });
    if (stats) return !isWhiteout(stats);
  }
  return false;
}
