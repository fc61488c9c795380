import { createHash, type Hash } from 'node:crypto';
import { closeSync, lstatSync, openSync, readdirSync, readlinkSync, readSync, type Stats } from 'node:fs';
import { join } from 'node:path';
import { type PathMatch, PathPatterns } from '#proto/dockerfile/ignore.ts';
import { patternOf } from '#proto/image/pattern.ts';

/** The files of a folder that a build can read. */
export interface ContextFiles {
  readonly folder: string;
  /** The patterns of `.dockerignore`. */
  readonly exclude: readonly string[];
  /** The paths and patterns that steps name; undefined for all files. */
  readonly paths?: readonly string[] | undefined;
}

interface Entry {
  /** The path below the folder, in parts. */
  readonly parts: readonly string[];
  readonly stats: Stats;
}

/** A path that a step names, with one pattern for each level. */
type Source = readonly RegExp[];

const EVERYTHING: readonly Source[] = [[]];
const CHUNK_BYTES = 1024 * 1024;

/** Returns a hash of names, modes, links and content. Times and owners do not count. Throws if a file cannot be read. */
export function hashContext({ folder, exclude, paths }: ContextFiles): string {
  const ignored = new PathPatterns(exclude);
  const sources = paths?.map(sourceOf) ?? EVERYTHING;
  const named = [...entriesOf(folder, ignored, sources)];
  // A step follows a link that its path names or passes, which may lead to any other file.
  const isFollowed = ({ parts, stats }: Entry): boolean =>
    stats.isSymbolicLink() && sources.some((source) => source.length >= parts.length && meets(source, parts));
  const hash = createHash('sha256');
  const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
  for (const entry of named.some(isFollowed) ? entriesOf(folder, ignored, EVERYTHING) : named)
    addEntry(hash, join(folder, ...entry.parts), entry, chunk);
  return hash.digest('hex');
}

/** The pattern ends before `**`, so it has all that `COPY --parents` can find below. */
function sourceOf(path: string): Source {
  const parts = path.split('/');
  const end = parts.findIndex((part) => part.includes('**'));
  return parts.slice(0, end < 0 ? undefined : end).map((part) => patternOf(part) ?? /^/);
}

/** Whether a path is on the way to a source, is the source, or is in it. */
function meets(source: Source, parts: readonly string[]): boolean {
  return parts.every((part, at) => source[at]?.test(part) ?? true);
}

function* entriesOf(
  root: string,
  ignored: PathPatterns,
  sources: readonly Source[],
  parent: { readonly parts: readonly string[]; readonly match?: PathMatch } = { parts: [] },
): Generator<Entry> {
  for (const name of readdirSync(join(root, ...parent.parts)).sort()) {
    const parts = [...parent.parts, name];
    const match = ignored.match(parts.join('/'), parent.match);
    if ((match.isMatch && !ignored.hasExceptions) || !sources.some((each) => meets(each, parts))) continue;
    const stats = lstatSync(join(root, ...parts));
    const below = stats.isDirectory() ? [...entriesOf(root, ignored, sources, { parts, match })] : [];
    if (!match.isMatch || below.length > 0) yield { parts, stats };
    yield* below;
  }
}

function addEntry(hash: Hash, path: string, { parts, stats }: Entry, chunk: Buffer): void {
  // The mode of a link differs between operating systems, and has no effect.
  const kind = stats.isSymbolicLink() ? readlinkSync(path, 'latin1') : stats.mode;
  hash.update(JSON.stringify([parts, kind, stats.isFile() ? stats.size : 0]));
  if (!stats.isFile()) return;
  const file = openSync(path, 'r');
  try {
    for (let bytes = readSync(file, chunk); bytes > 0; bytes = readSync(file, chunk))
      hash.update(chunk.subarray(0, bytes));
  } finally {
    closeSync(file);
  }
}
