export type Sharing = 'shared' | 'private' | 'locked';

/** The steps that use a folder of a cache mount. */
export interface FolderUse {
  readonly users: number;
  /** Whether more steps with `sharing=shared` may use it. */
  readonly isShared: boolean;
  /** A build has emptied the cache. The folder is removed after its last user. */
  readonly isDiscarded: boolean;
}

/**
 * Returns the name of the folder that a step gets for a cache mount; undefined if it must wait. `folders` are those of the
 * cache, with their use. If all are taken, only `locked` waits, and the others get a new folder. Pure.
 */
export function chooseFolder(
  cache: string,
  sharing: Sharing,
  folders: ReadonlyMap<string, FolderUse | undefined>,
): string | undefined {
  const kept = [...folders].filter(([, use]) => use?.isDiscarded !== true);
  const shared = sharing === 'shared' ? kept.find(([, use]) => use?.isShared) : undefined;
  const found = shared ?? kept.find(([, use]) => use === undefined);
  if (found) return found[0];
  if (sharing === 'locked' && kept.length > 0) return undefined;
  let name = cache;
  for (let number = 1; folders.has(name); number++) name = `${cache}.${number}`;
  return name;
}
