import type { WildcardPattern } from '#proto/base/wildcards.ts';
import { type Filters, flagFilter, lacksLabels, matchesLabels, parseMoment } from '#proto/http/filters.ts';
import { patternOf } from '#proto/image/pattern.ts';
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
  const patterns = (filters.get('reference') ?? []).map(patternOf);
  const listed: ListedImage[] = [];
  for (const image of store.table.images()) {
    if (image.removed || image.hidden || !wanted(image) || !within(image)) continue;
    const names = store.table.namesOf(image.id).filter(({ name }) => matchesReference(patterns, name));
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
  // An image without a name is an intermediate build instruction if other images were built on it. Only `all` shows those.
  return hasNames || names.length > 0 || all || store.table.children(image.id).length === 0;
}

/** A pattern may match the name with its tag or without. A malformed one is undefined, and matches nothing. */
function matchesReference(patterns: readonly (WildcardPattern | undefined)[], full: string): boolean {
  if (patterns.length === 0) return true;
  const reference = parseReference(full);
  const texts = [familiarName(reference), familiarRepository(reference)];
  return patterns.some((pattern) => texts.some((text) => pattern?.test(text)));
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
