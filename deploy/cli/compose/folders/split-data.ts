import { basename, dirname } from 'node:path';
import { nameOf } from '#proto/image/tar-entry.ts';
import { type Entry, isAtOrBelow, isOfDatabase, type Listing, list } from './entries.ts';
import { ignoredIn, isIgnored } from './git-ignored.ts';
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
    innermostFirst.find(([folder]) => isAtOrBelow(name, folder))?.[1];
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
