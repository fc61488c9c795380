import { ShoalError } from '#proto/base/errors.ts';
import { type Digest, shortId } from '#proto/image/digest.ts';
import { familiarName, parseReference } from '#proto/image/reference.ts';
import type { ImageStore } from './image-store.ts';
import type { ImageName, StoredImage } from './image-table.ts';
import { findName, isIdOf } from './lookup.ts';

/** One item in the response to DELETE /images/{name}. */
export type Removal = { readonly Untagged: string } | { readonly Deleted: string };

export interface RemoveOpts {
  /** Also removes an image with several names, or one used by a stopped container. */
  readonly force: boolean;
  /** Also removes parent images that have no name and no other child. */
  readonly prune: boolean;
}

/**
 * `docker rmi`: removes a name, and with the last name the image. An id removes the image with all its names if they
 * belong to one repository. NOT_FOUND, or CONFLICT with the reason.
 */
export async function removeImage(store: ImageStore, nameOrId: string, opts: RemoveOpts): Promise<Removal[]> {
  const image = store.find(nameOrId);
  const removals: Removal[] = [];
  const byName = !isIdOf(image, nameOrId);
  if (byName) {
    const rest = await takeName(store, image, nameOrId, opts, removals);
    if (rest.length > 0) return removals;
  } else if (isOneRepository(store.table.namesOf(image.id))) {
    checkDeletable(store, image.id, opts.force);
    await untag(store, image, store.table.namesOf(image.id), removals);
  }
  await removeWithParents(store, image.id, { ...opts, quiet: byName }, removals);
  return removals;
}

/**
 * Removes one name. With the last tag of a repository, also removes the repository's digest names. Returns the
 * remaining names.
 */
async function takeName(
  store: ImageStore,
  image: StoredImage,
  nameOrId: string,
  opts: RemoveOpts,
  removals: Removal[],
): Promise<ImageName[]> {
  const names = store.table.namesOf(image.id);
  const [holder] = store.users.containersOf(image.id);
  if (!opts.force && holder && isOneRepository(names)) {
    throw new ShoalError(
      'CONFLICT',
      `conflict: unable to remove repository reference "${nameOrId}" (must force) - container ${shortId(holder)} is using its referenced image ${shortId(image.id)}`,
    );
  }
  const foundName = findName(store.table, nameOrId);
  // The user gave a digest that matches the image's content but is not one of its names: there is no name to remove.
  if (!foundName) return names;
  const rest = names.filter(({ name }) => name !== foundName.name);
  const orphans = isDigestName(foundName) || hasTag(rest, foundName) ? [] : digestNamesOf(rest, foundName);
  await untag(store, image, [foundName, ...orphans], removals);
  return rest.filter((name) => !orphans.includes(name));
}

async function untag(
  store: ImageStore,
  image: StoredImage,
  names: readonly ImageName[],
  removals: Removal[],
): Promise<void> {
  if (names.length === 0) return;
  await store.table.change((edit) => {
    for (const { name } of names) edit.removeName(name);
  });
  for (const { name } of names) {
    removals.push({ Untagged: familiarName(parseReference(name)) });
    store.event('untag', image.id, { name: image.id });
  }
}

interface DeleteOpts extends RemoveOpts {
  /**
   * Skip the image without an error on a conflict. Exception: for a dangling image, a conflict without `used` is still
   * thrown.
   */
  readonly quiet: boolean;
}

async function removeWithParents(
  store: ImageStore,
  id: Digest,
  opts: DeleteOpts,
  removals: Removal[],
): Promise<void> {
  const image = store.table.get(id);
  if (!image || image.removed) return;
  const conflict = conflictOf(store, id, { force: opts.force, names: true });
  if (conflict) {
    if (opts.quiet && (!isDangling(store, id) || conflict.used)) return;
    throw conflict.error;
  }
  await untag(store, image, store.table.namesOf(id), removals);
  await deleteImage(store, image, removals);
  if (opts.prune && image.parent !== undefined) {
    await removeWithParents(store, image.parent, { force: false, prune: true, quiet: true }, removals);
  }
}

