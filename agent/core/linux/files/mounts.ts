import { existsSync, readdirSync, readFileSync, rmdirSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { MS, mount, SyscallError, unmountDetach, unmountDetachAsync } from '../sys.ts';

export interface MountEntry {
  readonly root: string;
  readonly target: string;
  readonly type: string;
  /** Device, or any name that the mounting program chose. */
  readonly source: string;
  /** Options of this mount, such as `ro` and `noexec`. */
  readonly options: readonly string[];
  /** Options of the file system, not of this mount. */
  readonly superOptions: readonly string[];
  readonly propagation: 'shared' | 'slave' | 'private';
}

/** Returns the mounts in this process's mount namespace, oldest first. */
export function readMounts(): MountEntry[] {
  return parseMountInfo(readFileSync('/proc/self/mountinfo', 'latin1'));
}

/** Parses the format of /proc/PID/mountinfo (proc_pid_mountinfo(5)). */
export function parseMountInfo(text: string): MountEntry[] {
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => {
      const [before = '', after = ''] = line.split(' - ');
      const fields = before.split(' ');
      const [type = '', source = '', options = ''] = after.split(' ');
      return {
        root: unescaped(fields[3] ?? ''),
        target: unescaped(fields[4] ?? ''),
        type,
        source: unescaped(source),
        options: (fields[5] ?? '').split(','),
        superOptions: options.split(','),
        propagation: propagationOf(fields.slice(6)),
      };
    });
}

function propagationOf(tags: readonly string[]): MountEntry['propagation'] {
  if (tags.some((tag) => tag.startsWith('shared:'))) return 'shared';
  return tags.some((tag) => tag.startsWith('master:')) ? 'slave' : 'private';
}

/** Decodes the octal escapes in a field of mountinfo or fstab that was read as latin1. */
export function unescaped(field: string): string {
  if (!/[\\\x80-\xff]/.test(field)) return field;
  const bytes = field.replace(/\\([0-7]{3})/g, (_all, octal: string) =>
    String.fromCharCode(Number.parseInt(octal, 8)),
  );
  return Buffer.from(bytes, 'latin1').toString();
}

/** Returns the mount that a path without symbolic links is on. */
export function mountOf(path: string, mounts = readMounts()): MountEntry | undefined {
  return mounts
    .filter(({ target }) => isWithin(path, target))
    .sort((a, b) => a.target.length - b.target.length)
    .at(-1);
}

/** Returns true if the path is this folder or below it. */
export function isWithin(path: string, folder: string): boolean {
  return folder === '/' || path === folder || path.startsWith(`${folder}/`);
}

/** Removes all mounts at or below a folder, newest first. */
export function unmountUnder(folder: string): void {
  const targets = readMounts()
    .map((entry) => entry.target)
    .filter((target) => isWithin(target, folder));
  for (const target of targets.reverse()) unmountIfMounted(target);
}

/**
 * Makes a recursive bind mount a slave of its source. Otherwise, if the source is a shared mount (as `/` is with systemd),
 * unmounting the bind mount would also unmount the mounts below the source.
 */
export function makeSlave(target: string): void {
  mount('', target, '', MS.REC | MS.SLAVE);
}

/** Unmounts a path; does nothing if it is no mount point. */
export function unmountIfMounted(target: string): void {
  try {
    unmountDetach(target);
  } catch (error) {
    if (!wasNotMounted(error)) throw error;
  }
}

/** Returns the paths in a folder, each of which may be a mount point; none if the folder does not exist. */
export function pathsIn(folder: string): string[] {
  return existsSync(folder) ? readdirSync(folder).map((name) => join(folder, name)) : [];
}

/**
 * Removes a folder of mount points with their mounts. Never deletes recursively: that would delete the data of a volume that
 * is still mounted.
 */
export function removeMountFolder(folder: string): void {
  if (!existsSync(folder)) return;
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    unmountIfMounted(path);
    if (entry.isDirectory()) rmdirSync(path);
    else unlinkSync(path);
  }
  rmdirSync(folder);
}

/** Like `unmountIfMounted`, on another thread. */
export async function unmountIfMountedAsync(target: string): Promise<void> {
  await unmountDetachAsync(target).catch((error: unknown) => {
    if (!wasNotMounted(error)) throw error;
  });
}

function wasNotMounted(error: unknown): boolean {
  return error instanceof SyscallError && (error.code === 'EINVAL' || error.code === 'ENOENT');
}
