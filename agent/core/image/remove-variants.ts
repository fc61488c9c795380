import { ShoalError } from '#proto/base/errors.ts';
import type { Platform } from '#proto/image/platform.ts';
import { formatPlatform } from '#proto/image/platform.ts';
import { familiarName, parseReference } from '#proto/image/reference.ts';
import { type ImageStore, visible } from './image-store.ts';
import type { ImageName, StoredImage } from './image-table.ts';
import { findName } from './lookup.ts';
import { noProgress } from './progress.ts';
import { checkDeletable, isDigestName, type Removal, type RemoveOpts, removeImage } from './remove.ts';
import { Fetcher } from './transfer/fetcher.ts';
import type { ContentSource } from './transfer/source.ts';
import { type AvailableVariant, availableVariants, exactVariant } from './variants.ts';

/**
 * `docker rmi --platform`: deletes the variants for these platforms. The names of the index stay, unless no variant is left.
 * An id denotes a single variant. NOT_FOUND if a platform has no variant on this node; CONFLICT with the reason.
 */
export async function removeVariants(
  store: ImageStore,
  nameOrId: string,
  platforms: readonly Platform[],
  opts: RemoveOpts,
): Promise<Removal[]> {
  const image = store.find(nameOrId);
  const name = findName(store.table, nameOrId);
  const variants = availableVariants(store, image, name);
  const unwanted = [...new Set(platforms.map((platform) => exactVariant(variants, platform, nameOrId)))];
  const [successor] = variants.filter((variant) => !unwanted.includes(variant));
  if (!name || !successor) return await removeImage(store, nameOrId, opts);
  const isOwnRemoved = unwanted.some(({ manifest }) => manifest.digest === name.manifest);
  using lease = store.lease();
  const heir = isOwnRemoved ? await unpackedImage(store, successor) : undefined;
  if (heir) lease.add(heir.id);
  await deleteVariants(store, { name, unwanted, heir }, opts);
  await store.collect();
  return unwanted.map(({ manifest }) => ({ Deleted: manifest.digest }));
}

interface Deletion {
  readonly name: ImageName;
  readonly unwanted: readonly AvailableVariant[];
  /** The image that takes over the names of the index, if their present image is deleted. */
  readonly heir: StoredImage | undefined;
}

/** Checks for conflicts and changes the table without waiting in between, so that no container can start meanwhile. */
async function deleteVariants(store: ImageStore, deletion: Deletion, { force }: RemoveOpts): Promise<void> {
  const { table, users } = store;
  const { name, unwanted, heir } = deletion;
  const names = table.names().filter(({ target }) => target.digest === name.target.digest);
  for (const variant of unwanted) checkNames(store, variant, names, force);
  const images = unwanted.flatMap(({ content }) => table.get(content.config.digest) ?? []);
  for (const { id } of images) checkDeletable(store, id, force);
  await table.change((edit) => {
    if (heir) edit.put(visible(heir));
    for (const one of names) edit.putName(withoutVariants(one, deletion));
    for (const image of images) {
      if (users.containersOf(image.id).length > 0) edit.put({ ...image, removed: true });
      else edit.remove(image.id);
    }
  });
  for (const { id } of images) store.event('delete', id, { name: id });
}

function withoutVariants(name: ImageName, { unwanted, heir }: Deletion): ImageName {
  const digests = unwanted.map(({ manifest }) => manifest.digest);
  return {
    ...name,
    ...(heir && { image: heir.id, manifest: heir.manifest.digest, content: heir.content }),
    entries: name.entries.map((entry) =>
      digests.includes(entry.descriptor.digest) ? { descriptor: entry.descriptor } : entry,
    ),
  };
}

/** CONFLICT if a name with another target needs the variant, or, without `force`, if the index has several tags. */
function checkNames(
  { table }: ImageStore,
  { platform, manifest, content }: AvailableVariant,
  ofIndex: readonly ImageName[],
  force: boolean,
): void {
  const needs = ({ image, entries }: ImageName): boolean =>
    image === content.config.digest ||
    entries.some((entry) => entry.content !== undefined && entry.descriptor.digest === manifest.digest);
  const conflict = (how: string, names: readonly ImageName[]): ShoalError => {
    const list = names.map(({ name }) => familiarName(parseReference(name))).join(', ');
    const message = `conflict: unable to delete ${formatPlatform(platform)} (${how}) - image is referenced by ${list}`;
    return new ShoalError('CONFLICT', message);
  };
  const others = table.names().filter((name) => needs(name) && !ofIndex.includes(name));
  if (others.length > 0) throw conflict('cannot be forced', others);
  const tags = ofIndex.filter((name) => !isDigestName(name));
  if (tags.length > 1 && !force) throw conflict('must be forced', tags);
}

/** Adds a variant to the image table, hidden, and unpacks its layers if necessary. */
async function unpackedImage(store: ImageStore, { manifest }: AvailableVariant): Promise<StoredImage> {
  const missing = (digest: string): Promise<never> =>
    Promise.reject(new ShoalError('NOT_FOUND', `content ${digest} of the image was deleted meanwhile`));
  const source: ContentSource = { document: missing, blob: missing };
  return await new Fetcher(store).fetch(manifest, {
    source,
    progress: noProgress,
    forBuild: { hidden: true },
  });
}
