import { isJsonObject, maybeParseJson } from '../base/json.ts';
import { parseImageName } from './image-name.ts';

/** The label in which `shoal deploy` records the base images of a service's builds. */
export const BASES_LABEL = 'internal.shoal.bases';

/** Each base is looked up in a registry, and any deployer can write the label. */
const BASES_MAX = 32;

/**
 * By the digest of a built image, so that a record ends with its image: the tags that its build has read, as `NAME:TAG@DIGEST`.
 * Null if only the build could tell.
 */
export type BuildBases = ReadonlyMap<string, readonly string[] | null>;

export function formatBases(bases: BuildBases): string {
  return JSON.stringify(Object.fromEntries([...bases].sort(([a], [b]) => (a < b ? -1 : 1))));
}

/** An invalid record reads as null. */
export function parseBases(label: string | undefined): BuildBases {
  const parsed = maybeParseJson(label ?? '{}');
  const entries = Object.entries(isJsonObject(parsed) ? parsed : {});
  return new Map(entries.map(([digest, bases]) => [digest, isList(bases) ? bases : null]));
}

function isList(value: unknown): value is string[] {
  const isBase = (each: unknown): boolean =>
    typeof each === 'string' && parseImageName(each)?.digest !== undefined;
  return Array.isArray(value) && value.length <= BASES_MAX && value.every(isBase);
}
