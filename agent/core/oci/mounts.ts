import { refused } from '#proto/base/errors.ts';
import type { MountPoint } from '../containers/record.ts';
import type { OciMount } from './types.ts';

const GUARDED = ['nosuid', 'noexec', 'nodev'];

/** Returns the mounts that every container has. /dev/shm is added separately. */
export function defaultMounts({
  privileged,
  writableCgroups = privileged,
}: {
  privileged: boolean;
  writableCgroups?: boolean | undefined;
}): OciMount[] {
  const options = (isWritable: boolean): string[] => [...GUARDED, isWritable ? 'rw' : 'ro'];
  return [
    { destination: '/proc', type: 'proc', source: 'proc', options: GUARDED },
    {
      destination: '/dev',
      type: 'tmpfs',
      source: 'tmpfs',
      options: ['nosuid', 'strictatime', 'mode=755', 'size=65536k'],
    },
    {
      destination: '/dev/pts',
      type: 'devpts',
      source: 'devpts',
      options: ['nosuid', 'noexec', 'newinstance', 'ptmxmode=0666', 'mode=0620', 'gid=5'],
    },
    { destination: '/sys', type: 'sysfs', source: 'sysfs', options: options(privileged) },
    { destination: '/sys/fs/cgroup', type: 'cgroup', source: 'cgroup', options: options(writableCgroups) },
    { destination: '/dev/mqueue', type: 'mqueue', source: 'mqueue', options: GUARDED },
  ];
}

/** Returns true if one of the mounts replaces /dev. The container then gets none of the usual mounts below /dev. */
export function replacesDev(mounts: readonly { readonly destination: string }[]): boolean {
  return mounts.some(({ destination }) => destination === '/dev');
}

/** Returns a private /dev/shm of the given size. */
export function sharedMemory(bytes: number): OciMount {
  return {
    destination: '/dev/shm',
    type: 'tmpfs',
    source: 'shm',
    options: [...GUARDED, 'mode=1777', `size=${bytes}`],
  };
}

/** Returns a bind mount. Adds `ro` to `rro`, because a runtime without `rro` ignores it and would mount writable. */
export function bindMount(source: string, destination: string, given: readonly string[]): OciMount {
  const options = given.flatMap((option) => (option === 'rro' ? ['ro', 'rro'] : option));
  return { destination, type: 'bind', source, options };
}

/**
 * Returns a mount's access option: `rw`, `ro`, or `rro` (read-only including submounts). Throws FAILED_PRECONDITION if the
 * mount requires `rro` and the kernel does not support it.
 */
export function accessOption(
  { rw, nonRecursive, submounts }: Pick<MountPoint, 'rw' | 'nonRecursive' | 'submounts'>,
  { kernel, recursiveReadOnly }: { readonly kernel: string; readonly recursiveReadOnly: boolean },
): 'rw' | 'ro' | 'rro' {
  if (rw) return 'rw';
  if (nonRecursive || submounts === 'writable') return 'ro';
  if (recursiveReadOnly) return 'rro';
  if (submounts === undefined) return 'ro';
  throw refused(`recursively read-only mounts need Linux 5.12, and this node has ${kernel}`);
}

/** Returns a tmpfs mount; `options` as in `docker run --tmpfs`. */
export function tmpfsMount(destination: string, options: readonly string[]): OciMount {
  // Omit the defaults that the user overrides: crun keeps `noexec` even if `exec` follows it.
  const guarded = GUARDED.filter((option) => !options.includes(option.replace(/^no/, '')));
  return { destination, type: 'tmpfs', source: 'tmpfs', options: [...guarded, ...options] };
}

/** Sorts mounts so that none hides another: parents come first. For the same destination the last mount wins. */
export function sortedMounts(mounts: readonly OciMount[]): OciMount[] {
  const byPlace = new Map(mounts.map((mount) => [normalizedPath(mount.destination), mount]));
  return [...byPlace.entries()].sort(([a], [b]) => depth(a) - depth(b)).map(([, mount]) => mount);
}

/** Returns a container path without doubled or trailing slashes. */
export function normalizedPath(path: string): string {
  return `/${path
    .split('/')
    .filter((part) => part !== '' && part !== '.')
    .join('/')}`;
}

function depth(path: string): number {
  return path === '/' ? 0 : path.split('/').length - 1;
}
