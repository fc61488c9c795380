/*
 * The AppArmor profile of containers that name none. It forbids what Docker's default forbids: mounts, writes to /proc and /sys
 * outside a container's own entries, the kernel's memory, firmware, AF_ALG and AF_VSOCK sockets, and tracing or signalling
 * processes outside the profile.
 */

export const DEFAULT_PROFILE = 'shoal-default';

/** Returns the AppArmor pattern of the names that do not begin with `word`. */
function otherThan(word: string): string {
  const starts = [...word].map((letter, at) => `${word.slice(0, at)}[^${letter}/]`);
  return `{${starts.join(',')}}`;
}

/** Names in /proc that are neither a process nor `sys`: `self` and `thread-self` are links, which AppArmor resolves. */
const OF_KERNEL = '{[^1-9s/],s[^y/],sy[^s/],sys[^/]}{,*}';

const DENIED = [
  'mount',
  // The seccomp filter does not see these families in socketcall(2).
  'network alg',
  'network vsock',
  '/proc/* w',
  `/proc/${OF_KERNEL}/** w`,
  `/proc/sys/${otherThan('kernel')}** w`,
  // The limits of shared memory belong to the container's own namespace.
  `/proc/sys/kernel/${otherThan('shm')}** w`,
  '/proc/{kcore,sysrq-trigger} rwklx',
  `/sys/${otherThan('fs')}*/** wklx`,
  `/sys/fs/${otherThan('cgroup')}*/** wklx`,
  '/sys/{firmware,kernel/security,devices/virtual/powercap}/** rwklx',
];

/**
 * If crun runs under a profile, a process with `no-new-privileges` cannot leave that, so crun stacks both. Ubuntu's kernels
 * can stack the profile with `unconfined` (kernel.apparmor_restrict_unprivileged_unconfined).
 */
const OWN_LABELS = [DEFAULT_PROFILE, `crun//&${DEFAULT_PROFILE}`, `${DEFAULT_PROFILE}//&unconfined`];

/** With a later ABI than 3.0, `network` would not include Unix sockets. */
export function profileText(hasAbi3: boolean): string {
  return `${hasAbi3 ? 'abi <abi/3.0>,\n' : ''}profile ${DEFAULT_PROFILE} flags=(attach_disconnected,mediate_deleted) {
  capability,
  file,
  network,
  unix,
  umount,
  signal (receive) peer={unconfined,crun,runc},
${OWN_LABELS.map((label) => `  signal (send,receive) peer="${label}",`).join('\n')}
${OWN_LABELS.map((label) => `  ptrace (trace,read,tracedby,readby) peer="${label}",`).join('\n')}
  ptrace (tracedby,readby) peer={unconfined,crun,runc},
${DENIED.map((rule) => `  deny ${rule},\n`).join('')}}
`;
}
