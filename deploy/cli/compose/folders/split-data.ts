import { execFile } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { promisify } from 'node:util';
import { ShoalError } from '#proto/base/errors.ts';
import { nameOf } from '#proto/image/tar-entry.ts';
import { isWithin } from '#proto/types/volumes/host-folders.ts';
import { type Entry, isOfDatabase, type Listing, list } from './entries.ts';
import type { PathKind } from './places.ts';

export interface SplitOpts {
  /** The project's folder. */
  readonly directory: string;
  readonly root: string;
  readonly hollow: ReadonlySet<string>;
  /** The values of `x-shoal-path`, by the names of entries. */
  readonly kinds: ReadonlyMap<string, PathKind>;
}

/** Separates the project's files from data: databases, and what Git ignores, which another checkout lacks. */
export async function splitData(top: Entry, opts: SplitOpts): Promise<Listing> {
  const innermostFirst = [...opts.kinds].sort(([a], [b]) => b.length - a.length);
  const kindAt = (name: string): PathKind | undefined =>
    innermostFirst.find(([folder]) => isWithin(name, folder))?.[1];
  const ignored = await ignoredNames(top, opts);
  const isData = (entry: Entry, children: readonly string[] | undefined): boolean => {
    const kind = kindAt(entry.name);
    return kind === undefined ? ignored.has(entry.name) || isOfDatabase(entry, children) : kind !== 'files';
  };
  const { entries, data } = list([top], { hollow: opts.hollow, isData });
  return {
    entries: entries.filter(({ isHollow }) => !isHollow),
    data: data.filter(({ name }) => kindAt(name) !== 'empty'),
  };
}

/** A project that is ignored as a whole is not the repository's. */
async function ignoredNames({ stats }: Entry, { directory, root }: SplitOpts): Promise<Set<string>> {
  if (await isIgnored(directory)) return new Set();
  if (!stats.isDirectory()) {
    const folder = dirname(root);
    return new Set(
      (await isIgnored(folder)) || (await ignoredIn(folder)).has(nameOf(basename(root))) ? [''] : [],
    );
  }
  if (await isIgnored(root)) return new Set(['']);
  return new Set([...(await ignoredIn(root))].map((path) => path && `/${path}`));
}

const GIT_MS_MAX = 60_000;
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024;

/** Whether Git ignores the folder itself, and tracks nothing in it. False without Git or a repository. */
async function isIgnored(folder: string): Promise<boolean> {
  // For `.`, Git would also apply the pattern `folder/*`.
  return (await git(folder, ['check-ignore', `../${basename(realpathSync(folder))}`])) !== undefined;
}

/** Returns the paths below a folder that Git ignores, in latin1 form. A folder stands for all in it. */
async function ignoredIn(folder: string): Promise<Set<string>> {
  const [prefix = '', status = ''] = await Promise.all([
    git(folder, ['rev-parse', '--show-prefix']),
    git(folder, [
      'status',
      '--porcelain',
      '-z',
      '--no-renames',
      '--ignored=matching',
      '--untracked-files=all',
      '.',
    ]),
  ]);
  // The paths start at the top of the repository.
  const start = `!! ${prefix.replace(/\n$/, '')}`;
  const lines = status.split('\0').filter((line) => line.startsWith(start));
  return new Set(lines.map((line) => line.slice(start.length).replace(/\/$/, '')));
}

/** Returns undefined if Git is missing or says no. */
async function git(cwd: string, args: readonly string[]): Promise<string | undefined> {
  const opts = { cwd, timeout: GIT_MS_MAX, maxBuffer: OUTPUT_BYTES_MAX, encoding: 'latin1' } as const;
  try {
    return (await promisify(execFile)('git', ['--no-optional-locks', ...args], opts)).stdout;
  } catch (error) {
    const { killed, code } = error as { killed?: boolean; code?: unknown };
    if (!killed && code !== 'ERR_CHILD_PROCESS_STDIO_MAXBUFFER') return undefined;
    throw new ShoalError('RESOURCE_EXHAUSTED', 'has more files than Git can list in a minute', {
      cause: error,
    });
  }
}
