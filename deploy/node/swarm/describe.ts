import { availableParallelism } from 'node:os';
import type { CoreModules } from '#agent/core/core-modules.ts';
import { engineGroup } from '#agent/core/defaults.ts';
import { readNodeMemory } from '#agent/core/linux/cgroups/cgroup-memory.ts';
import { foreignSubnets } from '#agent/core/linux/net/routes.ts';
import { ownAddresses6 } from '#agent/net/net-machine.ts';
import { NODE_PLATFORM } from '#proto/image/platform.ts';
import { LOG_DRIVERS } from '#proto/logs/options.ts';
import { ENCRYPTION_MODES } from '#proto/types/encryption.ts';
import type { NodeDescription } from '#proto/types/objects.ts';
import type { GenericResource } from '#proto/types/specs.ts';
import { engineVersionOf, SHOAL_VERSION } from '#proto/types/version.ts';
import { type NodeWireguard, requiresTunnel } from '#proto/types/wireguard.ts';
import type { DaemonOpts } from '../config/flags.ts';
import { formatHostPort, type HostPort, ownAddresses } from './addresses.ts';

const CPU_NANOS = 1_000_000_000;

/** The engine's drivers, which services may require of a node. */
const PLUGINS = [
  ...['bridge', 'host', 'macvlan', 'null', 'overlay'].map((name) => ({ type: 'Network', name })),
  ...LOG_DRIVERS.map((name) => ({ type: 'Log', name })),
  { type: 'Volume', name: 'local' },
];

/** Returns the description of this node for the managers: platform, resources, drivers, addresses. */
export function describeNode(
  opts: Pick<DaemonOpts, 'hostname' | 'labels' | 'genericResources'>,
  engine: Pick<CoreModules, 'cgroups' | 'opts'>,
  reached: { readonly peer: HostPort; readonly dataPathAddr: string },
  wireguard: NodeWireguard | undefined,
  volumePlugins: readonly string[] = [],
): NodeDescription {
  const labels = labelsOf(opts.labels);
  const generic = opts.genericResources.map(genericOf);
  return {
    hostname: opts.hostname,
    platform: NODE_PLATFORM,
    resources: {
      nanoCpus: availableParallelism() * CPU_NANOS,
      memoryBytes: readNodeMemory(engine.cgroups, engineGroup(engine.opts)).totalBytes,
      ...(generic.length === 0 ? {} : { generic }),
    },
    engine: {
      version: engineVersionOf(SHOAL_VERSION),
      ...(opts.labels.length === 0 ? {} : { labels }),
      plugins: [...PLUGINS, ...volumePlugins.map((name) => ({ type: 'Volume', name }))],
    },
    peerAddr: formatHostPort(reached.peer),
    dataPathAddr: reached.dataPathAddr,
    addresses: [...ownAddresses(), ...ownAddresses6()],
    routedSubnets: foreignSubnets(),
    ...(wireguard && { wireguard }),
    ...(requiresTunnel(wireguard) && { encryptionModes: ENCRYPTION_MODES }),
  };
}

function labelsOf(items: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    items.map((item) => {
      const [key = '', ...value] = item.split('=');
      return [key, value.join('=')];
    }),
  );
}

/** Parses `gpu=2` (a count) or `gpu=UUID1` (a name). */
function genericOf(item: string): GenericResource {
  const [kind = '', value = ''] = item.split(/=(.*)/s);
  return /^\d+$/.test(value) ? { kind, count: Number(value) } : { kind, named: value };
}
