import { invalid, type ShoalError } from '../base/errors.ts';
import { parseBoolean } from '../base/text.ts';

/*
 * Rules for settings that containers and services share, so that managers refuse a service before its tasks fail.
 * The messages are Docker's.
 */

/** Docker's documented default capabilities. */
export const DEFAULT_CAPABILITIES = [
  'CAP_CHOWN',
  'CAP_DAC_OVERRIDE',
  'CAP_FSETID',
  'CAP_FOWNER',
  'CAP_MKNOD',
  'CAP_NET_RAW',
  'CAP_SETGID',
  'CAP_SETUID',
  'CAP_SETFCAP',
  'CAP_SETPCAP',
  'CAP_NET_BIND_SERVICE',
  'CAP_SYS_CHROOT',
  'CAP_KILL',
  'CAP_AUDIT_WRITE',
];

type NamespaceModes = Partial<Record<'PidMode' | 'IpcMode' | 'UTSMode' | 'CgroupnsMode', string>>;

const MODES: readonly (readonly [key: keyof NamespaceModes, RegExp, string])[] = [
  ['PidMode', /^(host|container:.+)?$/, 'PID mode'],
  ['IpcMode', /^(none|private|shareable|host|container:.+)?$/, 'IPC mode'],
  ['UTSMode', /^(host)?$/, 'UTS mode'],
  ['CgroupnsMode', /^(private|host)?$/, 'cgroup namespace mode'],
];

/** Throws INVALID_ARGUMENT for unknown namespace modes. */
export function checkNamespaceModes(modes: NamespaceModes): void {
  for (const [key, valid, name] of MODES)
    if (!valid.test(modes[key] ?? '')) throw invalid(`invalid ${name}: ${modes[key]}`);
}

/** Throws INVALID_ARGUMENT for a negative size of /dev/shm. */
export function checkShmSize(bytes: number): void {
  if (bytes < 0) throw invalid('SHM size can not be less than 0');
}

/** Throws INVALID_ARGUMENT for a umask with other bits than those of permissions. */
export function checkUmask(umask: number): void {
  if (!Number.isInteger(umask) || umask < 0 || umask > 0o777)
    throw invalid(`invalid umask 0${umask.toString(8)}: expected 0000 to 0777`);
}

/** Returns type, major and minor number and access of a rule such as `c 1:3 rwm` or `a *:* r`. */
export function splitDeviceRule(rule: string): readonly string[] {
  const match = /^([acb]) (\d+|\*):(\d+|\*) ([rwm]{1,3})$/.exec(rule);
  if (!match) throw invalid(`invalid device cgroup rule format: '${rule}'`);
  return match.slice(1);
}

const SECURITY_SWITCHES = ['no-new-privileges', 'writable-cgroups'] as const;
const SECURITY_OPTIONS = ['seccomp', 'apparmor', 'label', 'disable', 'systempaths'];

/** Returns name and value of a `--security-opt`, which `=` or `:` separates. */
export function splitSecurityOption(option: string): readonly [name: string, value: string] {
  const at = option.search(/[=:]/);
  return at < 0 ? [option, ''] : [option.slice(0, at), option.slice(at + 1)];
}

/** Returns the last value that these `--security-opt` give a switch; undefined if they do not name it. */
export function securitySwitch(
  options: readonly string[] | null | undefined,
  name: (typeof SECURITY_SWITCHES)[number],
): boolean | undefined {
  const found = options?.map(splitSecurityOption).findLast(([other]) => other === name);
  return found && switchOf(found[1]) === true;
}

/** A switch without a value is on. */
function switchOf(value: string): boolean | undefined {
  return value === '' || parseBoolean(value);
}

/** Throws INVALID_ARGUMENT for an unknown option, a switch that is neither on nor off, or a profile that is not JSON. */
export function checkSecurityOption(option: string): void {
  const [name, value] = splitSecurityOption(option);
  const isKnown = SECURITY_SWITCHES.some((other) => other === name)
    ? switchOf(value) !== undefined
    : SECURITY_OPTIONS.includes(name);
  if (!isKnown) throw invalid(`invalid --security-opt 2: "${option}"`);
  if (name === 'seccomp') seccompProfile(value);
}

/** Returns the seccomp filter that `--security-opt seccomp=…` names: a word, or a profile decoded from JSON. */
export function seccompProfile(value: string): 'default' | 'unconfined' | { readonly profile: object } {
  if (value === 'unconfined') return 'unconfined';
  if (value === '' || value === 'builtin') return 'default';
  try {
    const profile: unknown = JSON.parse(value);
    if (typeof profile === 'object' && profile !== null) return { profile };
  } catch (error) {
    throw invalidSeccompProfile(error);
  }
  throw invalidSeccompProfile('the profile must be a JSON object');
}

export function invalidSeccompProfile(reason: unknown): ShoalError {
  return invalid(`Decoding seccomp profile failed: ${String(reason)}`, { cause: reason });
}

export function invalidMount(type: string, reason: string): ShoalError {
  return invalid(`invalid mount config for type "${type}": ${reason}`);
}

const TMPFS_OPTIONS = ['exec', 'noexec'];

/** Returns the mount options of `TmpfsOptions.Options`, in which each item is a name, or a name and a value. */
export function tmpfsOptionWords(options: readonly (readonly string[])[]): string[] {
  return options.map((option) => {
    const [name = ''] = option;
    if (option.length < 1 || option.length > 2) throw invalidMount('tmpfs', 'invalid option array length');
    if (!TMPFS_OPTIONS.includes(name)) throw invalidMount('tmpfs', `invalid option: ${name}`);
    return option.join('=');
  });
}

/** Throws INVALID_ARGUMENT for options of a bind mount that exclude each other. */
export function checkReadOnlyOptions(mount: {
  readonly readOnly: boolean;
  readonly nonRecursive: boolean;
  readonly forceRecursive: boolean;
}): void {
  const { readOnly, nonRecursive, forceRecursive } = mount;
  const conflict = (what: string): ShoalError => invalid(`mount options conflict: ${what}`);
  if (!readOnly && nonRecursive) throw conflict('!ReadOnly && BindOptions.ReadOnlyNonRecursive');
  if (!readOnly && forceRecursive) throw conflict('!ReadOnly && BindOptions.ReadOnlyForceRecursive');
  if (nonRecursive && forceRecursive)
    throw conflict('ReadOnlyNonRecursive && BindOptions.ReadOnlyForceRecursive');
}

/** Throws INVALID_ARGUMENT unless the path is relative and stays below its volume or image. */
export function checkSubpath(type: string, path: string): void {
  if (path.startsWith('/') || path.split('/').includes('..'))
    throw invalidMount(type, 'subpath must be a relative path within the volume');
}

/** The limits that a project may set. `rtprio` and `nice` raise the priority, and `locks` marks the processes of an exec. */
export const SAFE_ULIMITS = [
  'as',
  'core',
  'cpu',
  'data',
  'fsize',
  'memlock',
  'nofile',
  'nproc',
  'rss',
  'stack',
];
