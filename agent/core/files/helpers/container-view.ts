import { readlinkSync } from 'node:fs';
import { nameOf } from '#proto/image/tar-entry.ts';
import { FolderMap } from '../../image/tree/folder-map.ts';
import { Handle, unlessMissing } from '../../linux/files/handle.ts';
import { makeSlave, readMounts } from '../../linux/files/mounts.ts';
import { openRootMount } from '../../linux/files/root-mount.ts';
import { isAlive, namespaceFile, type ProcessRef, rootOf } from '../../linux/processes/process.ts';
import type { IdMaps } from '../../linux/security/id-map.ts';
import { enterNewMountNamespace, MS, mount, SyscallError } from '../../linux/sys.ts';
import type { ContainerRoot } from '../archive-entries.ts';
import { openPart } from './path-jobs.ts';

export interface JobContext {
  /** Reports progress. `bytes`: the amount written to a container or volume since the previous call. */
  readonly progress: (bytes: number) => void;
  /** Ends the helper after this job. */
  readonly retire: () => void;
}

interface Bind {
  readonly source: string;
  readonly subpath?: string | undefined;
  readonly destination: string;
  readonly rw: boolean;
}

/** Tells a helper how to reach a container's files: through its init process, or at a mounted root file system. */
export interface ContainerView {
  /** The container's name or id as given in the request. */
  readonly container: string;
  readonly idMaps?: IdMaps | undefined;
  readonly files:
    | { readonly init: ProcessRef }
    | { readonly rootfs: string; readonly binds: readonly Bind[] };
}

/** The result of a job if the container exited before the job began. */
export const ENDED = 'ended';

/** Gives `work` the container's file system as its processes see it. */
export async function inView<T>(
  { files, ...view }: ContainerView,
  context: JobContext,
  work: (root: ContainerRoot) => T | Promise<T>,
): Promise<T | typeof ENDED> {
  if ('rootfs' in files) {
    if (files.binds.length > 0) bindAll(files.rootfs, files.binds, context);
    using folder = Handle.open(files.rootfs);
    return await work({ ...view, folder });
  }
  // Holding the mount namespace open keeps the volumes mounted if the container exits during the job.
  using namespace = ofProcess(namespaceFile(files.init.pid, 'mnt'));
  using folder = ofProcess(rootOf(files.init.pid));
  return namespace && folder && isAlive(files.init) ? await work({ ...view, folder }) : ENDED;
}

/** Gives `work` the root file system of a running container without its mounts. */
export function inRootMount(
  init: ProcessRef,
  context: JobContext,
  work: (root: string) => void,
): undefined | typeof ENDED {
  using namespace = ofProcess(namespaceFile(init.pid, 'mnt'));
  if (!namespace || !isAlive(init)) return ENDED;
  context.retire();
  using root = openRootMount(namespace);
  work(root.path);
  return undefined;
}

/** Opens a file below /proc/PID; undefined if the process is ending, which the kernel reports with several errors. */
function ofProcess(path: string): Handle | undefined {
  try {
    return unlessMissing(() => Handle.open(path));
  } catch (error) {
    if (['ESRCH', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw error;
  }
}

/** Bind-mounts folders into `rootfs` in a new mount namespace, so that they vanish when this helper exits or dies. */
function bindAll(rootfs: string, binds: readonly Bind[], context: JobContext): void {
  context.retire();
  enterNewMountNamespace();
  makeSlave('/');
  for (const { source, subpath, destination, rw } of binds.toSorted(
    (a, b) => a.destination.length - b.destination.length,
  )) {
    using part = subpath === undefined ? unlessMissing(() => Handle.open(source)) : openPart(source, subpath);
    if (!part?.stat().isDirectory()) continue;
    using folders = new FolderMap(nameOf(rootfs), []);
    const target = folders.ensure(nameOf(destination).split('/').slice(1));
    mount(part.path, target.path, '', MS.BIND | MS.REC);
    // An archive that is unpacked above a mount has entries in it, or in its place.
    if (!rw) makeReadOnly(readlinkSync(target.path));
  }
}

/** Makes the mount at a path without symbolic links read-only, and the mounts below it. */
function makeReadOnly(path: string): void {
  const flags = MS.BIND | MS.REMOUNT | MS.RDONLY;
  mount('', path, '', flags);
  for (const { target } of readMounts().filter((entry) => entry.target.startsWith(`${path}/`)))
    try {
      mount('', target, '', flags);
    } catch (error) {
      // Another mount hides this one.
      if (!(error instanceof SyscallError && ['ENOENT', 'ENOTDIR', 'EINVAL'].includes(error.code)))
        throw error;
    }
}
