import { lstatSync, readlinkSync, type Stats } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { refused, type ShoalError } from '#proto/base/errors.ts';
import { Handle } from '../linux/files/handle.ts';
import { isLocalPath } from '../linux/files/local-paths.ts';
import { isWithin } from '../linux/files/mounts.ts';
import { resolveLinks } from '../linux/files/root-path.ts';
import { normalizedPath } from './mounts.ts';
import type { OciConfig, OciMount } from './types.ts';

/*
 * crun prepares a container as the host's root, and trusts what it finds in /dev, /proc and /sys. So it gets paths without
 * symbolic links, and no image, volume or Dockerfile may put files where crun looks.
 */

/**
 * The kernel's file systems, in the order in which they are mounted after everything else. A running container can still
 * redirect a mount by a link in a shared volume, but these then hide it.
 */
const MOUNTED_LAST = ['/sys', '/proc', '/dev'];
const CGROUPS = '/sys/fs/cgroup';
/** The folders in which crun mounts or creates more. */
const RUNTIME_PARENTS = ['/', '/dev', '/sys', '/sys/fs'];
/** The paths that crun opens, with everything below them. */
const RUNTIME_FILES = ['/proc', '/dev/null', '/dev/console', '/dev/ptmx', '/dev/pts'];
/** The kernel's links to the files of processes, which can be outside the container (CVE-2024-21626). */
const PROCESS_LINKS = /^\/(proc\/(\d+|self|thread-self)\/|dev\/(fd|stdin|stdout|stderr)(\/|$))/;

interface Placed extends OciMount {
  /** True if the daemon or the host's administrator has chosen both the content and the place. */
  readonly isTrusted: boolean;
}

/** A file at a path of the container. 'unknown': in a file system that does not exist yet, or that may hang. */
type Found = { readonly stats: Stats; readonly target?: string } | 'missing' | 'unknown';

/**
 * Returns the configuration with its mount points, devices, masked paths and working directory resolved inside `root`. `untrusted` has the
 * mounts whose files a container or Dockerfile has made. Throws FAILED_PRECONDITION for a path that crun cannot use safely.
 */
export function withPlacesInRoot(config: OciConfig, root: string, untrusted: readonly OciMount[]): OciConfig {
  const view = new RootView(root);
  for (const mount of config.mounts) view.add(placeMount(view, mount, !untrusted.includes(mount)));
  const devices = config.linux.devices.map((device) => {
    const given = join('/', device.path);
    return {
      ...device,
      path: join(view.place(`create the device ${given}`, dirname(given)), basename(given)),
    };
  });
  const turn = ({ destination }: OciMount): number =>
    MOUNTED_LAST.findIndex((folder) => isWithin(destination, folder));
  return {
    ...config,
    process: { ...config.process, cwd: placeWorkdir(view, config.process.cwd) },
    mounts: view.mounts.map(({ isTrusted: _, ...mount }) => mount).sort((a, b) => turn(a) - turn(b)),
    linux: {
      ...config.linux,
      devices,
      maskedPaths: config.linux.maskedPaths.map((path) => placeCover(view, path)),
      readonlyPaths: config.linux.readonlyPaths.map((path) => placeCover(view, path)),
    },
  };
}

function placeMount(view: RootView, mount: OciMount, hasTrustedFiles: boolean): Placed {
  const action = `mount on ${mount.destination}`;
  const destination = view.place(action, mount.destination);
  const isTrusted = hasTrustedFiles && destination === normalizedPath(mount.destination);
  const outer = view.mountAt(destination);
  if (!isTrusted) refuseReserved(view, action, destination);
  if (outer?.isTrusted === false && outer.destination !== destination && isWithin(destination, '/dev'))
    throw cannot(action, `it is inside the mount ${outer.destination}, and mounts in /dev cannot be nested`);
  return { ...mount, destination, isTrusted };
}

/** Resolves a masked or read-only path. crun skips a missing one. */
function placeCover(view: RootView, given: string): string {
  const action = `mount on ${given}`;
  const path = view.resolve(action, given);
  if (path !== normalizedPath(given)) refuseReserved(view, action, path);
  return path;
}

