import { lstatSync, readdirSync, realpathSync, type Stats } from 'node:fs';
import { join } from 'node:path';
import { refused, type ShoalError } from '#proto/base/errors.ts';
import { isCdiName } from '#proto/types/cdi-names.ts';
import { splitDeviceRule } from '#proto/types/container-rules.ts';
import type { HostConfig } from '../containers/container-types.ts';
import { bindMount } from './mounts.ts';
import type { OciDevice, OciDeviceRule, OciMount } from './types.ts';

const CHARACTER = 'c' as const;
const BLOCK = 'b' as const;

/**
 * Docker's default rules: forbid all devices except the standard nodes and terminals. Creating other nodes is
 * allowed, opening them is not.
 */
const DEFAULT_RULES: readonly OciDeviceRule[] = [
  { allow: false, access: 'rwm' },
  { allow: true, type: CHARACTER, access: 'm' },
  { allow: true, type: BLOCK, access: 'm' },
  ...[
    [1, 3],
    [1, 5],
    [1, 7],
    [1, 8],
    [1, 9],
    [5, 0],
    [5, 1],
    [5, 2],
    [10, 200],
  ].map(([major, minor]) => ({
    allow: true,
    type: CHARACTER,
    major: major as number,
    minor: minor as number,
    access: 'rwm',
  })),
  { allow: true, type: CHARACTER, major: 136, access: 'rwm' },
];

/** A host device and its node in the container. */
export interface PassedDevice {
  /** Path on the host. */
  readonly source: string;
  readonly node: OciDevice;
}

/** Returns the device nodes of a container and its device access rules, without those of CDI devices. */
export function devicesOf(config: HostConfig): { nodes: PassedDevice[]; rules: readonly OciDeviceRule[] } {
  if (config.Privileged)
    return { nodes: hostDevices('/dev'), rules: [{ allow: true, type: 'a', access: 'rwm' }] };
  const nodes: PassedDevice[] = [];
  const rules: OciDeviceRule[] = [...DEFAULT_RULES];
  for (const { PathOnHost, PathInContainer, CgroupPermissions } of config.Devices ?? []) {
    if (isCdiName(PathOnHost)) continue;
    for (const device of devicesAt(PathOnHost, PathInContainer || PathOnHost)) {
      nodes.push(device);
      const { type, major, minor } = device.node;
      rules.push({ allow: true, type, major, minor, access: CgroupPermissions || 'rwm' });
    }
  }
  return { nodes, rules: [...rules, ...(config.DeviceCgroupRules ?? []).map(parseDeviceRule)] };
}

/**
 * The kernel refuses to open device nodes that were created in a user namespace, so the host's nodes are
 * bind-mounted.
 */
export function boundDevice({ source, node }: PassedDevice): OciMount {
  return bindMount(source, node.path, ['bind', 'rw', 'nosuid', 'noexec']);
}

/** Parses a rule such as `c 1:3 rwm` or `a *:* r`. Throws INVALID_ARGUMENT for any other text. */
export function parseDeviceRule(rule: string): OciDeviceRule {
  const [type, major, minor, access] = splitDeviceRule(rule);
  return {
    allow: true,
    type: type as 'a' | 'c' | 'b',
    ...(major === '*' ? {} : { major: Number(major) }),
    ...(minor === '*' ? {} : { minor: Number(minor) }),
    access: access as string,
  };
}

/** Returns the device at a host path, or all devices below it if it is a folder. */
function devicesAt(host: string, inside: string): PassedDevice[] {
  const real = realPathOf(host);
  return lstatSync(real).isDirectory() ? hostDevices(real, inside) : [hostDevice(host, inside)];
}

/** Returns the device at a host path. Throws FAILED_PRECONDITION if there is none. */
export function hostDevice(host: string, inside: string): PassedDevice {
  const source = realPathOf(host);
  const node = deviceNode(source, inside);
  if (node === undefined) throw gathering(host, 'not a device node');
  return { source, node };
}

function realPathOf(host: string): string {
  try {
    return realpathSync(host);
  } catch {
    throw gathering(host, 'no such file or directory');
  }
}

function gathering(path: string, reason: string): ShoalError {
  return refused(`error gathering device information while adding custom device "${path}": ${reason}`);
}

/** Entries of /dev that every container has its own version of, or that are no devices. */
const NOT_PASSED = ['pts', 'shm', 'fd', 'mqueue', 'console', '.lxc', '.lxd-mounts', '.udev'];
const DEPTH_MAX = 8;

function hostDevices(folder: string, inside = folder, depth = 0): PassedDevice[] {
  if (depth > DEPTH_MAX) return [];
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    if (NOT_PASSED.includes(entry.name)) return [];
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return hostDevices(path, join(inside, entry.name), depth + 1);
    const node = deviceNode(path, join(inside, entry.name));
    return node === undefined ? [] : [{ source: path, node }];
  });
}

function deviceNode(path: string, inside: string): OciDevice | undefined {
  let stats: Stats;
  try {
    stats = lstatSync(path);
  } catch {
    return undefined;
  }
  if (!stats.isCharacterDevice() && !stats.isBlockDevice()) return undefined;
  return {
    path: inside,
    type: stats.isBlockDevice() ? BLOCK : CHARACTER,
    ...deviceNumbers(stats.rdev),
    fileMode: stats.mode & 0o7777,
    uid: stats.uid,
    gid: stats.gid,
  };
}

export interface DeviceNumbers {
  readonly major: number;
  readonly minor: number;
}

/** Splits a device number into its major and minor parts. */
export function deviceNumbers(rdev: number): DeviceNumbers {
  return { major: (rdev >>> 8) & 0xfff, minor: (rdev & 0xff) | ((rdev >>> 12) & 0xfff00) };
}