/** Deletes an image. If a container still uses it, hides it until that container is removed. */
async function deleteImage(store: ImageStore, image: StoredImage, removals: Removal[]): Promise<void> {
  const isHeld = store.users.containersOf(image.id).length > 0;
  await store.table.change((edit) => {
    if (isHeld) edit.put({ ...image, removed: true });
    else edit.remove(image.id);
  });
  store.event('delete', image.id, { name: image.id });
  removals.push({ Deleted: image.id });
  const { layers } = await store.collect();
  for (const chainId of image.chain.toReversed())
    if (layers.includes(chainId)) removals.push({ Deleted: chainId });
}

/** Throws CONFLICT if anything but a name prevents the deletion of the image. */
export function checkDeletable(store: ImageStore, id: Digest, force: boolean): void {
  const conflict = conflictOf(store, id, { force, names: false });
  if (conflict) throw conflict.error;
}

interface Conflict {
  readonly error: ShoalError;
  /** The conflict is caused by a container, a build, a pull or a service that uses the image. */
  readonly used: boolean;
}

function conflictOf(
  store: ImageStore,
  id: Digest,
  check: { readonly force: boolean; readonly names: boolean },
): Conflict | undefined {
  if (store.table.children(id).length > 0)
    return conflict(id, 'image has dependent child images', { hard: true });
  if (store.leases.has(id))
    return conflict(id, 'image is being used by a build or a pull', { hard: true, used: true });
  const holders = store.users.containersOf(id);
  const running = holders.find((holder) => store.isRunning(holder));
  if (running) {
    return conflict(id, `image is being used by running container ${shortId(running)}`, {
      hard: true,
      used: true,
    });
  }
  const keptFor = store.table.keptFor(id);
  if (keptFor !== undefined)
    return conflict(id, `image is in no registry, and is kept for ${keptFor}`, { hard: true, used: true });
  if (check.force) return undefined;
  if (check.names && store.table.namesOf(id).length > 0) {
    return conflict(id, 'image is referenced in multiple repositories', {});
  }
  const [stopped] = holders;
  if (!stopped) return undefined;
  return conflict(id, `image is being used by stopped container ${shortId(stopped)}`, { used: true });
}

function conflict(id: Digest, reason: string, { hard = false, used = false }): Conflict {
  const force = hard ? 'cannot be forced' : 'must be forced';
  return {
    error: new ShoalError('CONFLICT', `conflict: unable to delete ${shortId(id)} (${force}) - ${reason}`),
    used,
  };
}

/** True if the image has no name and no child image. */
export function isDangling(store: ImageStore, id: Digest): boolean {
  return store.table.namesOf(id).length === 0 && store.table.children(id).length === 0;
}

/** True if the image has at most one tag and all its names belong to one repository. */
function isOneRepository(names: readonly ImageName[]): boolean {
  if (names.length <= 1) return true;
  const tags = names.filter((name) => !isDigestName(name));
  const repositories = new Set(names.map(repositoryOfName));
  return tags.length <= 1 && repositories.size === 1;
}

function hasTag(names: readonly ImageName[], like: ImageName): boolean {
  return names.some((name) => !isDigestName(name) && repositoryOfName(name) === repositoryOfName(like));
}

function digestNamesOf(names: readonly ImageName[], like: ImageName): ImageName[] {
  return names.filter((name) => isDigestName(name) && repositoryOfName(name) === repositoryOfName(like));
}

export function isDigestName({ name }: ImageName): boolean {
  return name.includes('@');
}

/** Returns the repository of a complete name: `docker.io/library/busybox`. */
export function repositoryOfName({ name }: ImageName): string {
  const at = name.indexOf('@');
  return at >= 0 ? name.slice(0, at) : name.slice(0, name.lastIndexOf(':'));
}
