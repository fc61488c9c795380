import { Handle, readTextInRoot, unlessMissing } from '../linux/files/handle.ts';
import type { Accounts } from '../oci/user.ts';

/** Enough for 50,000 users, and parsed on the main thread. */
const BYTES_MAX = 4 * 1024 * 1024;

/** Reads the users and groups of a root file system. Throws as `readTextInRoot` does. */
export function accountsIn(root: string, opts: { sameMount?: boolean } = {}): Accounts {
  return { passwd: accountFileIn(root, '/etc/passwd', opts), group: accountFileIn(root, '/etc/group', opts) };
}

/** Returns the text of /etc/passwd or /etc/group; '' if the file is missing. */
export function accountFileIn(root: string, path: string, opts: { sameMount?: boolean } = {}): string {
  using folder = unlessMissing(() => Handle.open(root));
  return (folder && readTextInRoot(folder, path, { bytesMax: BYTES_MAX, ...opts })) ?? '';
}
