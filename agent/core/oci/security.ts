import { refused } from '#proto/base/errors.ts';
import { invalidSeccompProfile, seccompProfile, splitSecurityOption } from '#proto/types/container-rules.ts';
import type { HostConfig } from '../containers/container-types.ts';
import type { SeccompProfile, SyscallArg, SyscallRule } from '../linux/security/seccomp-profile.ts';

/** The system call filter of a container. */
export type SeccompChoice = 'default' | 'unconfined' | SeccompProfile;

/**
 * Parses `--security-opt seccomp=…`. A privileged container has a filter only if it names one. Labels for other security
 * modules are accepted and ignored.
 */
export function seccompChoice(hostConfig: HostConfig, capabilities: readonly string[]): SeccompChoice {
  const choice = seccompProfile(
    namedProfile(hostConfig, 'seccomp') || (hostConfig.Privileged ? 'unconfined' : ''),
  );
  if (typeof choice === 'string') return choice;
  try {
    return ociProfile(choice.profile as DockerProfile, capabilities);
  } catch (error) {
    throw invalidSeccompProfile(error);
  }
}

/** Returns the AppArmor profile that a container requests; undefined without one, or for `unconfined`. */
export function appArmorProfile(hostConfig: HostConfig): string | undefined {
  const named = namedProfile(hostConfig, 'apparmor');
  return !named || named === 'unconfined' ? undefined : named;
}

/** Whether a container gets the default profile, on a machine with AppArmor and the setting for it. */
export function wantsDefaultProfile(hostConfig: HostConfig): boolean {
  const named = namedProfile(hostConfig, 'apparmor');
  return named ? named === 'docker-default' : !hostConfig.Privileged;
}

function namedProfile({ SecurityOpt }: HostConfig, module: 'seccomp' | 'apparmor'): string | undefined {
  return (SecurityOpt ?? []).map(splitSecurityOption).findLast(([name]) => name === module)?.[1];
}

export const NO_SECCOMP =
  'Your kernel does not support seccomp. The system calls of containers are not filtered.';

/** Call this on a kernel without seccomp. Throws FAILED_PRECONDITION if the container requests a seccomp profile. */
export function refuseNamedSeccomp(hostConfig: HostConfig): void {
  if ((namedProfile(hostConfig, 'seccomp') || 'unconfined') === 'unconfined') return;
  throw refused(
    'seccomp is not enabled in your kernel, cannot run a custom seccomp profile: use a kernel with CONFIG_SECCOMP_FILTER',
  );
}

/** Returns a warning if a container requests an AppArmor profile on a machine that cannot apply it. */
export function appArmorWarnings(hostConfig: HostConfig, isSupported: boolean): string[] {
  const profile = appArmorProfile(hostConfig);
  if (profile === undefined || isSupported) return [];
  return [`Your kernel does not support AppArmor. The profile ${profile} is not applied.`];
}

interface DockerRule {
  readonly name?: string;
  readonly names?: readonly string[];
  readonly action: string;
  readonly errnoRet?: number | null;
  readonly args?: readonly SyscallArg[] | null;
  readonly includes?: RuleCondition;
  readonly excludes?: RuleCondition;
}

interface RuleCondition {
  readonly caps?: readonly string[];
  readonly arches?: readonly string[];
  readonly minKernel?: string;
}

interface DockerProfile {
  readonly defaultAction: string;
  readonly defaultErrnoRet?: number;
  readonly architectures?: readonly string[] | null;
  readonly archMap?: readonly { architecture: string; subArchitectures?: readonly string[] | null }[];
  readonly syscalls?: readonly DockerRule[] | null;
}

const ARCHES: Readonly<Record<string, { docker: string; oci: string }>> = {
  x64: { docker: 'amd64', oci: 'SCMP_ARCH_X86_64' },
  arm64: { docker: 'arm64', oci: 'SCMP_ARCH_AARCH64' },
};

/** Converts Docker's seccomp profile format to that of the OCI runtime specification and evaluates its conditions. */
export function ociProfile(
  profile: DockerProfile,
  capabilities: readonly string[],
  machine: string = process.arch,
): SeccompProfile {
  const arch = ARCHES[machine] ?? { docker: machine, oci: machine };
  const family = profile.archMap?.find(({ architecture }) => architecture === arch.oci);
  const applies = (rule: DockerRule): boolean =>
    matches(rule.includes, capabilities, arch.docker, true) &&
    !matches(rule.excludes, capabilities, arch.docker, false);
  return {
    defaultAction: profile.defaultAction,
    ...(profile.defaultErrnoRet === undefined ? {} : { defaultErrnoRet: profile.defaultErrnoRet }),
    architectures: family ? [arch.oci, ...(family.subArchitectures ?? [])] : (profile.architectures ?? []),
    syscalls: (profile.syscalls ?? []).filter(applies).map(ociRule),
  };
}

/**
 * Evaluates a rule's `includes` (`empty` is true) or `excludes`. `minKernel` counts as met: the highest value in use (4.8)
 * is older than any kernel that Shoal supports.
 */
function matches(
  condition: RuleCondition | undefined,
  capabilities: readonly string[],
  arch: string,
  empty: boolean,
): boolean {
  const { caps = [], arches = [], minKernel } = condition ?? {};
  if (caps.length === 0 && arches.length === 0 && minKernel === undefined) return empty;
  if (empty)
    return caps.every((cap) => capabilities.includes(cap)) && (arches.length === 0 || arches.includes(arch));
  return caps.some((cap) => capabilities.includes(cap)) || arches.includes(arch) || minKernel !== undefined;
}

function ociRule({ name, names, action, errnoRet, args }: DockerRule): SyscallRule {
  return {
    names: names ?? (name === undefined ? [] : [name]),
    action,
    ...(errnoRet === undefined || errnoRet === null ? {} : { errnoRet }),
    ...(args && args.length > 0 ? { args } : {}),
  };
}
