import { containerCounts } from '../info.ts';
import { changedReply, type Rule, visibleContainers } from './scope.ts';

/** The fields of GET /info that every role sees. Warnings name objects of all projects; proxies and registries may be internal. */
const FIELDS = [
  ...['ID', 'Name', 'Labels', 'ServerVersion', 'SystemTime', 'NCPU', 'MemTotal', 'GenericResources'],
  ...['KernelVersion', 'OperatingSystem', 'OSVersion', 'OSType', 'Architecture', 'IndexServerAddress'],
  ...[
    'Driver',
    'DriverStatus',
    'Plugins',
    'LoggingDriver',
    'CgroupDriver',
    'CgroupVersion',
    'SecurityOptions',
  ],
  ...['MemoryLimit', 'SwapLimit', 'CpuCfsPeriod', 'CpuCfsQuota', 'CPUShares', 'CPUSet', 'PidsLimit'],
  ...[
    'IPv4Forwarding',
    'OomKillDisable',
    'Runtimes',
    'DefaultRuntime',
    'LiveRestoreEnabled',
    'ExperimentalBuild',
  ],
];
const SWARM_FIELDS = ['NodeID', 'NodeAddr', 'LocalNodeState', 'Error', 'RemoteManagers', 'Nodes', 'Managers'];

type Fields = Readonly<Record<string, unknown>>;

export const describeNode: Rule = (scope) =>
  changedReply<Fields>(scope, async (info) => ({
    ...pick(info, FIELDS),
    ...containerCounts(await visibleContainers(scope)),
    // Clients ask this before they use the cluster's routes, which a task's socket offers on workers, too.
    Swarm: { ...pick(info['Swarm'] as Fields, SWARM_FIELDS), ControlAvailable: true },
  }));

function pick(fields: Fields, names: readonly string[]): Fields {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => names.includes(name)));
}
