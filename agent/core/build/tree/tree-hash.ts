import { createHash, type Hash } from 'node:crypto';
import { lstatSync, readdirSync, type Stats } from 'node:fs';
import { join, normalize, relative } from 'node:path';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { JobContext } from '../../image/jobs/job-context.ts';
import { patternOf } from '../../image/pattern.ts';
import { nameOf } from '../../image/tar/entry.ts';
import {
  contentOf,
  entryOf,
  itemsOf,
  READ_BYTES,
  type TreeItem,
  typeOf,
} from '../../image/tree/tree-reader.ts';
import { pathInRoot } from '../../linux/files/root-path.ts';
import { FileDigests } from './file-digests.ts';
import { IgnorePatterns } from './ignore.ts';

export interface HashSource {
  /** Folder of the build context, or root of a mounted image. */
  readonly root: string;
  /** Path or pattern as written in the Dockerfile. */
  readonly path: string;
  readonly isContext: boolean;
  /** Whether `path` has no wildcards, whatever its characters are. */
  readonly isLiteral?: boolean;
  /** Patterns of files in a source folder that are left out of the hash. */
  readonly exclude?: readonly string[];
  /** Whether the hash covers owners. */
  readonly owners?: boolean;
  /** Name of the source in BuildKit's error messages; undefined in classic builds. */
  readonly ref?: string;
}

export interface HashArgs {
  readonly sources: readonly HashSource[];
  /**
   * FileDigests records from an earlier build, possibly empty. If set, the hash is computed from the digests of the files
   * instead of their content.
   */
  readonly digests?: Uint8Array;
}

/** A file or folder to copy, with a hash of its content. */
export interface HashedSource {
  /** Path relative to `root`. */
  readonly path: string;
  readonly root: string;
  /** Content hash as `file:HEX` or `dir:HEX`. */
  readonly hash: string;
  /** Number of files in a folder, and the size of their content. */
  readonly files: number;
  readonly bytes: number;
}

export interface HashResult {
  readonly found: readonly HashedSource[];
  /** The updated FileDigests records; set only if `HashArgs.digests` was given. */
  readonly digests?: Uint8Array;
}

/**
 * Resolves the sources of a COPY or ADD instruction and hashes them. The hash covers names, types, modes, extended
 * attributes and content, but not times. NOT_FOUND with Docker's message for a missing source. BuildKit accepts patterns without
 * matches.
 */
export function hashSources({ sources, digests: known }: HashArgs, context: JobContext): HashResult {
  const digests = known && new FileDigests(known);
  const found = sources.flatMap((source) =>
    pathsOf(source).map((path) => hashOne(source, path, digests, context)),
  );
  if (found.length === 0 && sources.some(({ ref }) => ref === undefined))
    throw invalid('no source files were specified');
  return { found, ...(digests && { digests: digests.records() }) };
}

function pathsOf({ root, path, isLiteral }: HashSource): string[] {
  const wanted = insideOf(path);
  if (isLiteral || !/[*?[]/.test(wanted)) return [wanted];
  const regex = patternOf(wanted);
  if (!regex) throw invalid(`syntax error in pattern: ${path}`);
  return matching(root, '', wanted.split('/').length, regex).sort();
}

/**
 * Returns the paths with `depth` parts that match the pattern. Patterns do not match slashes, so deeper paths need not
 * be searched.
 */
function matching(root: string, prefix: string, depth: number, regex: RegExp): string[] {
  const entries = readdirSync(join(root, prefix), { withFileTypes: true });
  return entries.flatMap((entry) => {
    const path = prefix + entry.name;
    if (depth === 1) return regex.test(path) ? [path] : [];
    return entry.isDirectory() ? matching(root, `${path}/`, depth - 1, regex) : [];
  });
}

/** Returns a source path relative to its root, with `.` and `..` resolved. Throws if it leads out of the root. */
function insideOf(path: string): string {
  const cleaned = normalize(path.replace(/^\/+/, '')).replace(/\/+$/, '');
  if (cleaned === '..' || cleaned.startsWith('../')) {
    throw invalid(`forbidden path outside the build context: ${path} ()`);
  }
  return cleaned === '.' ? '' : cleaned;
}

function hashOne(
  { root, isContext, exclude = [], owners = false, ref }: HashSource,
  path: string,
  digests: FileDigests | undefined,
  context: JobContext,
): HashedSource {
  const real = pathInRoot(root, path);
  const stats = statIfThere(real);
  if (!stats) {
    if (ref !== undefined)
      throw new ShoalError(
        'NOT_FOUND',
        `failed to compute cache key: failed to calculate checksum of ref ${ref}: "/${relative(root, real)}": not found`,
      );
    const reason = `stat ${path}: file does not exist`;
    const where = isContext ? 'file not found in build context or excluded by .dockerignore: ' : '';
    throw new ShoalError('NOT_FOUND', where + reason);
  }
  const name = nameOf(real);
  const hash = createHash('sha256');
  const add = (item: TreeItem, buffer?: Buffer): void =>
    addItem(hash, item, { owners, buffer, digests }, context);
  if (stats.isDirectory()) {
    const excluded = new IgnorePatterns(exclude.join('\n'));
    const buffer = Buffer.allocUnsafe(READ_BYTES);
    let [files, bytes] = [0, 0];
    add({ entry: entryOf('', name, stats, 'directory'), path: name, stats });
    for (const item of itemsOf(name, { whiteouts: false })) {
      if (!excluded.isEmpty && excluded.matches(item.entry.name)) continue;
      add(item, buffer);
      files += 1;
      bytes += item.entry.size;
    }
    return { root, path, hash: `dir:${hash.digest('hex')}`, files, bytes };
  }
  const entry = entryOf('', name, stats, typeOf(stats));
  add({ entry, path: name, stats });
  return { root, path, hash: `file:${hash.digest('hex')}`, files: 1, bytes: entry.size };
}

function statIfThere(path: string): Stats | undefined {
  try {
    return lstatSync(path);
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw error;
  }
}

interface HashedParts {
  readonly owners: boolean;
  readonly buffer: Buffer | undefined;
  readonly digests: FileDigests | undefined;
}

function addItem(
  hash: Hash,
  { entry, path, stats }: TreeItem,
  { owners, buffer, digests }: HashedParts,
  context: JobContext,
): void {
  context.check();
  // Every property of the entry counts, except those named here.
  const { mtime: _, uid, gid, xattrs, ...described } = entry;
  const attributes = [...xattrs].map(([name, value]) => `${name}=${value.toString('hex')}`).sort();
  const facts: unknown[] = [...Object.values(described), attributes, ...(owners ? [uid, gid] : [])];
  const hasContent = entry.type === 'file' && entry.size > 0;
  const content = (): Iterable<Buffer> => checked(contentOf({ entry, path }, buffer), context);
  if (digests && hasContent) facts.push(digests.of(stats, content));
  hash.update(`${JSON.stringify(facts)}\n`);
  if (!digests && hasContent) for (const piece of content()) hash.update(piece);
}

function* checked(content: Iterable<Buffer>, context: JobContext): Generator<Buffer> {
  for (const piece of content) {
    context.check();
    yield piece;
  }
}
