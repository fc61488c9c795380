/**
 * Creates and configures network namespaces that are bound to files, so that they exist without a process. All
 * functions are synchronous, because the network namespace is a property of the thread.
 */
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  statfsSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { inNetworkNamespace, inNewNetworkNamespace, MS, mount, SyscallError, unmountDetach } from '../sys.ts';

const NSFS_MAGIC = 0x6e736673;
/**
 * Sizes of a new namespace's own socket hash tables. With them, reading /proc/PID/net/tcp takes 0.3 ms; with the
 * machine's shared tables, 60 ms.
 */
export const OWN_TABLES = {
  'net/ipv4/tcp_child_ehash_entries': 4_096,
  'net/ipv4/udp_child_hash_entries': 256,
};

/** Kernel settings by path under /proc/sys. */
export type KernelSettings = Readonly<Record<string, number>>;

/**
 * Creates a namespace and binds it to a new file. If `made` is the file of an existing namespace, binds that one
 * instead. Throws EEXIST if the file exists.
 */
export function createNamespace(path: string, made?: string): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  closeSync(openSync(path, 'wx', 0o600));
  try {
    if (made !== undefined) return mount(made, path, '', MS.BIND);
    withSettings(OWN_TABLES, () =>
      inNewNetworkNamespace(() => mount('/proc/thread-self/ns/net', path, '', MS.BIND)),
    );
  } catch (error) {
    unlinkSync(path);
    throw error;
  }
}

/**
 * Unbinds a namespace and deletes its file. The kernel removes the namespace when no process uses it. A missing file is
 * no error.
 */
export function removeNamespace(path: string): void {
  try {
    unmountDetach(path);
  } catch (error) {
    if (!(error instanceof SyscallError) || !['ENOENT', 'EINVAL'].includes(error.code)) throw error;
  }
  try {
    unlinkSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}

/** Whether a namespace is bound to this file. After a crash or reboot, the file can exist without a namespace. */
export function isNamespace(path: string): boolean {
  try {
    return statfsSync(path).type === NSFS_MAGIC;
  } catch {
    return false;
  }
}

/** Returns the names of all files in a directory of namespace files. */
export function namespaceFiles(directory: string): string[] {
  try {
    return readdirSync(directory).sort();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}

/**
 * Writes kernel settings in a namespace, by default in the daemon's own. Throws at the first one that the kernel
 * refuses.
 */
export function setSettings(path: string | undefined, settings: KernelSettings): void {
  const write = (): void => {
    for (const [name, value] of Object.entries(settings)) writeSetting(name, value);
  };
  if (path === undefined) write();
  else inNetworkNamespace(path, write);
}

/** Rewrites the settings that differ in the daemon's own namespace, and returns their names. Skips missing devices. */
export function restoreSettings(settings: KernelSettings): string[] {
  const changed = Object.entries(settings).filter(
    ([name, value]) => (readSetting(undefined, name) ?? value) !== value,
  );
  for (const [name, value] of changed) writeSetting(name, value);
  return changed.map(([name]) => name);
}

/** Returns a numeric setting or counter of a namespace; undefined if it does not exist. */
export function readSetting(path: string | undefined, name: string): number | undefined {
  const read = (): number => Number(readFileSync(join('/proc/sys', name), 'utf8'));
  try {
    return path === undefined ? read() : inNetworkNamespace(path, read);
  } catch {
    return undefined;
  }
}

/** Writes only a changed value, because writing some settings resets others. */
function writeSetting(name: string, value: number): void {
  const file = join('/proc/sys', name);
  // A kernel without IPv6 does not have these settings.
  if (name.startsWith('net/ipv6/') && !existsSync(file)) return;
  if (readFileSync(file, 'utf8').trim() !== String(value)) writeFileSync(file, String(value));
}

/**
 * Runs `work` while these settings apply in the daemon's own namespace, then restores the old values. Skips missing
 * settings.
 */
function withSettings(settings: KernelSettings, work: () => void): void {
  const before: [string, string][] = [];
  for (const [name, value] of Object.entries(settings)) {
    try {
      const file = join('/proc/sys', name);
      const old = readFileSync(file, 'utf8').trim();
      writeFileSync(file, String(value));
      before.push([file, old]);
    } catch {
      // The setting only improves the speed of reading the socket table.
    }
  }
  try {
    work();
  } finally {
    for (const [file, old] of before) writeFileSync(file, old);
  }
}
