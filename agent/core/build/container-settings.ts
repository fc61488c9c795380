import type { HostConfig } from '../containers/container-types.ts';

/* Settings of the containers that run the instructions of a build, as clients of both build APIs give them. */

const NUMBERS = {
  memory: 'Memory',
  memswap: 'MemorySwap',
  cpushares: 'CpuShares',
  cpuperiod: 'CpuPeriod',
  cpuquota: 'CpuQuota',
  shmsize: 'ShmSize',
} as const;

const TEXTS = { cpusetcpus: 'CpusetCpus', cpusetmems: 'CpusetMems', cgroupparent: 'CgroupParent' } as const;

/** Reads build options by their names in the classic API. An option that was not given is 0 or the empty string. */
export interface BuildOptionReader {
  number(name: keyof typeof NUMBERS): number;
  text(name: keyof typeof TEXTS): string;
  readonly extraHosts: readonly string[];
  readonly ulimits: NonNullable<HostConfig['Ulimits']>;
}

/** Returns the host configuration of a build's containers with the options that were given. */
export function buildHostConfig(options: BuildOptionReader): Partial<HostConfig> {
  const { extraHosts, ulimits } = options;
  const numbers = Object.entries(NUMBERS).map(
    ([name, field]) => [field, options.number(name as keyof typeof NUMBERS)] as const,
  );
  const texts = Object.entries(TEXTS).map(
    ([name, field]) => [field, options.text(name as keyof typeof TEXTS)] as const,
  );
  return {
    ...Object.fromEntries([...numbers, ...texts].filter(([, value]) => value !== 0 && value !== '')),
    ...(extraHosts.length > 0 && { ExtraHosts: extraHosts }),
    ...(ulimits.length > 0 && { Ulimits: ulimits }),
  };
}
