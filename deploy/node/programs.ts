/** A program that the daemon runs. */
export interface LinuxProgram {
  readonly name: string;
  /** Debian's name of its package. */
  readonly package: string;
  /** The feature that needs this program. Absent if no container starts without the program. */
  readonly lost?: string;
}

/** The programs that a machine should have. Not listed: programs that only one container option or archive format needs. */
export const LINUX_PROGRAMS: readonly LinuxProgram[] = [
  { name: 'crun', package: 'crun' },
  { name: 'conmon', package: 'conmon' },
  { name: 'nft', package: 'nftables' },
  { name: 'ip', package: 'iproute2' },
  { name: 'bridge', package: 'iproute2' },
  { name: 'dash', package: 'dash' },
  { name: 'conntrack', package: 'conntrack', lost: 'connections to ended tasks are not reset' },
  { name: 'ps', package: 'procps', lost: 'docker top fails' },
  { name: 'unshare', package: 'util-linux', lost: 'the daemon does not start with --userns-remap' },
  { name: 'setpriv', package: 'util-linux', lost: 'this node cannot serve HTTP routes' },
  { name: 'haproxy', package: 'haproxy', lost: 'this node cannot serve HTTP routes' },
  { name: 'wg', package: 'wireguard-tools', lost: 'this node cannot use WireGuard or encrypted networks' },
  { name: 'rsync', package: 'rsync', lost: 'volumes cannot move to or from this node' },
  { name: 'restic', package: 'restic', lost: 'volumes on this node cannot be backed up or restored' },
];
