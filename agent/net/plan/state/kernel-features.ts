/* The features of the kernel that Shoal's nftables tables use. Distributions can leave out each of them. */

export type FeatureName =
  | 'nftables'
  | 'conntrack'
  | 'marks'
  | 'nat'
  | 'masquerade'
  | 'fib'
  | 'numgen'
  | 'hash'
  | 'timeouts'
  | 'zones'
  | 'reject'
  | 'ipv6'
  | 'bridge';

export interface KernelFeature {
  readonly name: FeatureName;
  /** The kernel's build options, and the module that contains the feature if it is not built in. */
  readonly option: string;
  readonly module?: string;
  /** A table that loads only with this feature. */
  readonly probe: string;
  /** The effect if the kernel lacks this feature. Absent if Shoal cannot work without it. */
  readonly lost?: string;
}

function probe(rule: string, family = 'ip', objects = ''): string {
  return `table ${family} probe {\n${objects}\nchain probe {\n${rule}\n}\n}\n`;
}

export const KERNEL_FEATURES: readonly KernelFeature[] = [
  { name: 'nftables', option: 'CONFIG_NF_TABLES_IPV4', module: 'nf_tables', probe: probe('') },
  { name: 'conntrack', option: 'CONFIG_NFT_CT', module: 'nft_ct', probe: probe('ct state new') },
  { name: 'marks', option: 'CONFIG_NF_CONNTRACK_MARK', probe: probe('ct mark set 1') },
  { name: 'nat', option: 'CONFIG_NFT_NAT', module: 'nft_nat', probe: probe('dnat to 192.0.2.1') },
  { name: 'masquerade', option: 'CONFIG_NFT_MASQ', module: 'nft_masq', probe: probe('masquerade') },
  {
    name: 'fib',
    option: 'CONFIG_NFT_FIB_IPV4',
    module: 'nft_fib_ipv4',
    probe: probe('fib daddr type local'),
  },
  { name: 'numgen', option: 'CONFIG_NFT_NUMGEN', module: 'nft_numgen', probe: probe('numgen inc mod 2 0') },
  { name: 'hash', option: 'CONFIG_NFT_HASH', module: 'nft_hash', probe: probe('jhash ip saddr mod 2 0') },
  {
    name: 'timeouts',
    option: 'CONFIG_NF_CONNTRACK_TIMEOUT',
    probe: probe('', 'ip', 'ct timeout probe { protocol tcp; l3proto ip; policy = { close: 1 }; }'),
    lost: 'closed connections of published ports and routes are tracked for 2 minutes instead of some seconds',
  },
  {
    name: 'zones',
    option: 'CONFIG_NF_CONNTRACK_ZONES',
    probe: probe('ct original zone set 1'),
    lost: 'with more than 16 nodes, connections from one client port through two nodes can disturb each other',
  },
  {
    name: 'reject',
    option: 'CONFIG_NFT_REJECT',
    module: 'nft_reject_ipv4',
    probe: probe('reject with tcp reset'),
    lost: 'requests of HTTP routes to a task that has just died wait for a timeout before they go to another task, and so do those to a lost node',
  },
  {
    name: 'ipv6',
    option: 'CONFIG_NF_TABLES_IPV6 and CONFIG_NFT_FIB_IPV6',
    module: 'nft_fib_ipv6',
    probe: probe('fib daddr type local masquerade', 'ip6'),
    lost: 'networks cannot have IPv6, and ports are published for IPv4 only',
  },
  {
    name: 'bridge',
    option: 'CONFIG_NF_TABLES_BRIDGE',
    probe: probe('', 'bridge'),
    lost: 'the tasks and build steps of projects cannot use the default bridge, where they could not be kept apart',
  },
];

/** Returns what an operator can do about a missing feature. */
export function remedyFor({ option, module }: KernelFeature): string {
  return `${module === undefined ? '' : `run 'modprobe ${module}', or `}install a kernel with ${option}`;
}

/** Returns a sentence that names these missing features and the remedy. */
export function missingText(missing: readonly KernelFeature[]): string {
  return missing.map((feature) => `the kernel lacks ${feature.option}: ${remedyFor(feature)}`).join('; ');
}
