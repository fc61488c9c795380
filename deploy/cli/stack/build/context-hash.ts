import { createHash } from 'node:crypto';
import { lstatSync, readdirSync, readlinkSync, type Stats } from 'node:fs';
import { dirname, join } from 'node:path';
import type { WildcardPattern } from '#proto/base/wildcards.ts';
import { type PathMatch, PathPatterns } from '#proto/dockerfile/ignore.ts';
import { patternOf } from '#proto/image/pattern.ts';
import { decodeFileName, nameOf } from '#proto/image/tar-entry.ts';
import { isDesktopFile } from '#proto/types/volumes/folders.ts';
import type { Checkout, Form } from '../../compose/checkout/checkout.ts';
import { piecesOf } from '../../compose/checkout/content.ts';

/** The files of a folder that a build can read. */
export interface ContextFiles {
  readonly folder: string;
  /** The patterns of `.dockerignore`. */
  readonly exclude: readonly string[];
  /** The paths and patterns that instructions name; undefined for all files. */
  readonly paths?: readonly string[] | undefined;
}

export interface ContextEntry {
  /** The path below the folder, in parts. */
  readonly parts: readonly string[];
  /** The path on this machine, which may be spelled differently. */
  readonly path: string;
  readonly stats: Stats;
  readonly form: Form;
}

/** A path that an instruction names, with one pattern for each level. */
type Source = readonly (WildcardPattern | undefined)[];

const EVERYTHING: readonly Source[] = [[]];

export interface Reading {
  readonly checkout: Checkout;
  /** The hashes of earlier readings, so that those that list the same files read them once. */
  readonly hashes: Map<string, string>;
}

/** Returns a hash of names, modes, links and content. Times and owners do not count. Throws if a file cannot be read. */
export function hashContext(files: ContextFiles, { checkout, hashes }: Reading): string {
  const all = contextEntries(files, checkout);
  const { entries, versions } = ofAllCheckouts(all, files, checkout);
  const key = JSON.stringify([files.folder, versions, entries.map(headingOf)]);
  const known = hashes.get(key);
  if (known !== undefined) return known;
  const hash = createHash('sha256').update(versions.join());
  for (const entry of entries) {
    hash.update(headingOf(entry));
    if (entry.stats.isFile())
      for (const piece of piecesOf(nameOf(entry.path), entry.form.dropsCr)) hash.update(piece);
  }
  const digest = hash.digest('hex');
  hashes.set(key, digest);
  return digest;
}

/** Leaves out the files of desktops, and replaces `.git` by its commit, unless an instruction names such a file. */
function ofAllCheckouts(
  all: readonly ContextEntry[],
  { paths = [] }: ContextFiles,
  checkout: Checkout,
): { entries: ContextEntry[]; versions: string[] } {
  const repositories = all
    .filter(({ parts }) => parts.at(-1) === '.git' && !paths.some((path) => path.includes('.git/')))
    .map(({ path }) => ({ path, version: checkout.versionAt(nameOf(dirname(path))) }))
    .filter(({ version }) => version !== '');
  const isLocal = ({ parts, path }: ContextEntry): boolean =>
    repositories.some((each) => `${path}/`.startsWith(`${each.path}/`)) ||
    (parts.some(isDesktopFile) && !paths.some(isDesktopFile) && !checkout.tracked(nameOf(path)));
  return {
    entries: all.filter((entry) => !isLocal(entry)),
    versions: repositories.map(({ version }) => version),
  };
}

/** Lists what a build can read, each folder before its content. */
export function contextEntries({ folder, exclude, paths }: ContextFiles, checkout: Checkout): ContextEntry[] {
  const [ignored, sources] = [new PathPatterns(exclude), paths?.map(sourceOf) ?? EVERYTHING];
  const top = { parts: [], path: folder };
  const named = [...entriesOf(top, { ignored, sources, checkout })];
  // An instruction follows a link that its path names or passes, which may lead to any other file.
  const isFollowed = ({ parts, stats }: ContextEntry): boolean =>
    stats.isSymbolicLink() && sources.some((source) => source.length >= parts.length && meets(source, parts));
  return named.some(isFollowed) ? [...entriesOf(top, { ignored, sources: EVERYTHING, checkout })] : named;
}

/** The pattern ends before `**`, so it has all that `COPY --parents` can find below. */
function sourceOf(path: string): Source {
  const parts = path.split('/');
  const end = parts.findIndex((part) => part.includes('**'));
  return parts.slice(0, end < 0 ? undefined : end).map(patternOf);
}

/** Whether a path is on the way to a source, is the source, or is in it. */
function meets(source: Source, parts: readonly string[]): boolean {
  return parts.every((part, at) => source[at]?.test(part) ?? true);
}

interface Walk extends Pick<Reading, 'checkout'> {
  readonly ignored: PathPatterns;
  readonly sources: readonly Source[];
}

function* entriesOf(
  parent: Pick<ContextEntry, 'parts' | 'path'> & { readonly match?: PathMatch },
  walk: Walk,
): Generator<ContextEntry> {
  const { ignored, sources, checkout } = walk;
  for (const [name = '', onDisk = name] of namesIn(parent.path, checkout)) {
    const [parts, path] = [[...parent.parts, name], join(parent.path, onDisk)];
    const match = ignored.match(parts.join('/'), parent.match);
    if ((match.isMatch && !ignored.hasExceptions) || !sources.some((each) => meets(each, parts))) continue;
    const stats = lstatSync(path);
    if (!checkout.includes(nameOf(path), stats)) continue;
    const below = stats.isDirectory() ? [...entriesOf({ parts, path, match }, walk)] : [];
    if (!match.isMatch || below.length > 0)
      yield { parts, path, stats, form: checkout.formOf(nameOf(path), stats) };
    yield* below;
  }
}

function namesIn(folder: string, checkout: Checkout): string[][] {
  const names = readdirSync(folder, 'latin1');
  const pairs = checkout.spell(nameOf(folder), names);
  return pairs.map((pair) => pair.map(decodeFileName)).sort(([a = ''], [b = '']) => (a < b ? -1 : 1));
}

function headingOf({ parts, path, stats, form }: ContextEntry): string {
  // The mode of a link differs between operating systems, and has no effect.
  const kind = stats.isSymbolicLink() ? readlinkSync(path, 'latin1') : (stats.mode & ~0o7777) | form.mode;
  return JSON.stringify([parts, kind, stats.isFile() ? form.size : 0]);
}
