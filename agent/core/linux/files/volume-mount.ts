import { lookup } from 'node:dns/promises';
import { mkdirSync } from 'node:fs';
import { isIP } from 'node:net';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import { MS, mount, SyscallError } from '../sys.ts';
import { PER_MOUNT_FLAGS, parseMountOptions, RESTRICTIONS, serverOf } from './mount-options.ts';
import { makeSlave, mountOf, readMounts, unmountIfMounted } from './mounts.ts';

export interface VolumeMount {
  readonly name: string;
  /** The settings `type`, `device` and `o` (see mount(8)). */
  readonly options: Readonly<Record<string, string>>;
  /** Mount point, without symbolic links. */
  readonly target: string;
}

/** Mounts a volume, in place of any mount that a killed daemon has left. Blocks while its server does not answer. */
export async function mountVolume({ name, options, target }: VolumeMount): Promise<void> {
  const { device = '', type = '', o = '' } = options;
  // Keep empty options: in a CIFS password, two commas stand for one.
  const { flags, propagation, data } = parseMountOptions(o.split(','));
  unmountVolume(target);
  mkdirSync(target, { recursive: true });
  try {
    mount(device, target, type, flags, (await withAddress(type, device, data)).join(','));
    if (flags & MS.REC) makeSlave(target);
    if (flags & MS.BIND && flags & PER_MOUNT_FLAGS) restrictBind(target, flags);
    if (propagation) mount('', target, '', propagation);
  } catch (error) {
    unmountVolume(target);
    throw new ShoalError(
      'INTERNAL',
      `error while mounting volume '${target}': failed to mount local volume ${name}: mount ${device}:${target}: ${reasonOf(error, type)}`,
      { cause: error },
    );
  }
}

/** Removes all mounts on a path without symbolic links. Blocks while their server does not answer. */
export function unmountVolume(target: string): void {
  for (const entry of readMounts()) if (entry.target === target) unmountIfMounted(target);
}

/** Returns the options with the server's IP address, as the kernel resolves no names. Prefers IPv4, as Docker does. */
export async function withAddress(
  type: string,
  device: string,
  data: readonly string[],
): Promise<readonly string[]> {
  const server = serverOf(type, device, data);
  if (server === undefined) return data;
  const { address } = isIP(server.host)
    ? { address: server.host }
    : await lookup(server.host, { order: 'ipv4first' });
  return [`addr=${address}`, ...server.others];
}

/** Applies flags to a bind mount, and keeps the restrictions of its source, which a plain remount would clear. */
function restrictBind(target: string, flags: number): void {
  const inherited = parseMountOptions(mountOf(target)?.options ?? []).flags & RESTRICTIONS;
  mount('', target, '', MS.BIND | MS.REMOUNT | inherited | (flags & PER_MOUNT_FLAGS));
}

function reasonOf(error: unknown, type: string): string {
  const { syscall, hostname, code } = error as NodeJS.ErrnoException & { hostname?: string };
  if (syscall === 'getaddrinfo')
    return `cannot resolve the server's name ${hostname} (${code}): correct it, or give an IP address as addr`;
  if (!(error instanceof SyscallError)) return messageOf(error);
  return code === 'ENODEV' ? `ENODEV: this kernel has no file system of the type "${type}"` : error.code;
}
