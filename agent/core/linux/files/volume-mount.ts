import { lookup } from 'node:dns/promises';
import { mkdirSync } from 'node:fs';
import { isIP } from 'node:net';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import { MS, mount, SyscallError } from '../sys.ts';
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

const SYNCHRONOUS = 16;
const MANDLOCK = 64;
const DIRSYNC = 128;
const NOATIME = 1024;
const NODIRATIME = 2048;
const RELATIME = 1 << 21;
const STRICTATIME = 1 << 24;

/** Each mount(2) flag with the mount(8) option that sets it and the option that clears it. */
const FLAGS: readonly (readonly [flag: number, set: string, clear?: string])[] = [
  [0, 'defaults'],
  [MS.RDONLY, 'ro', 'rw'],
  [MS.NOSUID, 'nosuid', 'suid'],
  [MS.NODEV, 'nodev', 'dev'],
  [MS.NOEXEC, 'noexec', 'exec'],
  [SYNCHRONOUS, 'sync', 'async'],
  [DIRSYNC, 'dirsync'],
  [MS.REMOUNT, 'remount'],
  [MANDLOCK, 'mand', 'nomand'],
  [NOATIME, 'noatime', 'atime'],
  [NODIRATIME, 'nodiratime', 'diratime'],
  [RELATIME, 'relatime', 'norelatime'],
  [STRICTATIME, 'strictatime', 'nostrictatime'],
  [MS.BIND, 'bind'],
  [MS.BIND | MS.REC, 'rbind'],
];

const PROPAGATIONS: ReadonlyMap<string, number> = new Map(
  Object.entries({
    private: MS.PRIVATE,
    slave: MS.SLAVE,
    shared: MS.SHARED,
    unbindable: MS.UNBINDABLE,
  }).flatMap(([word, flag]): [string, number][] => [
    [word, flag],
    [`r${word}`, flag | MS.REC],
  ]),
);

/** Flags that restrict what processes may do with the files of a mount. */
const RESTRICTIONS = MS.RDONLY | MS.NOSUID | MS.NODEV | MS.NOEXEC;
/** Flags that apply to a mount, not to its file system. mount(2) ignores them when it creates a bind mount. */
const PER_MOUNT_FLAGS = RESTRICTIONS | NOATIME | NODIRATIME | RELATIME | STRICTATIME;

export interface MountOptions {
  readonly flags: number;
  /** Propagation flags; 0 for none. They need a second call, because mount(2) cannot combine them with other changes. */
  readonly propagation: number;
  /** The options that are passed on to the file system. */
  readonly data: readonly string[];
}

/** Converts mount(8) options to mount(2) arguments, as Docker does. If two options conflict, the last one wins. */
export function parseMountOptions(words: readonly string[]): MountOptions {
  let [flags, propagation] = [0, 0];
  const data: string[] = [];
  for (const word of words) {
    const [flag, set] = FLAGS.find(([, ...names]) => names.includes(word)) ?? [];
    if (flag !== undefined) flags = word === set ? flags | flag : flags & ~flag;
    else if (PROPAGATIONS.has(word)) propagation = PROPAGATIONS.get(word) as number;
    else data.push(word);
  }
  return { flags, propagation, data };
}

/** For each network file system: the option with the server's address, and the pattern of the host in the device. */
const NFS = { option: /^addr=/, host: /^\[?([^/\]]+?)\]?:\// };
const CIFS = { option: /^(addr|ip)=/, host: /^[/\\]{2}([^/\\]+)/ };
const NETWORK_TYPES: ReadonlyMap<string, typeof NFS> = new Map(
  Object.entries({ nfs: NFS, nfs4: NFS, cifs: CIFS, smb3: CIFS }),
);

/**
 * Returns the server of a network file system, from `addr=` or else from the device, together with the remaining options.
 * Undefined for other file systems, or if no server is named.
 */
export function serverOf(
  type: string,
  device: string,
  data: readonly string[],
): { host: string; others: string[] } | undefined {
  const patterns = NETWORK_TYPES.get(type);
  if (patterns === undefined) return undefined;
  const { option } = patterns;
  const host =
    data.findLast((word) => option.test(word))?.replace(option, '') || patterns.host.exec(device)?.[1];
  return host ? { host, others: data.filter((word) => !option.test(word)) } : undefined;
}
