import { existsSync, lstatSync, mkdirSync } from 'node:fs';
import { join, posix } from 'node:path';
import { invalid } from '#proto/base/errors.ts';
import type { AssignedTask } from '#proto/types/assignments.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { ContainerSpec } from '#proto/types/specs.ts';
import { FILES } from '#proto/types/volumes/folders.ts';
import { isNamedFolder, type NamedMount } from '#proto/types/volumes/rules.ts';
import type { MountPoint } from '../../containers/record.ts';
import type { CoreModules } from '../../core-modules.ts';
import { randomId } from '../../names.ts';
import type { OciUser } from '../../oci/types.ts';
import { resolveUser } from '../../oci/user.ts';
import { accountsIn } from '../accounts.ts';
import { volumeMount } from '../mount-config.ts';
import type { Paths, SyncArgs, SyncResult } from './sync-job.ts';

type Modules = Pick<CoreModules, 'opts' | 'random' | 'images' | 'rootfs' | 'volumes' | 'helpers'>;

/** Fetches an image unless this node has it. */
type Ensure = (image: string) => Promise<void>;

/** Brings the files of a Compose project into the volumes that stand for its folders. */
export class FolderFills {
  readonly #modules: Modules;

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  /**
   * Fills the volumes of a task before its container is created. Returns warnings of files that differ from the project's.
   */
  async fill(
    container: ContainerSpec,
    ensure: Ensure,
    { newerFiles = {}, restoredFiles = [] }: Pick<AssignedTask, 'newerFiles' | 'restoredFiles'> = {},
  ): Promise<string[]> {
    const warnings: string[] = [];
    let user: Promise<OciUser | undefined> | undefined;
    for (const mount of (container.mounts ?? []).filter(isNamedFolder)) {
      const { folder } = volumeSettingsOf(mount.volume);
      if (folder === undefined) continue;
      if (!mount.readOnly) user ??= this.#userOf(container);
      const writer = mount.readOnly ? undefined : await user;
      const isNew = !this.#isFilled(mount);
      const [newerImage, isRestored] = [newerFiles[mount.target], restoredFiles.includes(mount.target)];
      const fill = (): Promise<SyncResult> => this.#fill(mount, ensure, { writer, newerImage, isRestored });
      const { conflicts, left, closedBy } = await this.#inUse(mount, fill);
      if (isNew && writer && closedBy !== undefined) warnings.push(closedText(folder, closedBy, writer));
      if (conflicts.count > 0) warnings.push(conflictText(folder, conflicts, this.#remedyFor(mount)));
      if (left.count > 0) warnings.push(leftText(folder, left));
    }
    // Mounts of a folder and of a path in it find the same files.
    return [...new Set(warnings)];
  }

  /** Writes the files of a container's mounts without starting it. A volume that no task has filled here is left to its first task. */
  async rewrite(container: ContainerSpec, ensure: Ensure, isRestored: boolean): Promise<void> {
    for (const mount of (container.mounts ?? []).filter(isNamedFolder)) {
      if (!this.#modules.volumes.has(mount.source) || !this.#isFilled(mount)) continue;
      if (!mount.readOnly) await ensure(container.image);
      const writer = mount.readOnly ? undefined : await this.#userOf(container);
      await this.#inUse(mount, () => this.#fill(mount, ensure, { writer, isRestored, isForced: true }));
    }
  }

  #isFilled({ source }: NamedMount): boolean {
    return existsSync(join(this.#modules.volumes.path(source), FILES));
  }

  /** Returns how to end a conflict. A task cannot delete a mount point, and a reset loses nothing else only if the volume is one file. */
  #remedyFor({ source }: NamedMount): string {
    const top = lstatSync(join(this.#modules.volumes.path(source), FILES), { throwIfNoEntry: false });
    return top?.isFile()
      ? `run "shoal volume reset ${source}"`
      : 'delete the file in a container that mounts its directory, and restart the task';
  }

  /** Returns undefined for root, and for a user that the image lacks: a mount may provide it, or the start reports it. */
  async #userOf({ image, user, groups = [] }: ContainerSpec): Promise<OciUser | undefined> {
    const name = user || (await this.#modules.images.resolve(image)).config.User;
    if (!name) return undefined;
    const accounts = await this.#withImage(
      image,
      async () => undefined,
      async ({ root }) => accountsIn(root),
    );
    try {
      const found = resolveUser(name, groups, accounts);
      return found.uid === 0 ? undefined : found;
    } catch {
      return undefined;
    }
  }

  /** Refuses a volume whose data is missing or being moved, as the start of a container would. */
  async #inUse(mount: NamedMount, work: () => Promise<SyncResult>): Promise<SyncResult> {
    const { volumes, random } = this.#modules;
    const { source: name, target: destination, volume } = mount;
    const point: MountPoint = { ...volumeMount({ destination, mode: '', rw: true }), name };
    const holder = randomId(random);
    volumes.create({ name, labels: volume?.labels ?? null });
    try {
      await volumes.use([point], holder);
      return await volumes.inTurn(name, work);
    } finally {
      await volumes.release([point], holder);
    }
  }

  async #fill(
    mount: NamedMount,
    ensure: Ensure,
    {
      newerImage,
      ...opts
    }: Pick<SyncArgs, 'writer' | 'isForced' | 'isRestored'> & { newerImage?: string | undefined },
  ): Promise<SyncResult> {
    const { volumes, helpers } = this.#modules;
    const { filesImage, dataImage, folderOwner: owner } = volumeSettingsOf(mount.volume);
    const [subject, volume] = [`volume ${mount.source}`, volumes.path(mount.source)];
    // The fill itself is one holder.
    const isInUse = volumes.holderCount(mount.source) > 1;
    const args = { volume, subpath: subpathOf(mount), owner, isInUse, ...opts };
    if (dataImage !== undefined && (await volumes.inspect(mount.source))?.content === 'empty')
      await this.#withImage(dataImage, ensure, ({ root }) =>
        volumes.fill(mount.source, () => helpers.run(subject, 'fill', { from: root, volume })),
      );
    if (filesImage === undefined) return await helpers.run(subject, 'syncFolder', args);
    return await this.#withImage(newerImage ?? filesImage, ensure, (image) =>
      helpers.run(subject, 'syncFolder', { ...args, image }),
    );
  }

