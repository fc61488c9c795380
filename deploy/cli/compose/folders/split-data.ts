import { basename, dirname } from 'node:path';
import { nameOf } from '#proto/image/tar-entry.ts';
import { comparableName, type FolderManifest, withParents } from '#proto/types/volumes/folders.ts';
import { isWithin } from '#proto/types/volumes/host-folders.ts';
import type { Checkout } from '../checkout/checkout.ts';
import { childrenOf, type Entry, isOfDatabase, type Listing, list } from './entries.ts';
import { type GitFiles, gitFilesOf, ignoredIn, isIgnored, NO_GIT } from './git.ts';
import type { PathKind } from './places.ts';

export interface SplitOpts {
  /** The project's folder. */
  readonly directory: string;
  readonly root: string;
  readonly checkout: Checkout;
  readonly hollow: ReadonlySet<string>;
  /** The values of `x-shoal-path`, by the names of entries. */
  readonly kinds: ReadonlyMap<string, PathKind>;
}

export interface Split extends Listing {
  readonly manifest: FolderManifest;
  readonly lenientEntries: () => readonly Entry[];
}

/** Separates the project's files from data: databases, and what Git ignores, which another checkout lacks. */
export async function splitData(top: Entry, opts: SplitOpts): Promise<Split> {
  const innermostFirst = [...opts.kinds].sort(([a], [b]) => b.length - a.length);
  const kindAt = (name: string): PathKind | undefined =>
    innermostFirst.find(([folder]) => isWithin(name, folder))?.[1];
  const listed = (ignores: (name: string) => boolean, checkout: Checkout): Listing => {
    const isData = (entry: Entry, children: readonly string[] | undefined): boolean => {
      const kind = kindAt(entry.name);
      return kind === undefined ? ignores(entry.name) || isOfDatabase(entry, children) : kind !== 'files';
    };
    const { entries, data } = list([top], {
      hollow: opts.hollow,
      isData,
      checkout,
    });
    return { entries: entries.filter(({ isHollow }) => !isHollow), data };
  };
  const git = await askGit(top, opts);
  const ignored = new Set(git.ignored.map(comparableName));
  const tracked = new Set(git.tracked.map(comparableName).flatMap(withParents));
  const ignores = (name: string): boolean => ignored.has(comparableName(name));
  const { entries, data } = listed(ignores, opts.checkout);
  const isTracked = (name: string): boolean => kindAt(name) === 'files' || tracked.has(comparableName(name));
  const { owned = [], others = [] } = Object.groupBy(opts.kinds.keys(), (name) =>
    kindAt(name) === 'files' ? 'owned' : 'others',
  );
  return {
    entries,
    data: data.filter(({ name }) => kindAt(name) !== 'empty'),
    manifest: {
      tracked: entries.map(({ name }) => name).filter(isTracked),
      owned,
      spared: [...others, ...data.map(({ name }) => name), ...git.absent],
    },
    lenientEntries: () => listed(ignores, opts.checkout.lenient()).entries,
  };
}

const ALL_IGNORED: GitFiles = { ...NO_GIT, ignored: [''] };

/** A project that is ignored as a whole is not the repository's. */
async function askGit(top: Entry, { directory, root, kinds }: SplitOpts): Promise<GitFiles> {
  const isFolder = top.stats.isDirectory();
  const isDecided = kinds.has('') || isOfDatabase(top, isFolder ? childrenOf(top, true) : []);
  if (isDecided || (await isIgnored(directory))) return NO_GIT;
  if (await isIgnored(isFolder ? root : dirname(root))) return ALL_IGNORED;
  if (isFolder) return await gitFilesOf(root);
  const ignored = (await ignoredIn(dirname(root))).map(comparableName);
  return ignored.includes(comparableName(nameOf(`/${basename(root)}`))) ? ALL_IGNORED : NO_GIT;
}

/** Returns the manifest for a mount of the entry `name`. */
export function manifestBelow({ tracked, owned, spared }: FolderManifest, name: string): FolderManifest {
  const below = (names: readonly string[]): string[] =>
    names.flatMap((each) => (isWithin(each, name) ? each.slice(name.length) : []));
  const isOwned = owned.some((folder) => isWithin(name, folder));
  return { tracked: below(tracked), owned: isOwned ? [''] : below(owned), spared: below(spared) };
}
