import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { MemoryFile } from '../engine.ts';
import { accountsIn } from '../files/accounts.ts';
import { maybeReadText } from '../linux/files/maybe-read.ts';
import { toHostId } from '../linux/security/id-map.ts';
import type { UserNamespace } from '../linux/security/user-namespace.ts';
import { MS, mount } from '../linux/sys.ts';
import { requestedCapabilities } from '../oci/capabilities.ts';
import { bindMount } from '../oci/mounts.ts';
import type { OciMount } from '../oci/types.ts';
import { resolveUser } from '../oci/user.ts';
import type { ContainerSpec } from './record.ts';
import { WritableFiles } from './writable-files.ts';

const OPTIONS = ['bind', 'ro', 'nosuid', 'nodev', 'rprivate'];
const WRITABLE_OPTIONS = OPTIONS.filter((option) => option !== 'ro');
const [READ, WRITE] = [0o4, 0o2];
const ANY_EXECUTE = 0o111;
const VARIABLES_FILE = 'variables';

/** Writes the files into the container's bundle, which is in memory (a tmpfs) and removed when the container has ended. Returns their mounts. */
export function writeMemoryFiles(
  bundle: string,
  files: readonly MemoryFile[],
  users: UserNamespace | undefined,
): OciMount[] {
  return files.map(({ destination, data, uid, gid, mode }, index) => {
    const folder = join(bundle, 'files');
    mkdirSync(folder, { recursive: true, mode: users ? 0o711 : 0o700 });
    const path = join(folder, String(index));
    writeFileSync(path, data, { mode: 0o600 });
    setAttributes(path, { uid, gid, mode }, users);
    return bindMount(path, destination, mode & ANY_EXECUTE ? OPTIONS : [...OPTIONS, 'noexec']);
  });
}

/** Provides the writable files in a container's folder on disk, and returns their mounts. */
export function writeWritableFiles(
  { folder, mountsFolder }: { readonly folder: string; readonly mountsFolder: string },
  files: readonly MemoryFile[],
  users: UserNamespace | undefined,
): OciMount[] {
  const onDisk = new WritableFiles(folder);
  onDisk.keepOnly(files);
  return files.map((file, index) => {
    const path = onDisk.provide(file);
    if (users === undefined) return bindMount(path, file.destination, WRITABLE_OPTIONS);
    // The root of a user namespace cannot reach the folder.
    const reachable = join(mountsFolder, `file-${index}`);
    mkdirSync(mountsFolder, { recursive: true, mode: 0o711 });
    writeFileSync(reachable, '');
    mount(users.mapped(path), reachable, '', MS.BIND);
    return bindMount(reachable, file.destination, WRITABLE_OPTIONS);
  });
}

/** Returns the files with the owners that `servesUser` asks for. `root` is the container's root file system. */
export function servingUser(
  files: readonly MemoryFile[],
  { config, hostConfig }: ContainerSpec,
  root: string,
): readonly MemoryFile[] {
  if (!files.some(({ servesUser }) => servesUser)) return files;
  const {
    uid,
    gid,
    additionalGids = [],
  } = resolveUser(config.User ?? '', hostConfig.GroupAdd ?? [], accountsIn(root));
  if (uid === 0 && requestedCapabilities(hostConfig).includes('CAP_DAC_OVERRIDE')) return files;
  return files.map((file) => {
    const granted = [gid, ...additionalGids].includes(file.gid) ? file.mode >> 3 : file.mode;
    const needed = file.isWritable ? READ | WRITE : READ;
    return file.servesUser && (granted & needed) !== needed ? { ...file, uid } : file;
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
