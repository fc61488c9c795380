import { readdirSync, readlinkSync, type Stats } from 'node:fs';
import { posix } from 'node:path';
import { invalid } from '#proto/base/errors.ts';
import type { WildcardPattern } from '#proto/base/wildcards.ts';
import { plainPath } from '#proto/dockerfile/needed.ts';
import { hasWildcards, patternOf } from '#proto/image/pattern.ts';
import { decodeFileName, nameOf, pathOf } from '#proto/image/tar-entry.ts';
import { resolveLinks } from '../../linux/files/root-path.ts';
import { lstatIfExists } from '../tree/attributes.ts';
import { entryOf, type TreeItem, typeOf } from '../tree/tree-reader.ts';

/*
 * Finds the files and folders that a source of COPY or ADD names. Names are in latin1 form (tar/entry.ts), as they need not
 * be UTF-8. Symbolic links are resolved as if the root were the whole file system, so they never lead out of it.
 */

/**
 * Splits a source of `COPY --parents` into the folder that is copied from, which may have wildcards, and the pattern of the
 * paths that are kept below it. `/./` separates the two; without it, the folder is the root.
 */
export function splitAtPivot(source: string): { readonly path: string; readonly include: string } {
  const pivot = source.indexOf('/./');
  return { path: source.slice(0, Math.max(pivot, 0)), include: plainPath(source.slice(pivot + 1)) };
}

/** Returns the path on disk of a name in a tree, with all symbolic links resolved. Missing parts stay as they are. */
export function resolvedIn(root: string, name: string): string {
  const top = nameOf(root);
  const targetOf = (part: string): string | undefined => {
    const path = `${top}/${part}`;
    return lstatIfExists(path)?.isSymbolicLink() ? readlinkSync(pathOf(path), 'latin1') : undefined;
  };
  try {
    return posix.resolve(top, resolveLinks(name, targetOf));
  } catch (error) {
    const reason = PATH_FAILURES[(error as NodeJS.ErrnoException).code ?? ''];
    if (reason === undefined) throw error;
    throw invalid(`${decodeFileName(posix.join('/', name))}: ${reason}`, { cause: error });
  }
}

const PATH_FAILURES: Readonly<Record<string, string>> = {
  ELOOP: 'too many links',
  ENAMETOOLONG: 'file name too long',
  ERR_INVALID_ARG_VALUE: 'a file name cannot contain a NUL character',
};

/** Returns the file or folder that a name leads to, with '' as the name of its entry; undefined if there is none. */
export function sourceItem(root: string, name: string): TreeItem | undefined {
  const path = resolvedIn(root, name);
  const stats = lstatIfExists(path);
  if (stats === undefined || stats.isSocket()) return undefined;
  return { entry: entryOf('', path, stats, stats.isDirectory() ? 'directory' : typeOf(stats)), path, stats };
}

/** The names that a source stands for, or the missing folder in which its wildcards were to be matched. */
export type SourceNames = { readonly names: readonly string[] } | { readonly missingFolder: string };

/**
 * Expands the wildcards of a source. The folders before the first wildcard may be symbolic links; a wildcard does not lead
 * through one. A source without wildcards stands for itself, even if it is missing. INVALID_ARGUMENT for a malformed pattern.
 */
export function sourceNames(root: string, source: string): SourceNames {
  const parts = plainPath(source).split('/');
  const first = parts.findIndex(hasWildcards);
  if (first < 0) return { names: [nameOf(parts.join('/'))] };
  const patterns = parts.slice(first).map((part) => patternOf(part) ?? refusePattern(source));
  const base = nameOf(parts.slice(0, first).join('/'));
  const folder = resolvedIn(root, base);
  const stats = lstatIfExists(folder);
  if (stats === undefined) return { missingFolder: base };
  return { names: matchesIn(folder, stats, patterns).map((name) => posix.join(base, name)) };
}

function refusePattern(source: string): never {
  throw invalid(`syntax error in pattern: ${source}`);
}

/** Returns the sorted paths below a folder whose parts match the patterns, one pattern for each level. */
function matchesIn(
  folder: string,
  stats: Stats | undefined,
  [pattern, ...deeper]: readonly WildcardPattern[],
): string[] {
  if (pattern === undefined || !stats?.isDirectory()) return [];
  const all = readdirSync(pathOf(folder), 'latin1');
  const names = all.filter((name) => pattern.test(decodeFileName(name))).sort();
  if (deeper.length === 0) return names.filter((name) => !lstatIfExists(`${folder}/${name}`)?.isSocket());
  return names.flatMap((name) => {
    const path = `${folder}/${name}`;
    return matchesIn(path, lstatIfExists(path), deeper).map((below) => `${name}/${below}`);
  });
}