  async #withImage<T>(
    reference: string,
    ensure: Ensure,
    work: (image: { readonly id: string; readonly root: string }) => Promise<T>,
  ): Promise<T> {
    const { images, rootfs, opts, random } = this.#modules;
    await ensure(reference);
    const { id } = await images.resolve(reference);
    const [views, holder] = [join(opts.execRoot, 'v'), randomId(random)];
    mkdirSync(views, { recursive: true, mode: 0o700 });
    images.hold(id, holder);
    try {
      await images.unpacked(id);
      return await rootfs.withImage(id, join(views, holder), (root) => work({ id, root }));
    } finally {
      images.release(id, holder);
    }
  }
}

function subpathOf({ source, volume: { subpath = '' } = {} }: NamedMount): string {
  const isBelow =
    `${subpath}/`.startsWith(`${FILES}/`) && posix.normalize(subpath) === subpath && !subpath.endsWith('/');
  if (isBelow) return subpath;
  throw invalid(
    `volume ${source} stands for a directory of a project: expected the subpath ${FILES} or one below it, found ${JSON.stringify(subpath)}`,
  );
}

function closedText(folder: string, owner: number, { uid }: OciUser): string {
  return `${folder} belongs to user ${owner}, so the task's user ${uid} cannot write to it. If it only reads, add :ro. Otherwise run "chown -R ${uid}" on it as root in the container.`;
}

function conflictText(folder: string, paths: Paths, remedy: string): string {
  return `both a task and the project have changed ${pathsText(folder, paths)}. The task's version stays. For the project's, ${remedy}.`;
}

/** The plans of rollbacks do not say this. */
function leftText(folder: string, paths: Paths): string {
  return `the volume keeps ${pathsText(folder, paths)}, which this version lacks, because such files may be data. If they are not, delete them in the container.`;
}

function pathsText(folder: string, { count, first }: Paths): string {
  const more = count > first.length ? ` and ${count - first.length} more` : '';
  return first.map((path) => folder + path).join(', ') + more;
}
