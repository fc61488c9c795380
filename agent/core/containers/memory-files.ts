import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { MemoryFile } from '../engine.ts';
import { maybeReadText } from '../linux/files/maybe-read.ts';
import { toHostId } from '../linux/security/id-map.ts';
import type { UserNamespace } from '../linux/security/user-namespace.ts';
import { bindMount } from '../oci/mounts.ts';
import type { OciMount } from '../oci/types.ts';

const OPTIONS = ['bind', 'ro', 'nosuid', 'nodev', 'rprivate'];
const ANY_EXECUTE = 0o111;
const VARIABLES_FILE = 'variables';

/**
 * Writes the files into the container's bundle, which is in memory (a tmpfs) and removed when the container has ended.
 * Returns their mounts.
 */
export function writeMemoryFiles(
  bundle: string,
  files: readonly MemoryFile[],
  users: UserNamespace | undefined,
): OciMount[] {
  if (files.length === 0) return [];
  const folder = join(bundle, 'files');
  mkdirSync(folder, { mode: 0o711 });
  return files.map(({ destination, data, uid, gid, mode }, index) => {
    const path = join(folder, String(index));
    writeFileSync(path, data, { mode: 0o600 });
    setAttributes(path, { uid, gid, mode }, users);
    return bindMount(path, destination, mode & ANY_EXECUTE ? OPTIONS : [...OPTIONS, 'noexec']);
  });
}

/** Keeps a container's secret variables in its bundle, where later commands find them, also after a restart of the daemon. */
export function writeVariables(bundle: string, variables: readonly string[]): void {
  if (variables.length > 0)
    writeFileSync(join(bundle, VARIABLES_FILE), variables.join('\0'), { mode: 0o600 });
}

/** Returns the secret variables of a running container, as `NAME=value`. */
export function readVariables(bundle: string): string[] {
  return maybeReadText(join(bundle, VARIABLES_FILE))?.split('\0') ?? [];
}

/** Gives a file of this machine the owner and mode that a container is to see. */
export function setAttributes(
  path: string,
  { uid, gid, mode }: Pick<MemoryFile, 'uid' | 'gid' | 'mode'>,
  users: UserNamespace | undefined,
): void {
  const { users: uids, groups: gids } = users?.maps ?? {};
  chownSync(path, uids ? hostId(uids, uid) : uid, gids ? hostId(gids, gid) : gid);
  chmodSync(path, mode);
}

/** Maps a container id to a host id. An unmapped owner becomes the container's root, so other users get no access. */
function hostId(map: Parameters<typeof toHostId>[0], id: number): number {
  return toHostId(map, id) ?? toHostId(map, 0) ?? id;
}