function refuseReserved(view: RootView, action: string, path: string): void {
  if (
    RUNTIME_PARENTS.includes(path) ||
    RUNTIME_FILES.some((file) => isWithin(path, file)) ||
    view.isInCgroups(path)
  )
    throw cannot(action, `it is at ${path}, which belongs to the container runtime`);
}

function placeWorkdir(view: RootView, given: string): string {
  const action = `use the working directory ${given}`;
  const path = view.place(action, given);
  if (PROCESS_LINKS.test(path) || view.isInCgroups(path))
    throw cannot(action, `${path} can lead out of the container`);
  return path;
}

function cannot(action: string, reason: string): ShoalError {
  return refused(`cannot ${action}: ${reason}. Use another path, or correct the image or volume`);
}

/** The files of a container as crun will find them, after the mounts that have been added. */
class RootView {
  readonly mounts: Placed[] = [];
  readonly #root: string;
  readonly #isLocal = new Map<string, boolean>();
  /** By folder and name. Most paths have the same parents, and each is looked at for its links and for its kind. */
  readonly #found = new Map<string, Found>();

  constructor(root: string) {
    this.#root = root;
  }

  add(mount: Placed): void {
    this.mounts.push(mount);
  }

  mountAt(path: string): Placed | undefined {
    return this.mounts.findLast(({ destination }) => isWithin(path, destination));
  }

  /** Whether a folder that crun created at this path would be a cgroup of the host. */
  isInCgroups(path: string): boolean {
    return path !== CGROUPS && this.mountAt(path)?.type === 'cgroup';
  }

  /** Returns a path without symbolic links. Throws if crun could not create or open it without harm. */
  place(action: string, given: string): string {
    const path = this.resolve(action, given);
    for (let part = path; part !== '/'; part = dirname(part)) {
      const found = this.#find(part);
      // crun opens these paths: a pipe would block it, and a device would be one of the host.
      if (typeof found === 'object' && isSpecial(found.stats))
        throw cannot(action, `${part} is ${found.stats.isFIFO() ? 'a named pipe' : 'a device'}`);
      // Without `rro`, crun makes a mount read-only only after it has created everything.
      const { options = [] } = this.mountAt(part) ?? {};
      if (found === 'missing' && options.includes('ro') && !options.includes('rro'))
        throw cannot(action, `${part} is missing in a read-only file system`);
    }
    return path;
  }

  resolve(action: string, path: string): string {
    const targetOf = (name: string): string | undefined => {
      const found = this.#find(`/${name}`);
      return typeof found === 'object' ? found.target : undefined;
    };
    try {
      return `/${resolveLinks(path, targetOf)}`;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ELOOP') throw error;
      throw cannot(action, 'too many levels of symbolic links');
    }
  }

  #find(path: string): Found {
    const mount = this.mountAt(path);
    if (mount === undefined) return this.#findBelow(this.#root, path.slice(1));
    const { type, source, destination } = mount;
    if (type !== 'bind' || path === destination || isWithin(path, '/dev')) return 'unknown';
    const isLocal = this.#isLocal.getOrInsertComputed(source, () => isLocalPath(source));
    return isLocal ? this.#findBelow(source, relative(destination, path)) : 'unknown';
  }

  #findBelow(folder: string, name: string): Found {
    return this.#found.getOrInsertComputed(`${folder}\0${name}`, () => findBelow(folder, name));
  }
}

/** Follows no symbolic link, because running containers may change the folder. */
function findBelow(folder: string, name: string): Found {
  try {
    using top = Handle.open(folder);
    using parent = top.folderBelow(dirname(name));
    if (parent === undefined) return 'missing';
    const path = join(parent.path, basename(name));
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return 'missing';
    return stats.isSymbolicLink() ? { stats, target: readlinkSync(path) } : { stats };
  } catch {
    // crun meets the same failure, and reports it.
    return 'unknown';
  }
}

function isSpecial(stats: Stats): boolean {
  return stats.isFIFO() || stats.isCharacterDevice() || stats.isBlockDevice();
}
