import type { FolderOwner } from '#proto/types/settings/folder-table.ts';
import { UNCLAIMED_ID } from '#proto/types/volumes/folders.ts';
import type { ComposeMount } from '../model.ts';
import type { Entry } from './entries.ts';

/* Decides who owns the files of a folder in the cluster. The number of a laptop's user means nothing there. */

export interface FolderUse {
  readonly mount: ComposeMount;
  /** The service's `user`. */
  readonly user?: string | undefined;
}

/** Returns the owner and mode of an entry in the cluster. `isData` is true for what tasks may change in place. */
export type OwnerRule = (found: FolderOwner, isData: boolean) => FolderOwner;

const UNCLAIMED = { uid: UNCLAIMED_ID, gid: UNCLAIMED_ID };

/** Returns the rule for a volume. `isPersonal` tells the user who has made the checkout. */
export function ownerRuleOf(uses: readonly FolderUse[], isPersonal: (uid: number) => boolean): OwnerRule {
  const userOf = ({ user = '' }: FolderUse): string => user.replace(/:.*/, '');
  const writers = new Set(uses.filter(({ mount }) => !mount.read_only).map(userOf));
  const hasOneWriter = writers.size === 1 && writers.isDisjointFrom(new Set(['', '0', 'root']));
  // Docker Desktop lets every user write, and root may change to a user that is not known in advance.
  if (process.platform !== 'linux')
    return ({ mode }, isData) => ({
      ...UNCLAIMED,
      mode: !hasOneWriter && isData && (mode & 0o204) === 0o204 ? mode | 0o022 : mode,
    });
  const hasOneUser = hasOneWriter && new Set(uses.map(userOf)).size === 1;
  return (found) => {
    const isForeign = found.uid !== 0 && isPersonal(found.uid) && !writers.has(String(found.uid));
    // Another service may read a private file as its owner.
    const isFree = hasOneUser || (hasOneWriter && (found.mode & 0o004) !== 0);
    return isForeign && isFree ? { ...found, ...UNCLAIMED } : found;
  };
}

/** Tasks may depend on the write permission of group or others, so it stays. */
export function inVolume(entry: Entry, rule: OwnerRule, isData = false): Entry {
  const { stats, form } = entry;
  const found = { uid: stats.uid, gid: stats.gid, mode: form.mode | (stats.mode & 0o022) };
  const { mode, ...owner } = rule(found, isData || stats.isDirectory());
  return { ...entry, owner, form: { ...form, mode } };
}

/** In a read-only mount, the owner counts only if it may do more than others. */
export function inImage(entry: Entry, isPersonal: (uid: number) => boolean): Entry {
  const { mode } = entry.form;
  const isPublic = ((mode >> 6) & 0o65) === (mode & 0o5);
  return isPublic && isPersonal(entry.stats.uid) ? { ...entry, owner: { uid: 0, gid: 0 } } : entry;
}
