import { type Filters, flagFilter, lacksLabels, matchesLabels, parseMoment } from '#proto/http/filters.ts';
import type { Digest } from '#proto/image/digest.ts';
import { matchesPattern } from '#proto/image/pattern.ts';
import { familiarName, familiarRepository, parseReference } from '#proto/image/reference.ts';
import type { ImageStore } from './image-store.ts';
import type { ImageName, StoredImage } from './image-table.ts';
import { isDigestName } from './remove.ts';

/** Filters of GET /images/json. */
export const LIST_FILTERS = ['before', 'dangling', 'label', 'label!', 'reference', 'since', 'until'] as const;
/** Filters of POST /images/prune. */
export const PRUNE_FILTERS = ['dangling', 'label', 'label!', 'until'] as const;

export interface ListedImage {
  readonly image: StoredImage;
  /** The image's names that match the filters. */
  readonly names: readonly ImageName[];
}

/** Returns the images for GET /images/json, newest first. `all` includes intermediate images of builds. */
export function listImages(store: ImageStore, filters: Filters, all: boolean): ListedImage[] {
  const wanted = labelTest(filters);
  const within = timeTest(store, filters);
  const listed: ListedImage[] = [];
  for (const image of store.table.images()) {
    if (image.removed || image.hidden || !wanted(image) || !within(image)) continue;
    const names = namesListed(store, image.id, filters);
    if (isListed(store, image, names, filters, all)) listed.push({ image, names });
  }
  return listed.sort((a, b) => createdMs(b.image) - createdMs(a.image) || (a.image.id < b.image.id ? -1 : 1));
}

function isListed(
  store: ImageStore,
  image: StoredImage,
  names: readonly ImageName[],
  filters: Filters,
  all: boolean,
): boolean {
  const hasNames = store.table.namesOf(image.id).some((name) => !isDigestName(name));
  const dangling = flagFilter(filters, 'dangling');
  if (dangling !== undefined && dangling === hasNames) return false;
  if (filters.has('reference')) return names.length > 0;
  // An image without a name is an intermediate build step if other images were built on it. Only `all` shows those.
  return hasNames || names.length > 0 || all || store.table.children(image.id).length === 0;
}

function namesListed(store: ImageStore, id: Digest, filters: Filters): ImageName[] {
  const patterns = filters.get('reference') ?? [];
  const names = store.table.namesOf(id);
  if (patterns.length === 0) return names;
  return names.filter(({ name }) => patterns.some((pattern) => matchesReference(pattern, name)));
}

/** A pattern may match the name with its tag or without. */
function matchesReference(pattern: string, full: string): boolean {
  const reference = parseReference(full);
  return (
    matchesPattern(pattern, familiarName(reference)) || matchesPattern(pattern, familiarRepository(reference))
  );
}

/** Returns a predicate for the filters `label` and `label!`. */
export function labelTest(filters: Filters): (image: StoredImage) => boolean {
  return ({ config }) => {
    const labels = config.config?.Labels;
    return matchesLabels(filters, labels) && lacksLabels(filters, labels);
  };
}

function timeTest(store: ImageStore, filters: Filters): (image: StoredImage) => boolean {
  const before = (filters.get('before') ?? []).map((name) => createdMs(store.find(name)));
  const since = (filters.get('since') ?? []).map((name) => createdMs(store.find(name)));
  const until = untilMs(store, filters);
  return (image) => {
    const created = createdMs(image);
    return before.every((ms) => created < ms) && since.every((ms) => created > ms) && created < until;
  };
}

/**
 * Returns the time of the filter `until`, in milliseconds since the epoch; infinity without
 * the filter.
 */
export function untilMs(store: ImageStore, filters: Filters): number {
  const times = (filters.get('until') ?? []).map((text) => parseMoment(text, store.modules.clock.wallMs()));
  return Math.min(Number.POSITIVE_INFINITY, ...times);
}

/** Returns the creation time in milliseconds since the epoch; 0 if the image has none. */
export function createdMs({ config }: StoredImage): number {
  const ms = config.created === undefined ? Number.NaN : Date.parse(config.created);
  return Number.isNaN(ms) ? 0 : ms;
}
