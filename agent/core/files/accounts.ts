import { readFileSync } from 'node:fs';
import { ShoalError } from '#proto/base/errors.ts';
import { Handle, readTextInRoot, unlessMissing } from '../linux/files/handle.ts';
import { parseMountInfo } from '../linux/files/mounts.ts';
import { rootOf } from '../linux/processes/process.ts';
import type { Accounts } from '../oci/user.ts';

/** Size limit of an account file: enough for 50,000 users, yet small enough to parse on the main thread. */
const BYTES_MAX = 4 * 1024 * 1024;

/** Reads the users and groups of a root file system. Throws as `readTextInRoot` does. */
export function accountsIn(root: string, opts: { sameMount?: boolean } = {}): Accounts {
  return { passwd: accountFileIn(root, '/etc/passwd', opts), group: accountFileIn(root, '/etc/group', opts) };
}

/**
 * Like `accountsIn` for a running container, but never blocks on a network file system: returns undefined unless both files
 * are on the container's own overlay mount.
 */
export function localAccountsOf(pid: number): Accounts | undefined {
  try {
    // The process may have called chroot into a volume.
    const mounts = parseMountInfo(readFileSync(`/proc/${pid}/mountinfo`, 'latin1'));
    if (mounts.findLast(({ target }) => target === '/')?.type !== 'overlay') return undefined;
    return accountsIn(rootOf(pid), { sameMount: true });
  } catch (error) {
    if (error instanceof ShoalError) throw error;
    return undefined;
  }
}

/** Returns the text of /etc/passwd or /etc/group; '' if the file is missing. */
export function accountFileIn(root: string, path: string, opts: { sameMount?: boolean } = {}): string {
  using folder = unlessMissing(() => Handle.open(root));
  return (folder && readTextInRoot(folder, path, { bytesMax: BYTES_MAX, ...opts })) ?? '';
}
