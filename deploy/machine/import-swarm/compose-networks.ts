import type { NetworkJson } from '#proto/api/docker.ts';
import { containsSubnet, parseSubnets } from '#proto/base/ip.ts';
import { shellLine } from '#proto/base/text.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { stackOf } from '#proto/types/stacks.ts';
import { type Compose, filled, given, type Report } from '../../cli/compose/json.ts';
import { entryOptions, isScoped, ownLabels } from './stack-names.ts';

/** Options that Docker sets. */
const OPTIONS_DROPPED = ['com.docker.network.driver.overlay.vxlanid_list'];

interface Settings {
  readonly options?: LabelMap;
  readonly labels?: LabelMap;
  readonly subnets?: readonly string[];
  readonly attachable?: true;
  readonly internal?: true;
  readonly ipv6?: true;
}

/** A network's entry in a stack file. For an external network, `before` is the command that creates it. */
export interface ComposedNetwork {
  readonly network: Compose | null;
  readonly before?: string;
}

/** Converts a network to the entry `networks.<key>` of the stack file. It is external unless the stack owns it. */
export function composeNetwork(
  network: NetworkJson,
  { stack, key, addressPools }: { stack: string; key: string; addressPools: readonly string[] },
  report: Report,
): ComposedNetwork {
  const { Name: name, Scope, Labels } = network;
  const owner = stackOf(Labels);
  if (owner !== stack) {
    const external = { external: true, name };
    if (owner !== undefined || Scope !== 'swarm' || isPredefined(name)) return { network: external };
    return { network: external, before: creation(name, settingsOf(network, addressPools, report)) };
  }
  if (network.EnableIPv6)
    report(
      `network ${name}: it has no IPv6, which stack files cannot ask for: create it before the stack with ` +
        '`docker network create --driver overlay --ipv6`, and mark it as external',
    );
  const { options, labels, subnets, attachable, internal } = settingsOf(network, addressPools, report);
  const composed = given({
    name: isScoped(stack, name, key) ? undefined : name,
    driver_opts: options,
    attachable,
    internal,
    labels,
    ipam: subnets && { config: subnets.map((subnet) => ({ subnet })) },
  });
  return { network: composed ?? null };
}

function isPredefined(name: string): boolean {
  return ['host', 'bridge', 'none'].includes(name);
}

function settingsOf(network: NetworkJson, addressPools: readonly string[], report: Report): Settings {
  const { Name: name, Driver, EnableIPv6, Options, IPAM } = network;
  if (Driver !== 'overlay')
    report(`network ${name}: its driver ${Driver} is replaced by overlay, the only one for services`);
  if (IPAM?.Driver && IPAM.Driver !== 'default')
    report(`network ${name}: the address driver ${IPAM.Driver} is a plugin; Shoal chooses the addresses`);
  const options = Object.entries(Options ?? {}).filter(([key]) => !OPTIONS_DROPPED.includes(key));
  const subnets = filled(chosenSubnets(network, addressPools));
  const labels = ownLabels(network.Labels);
  return {
    ...(Driver === 'overlay' && options.length > 0 && { options: Object.fromEntries(options) }),
    ...(labels && { labels }),
    ...(subnets && { subnets: subnets.slice(0, 1) }),
    ...(network.Attachable && { attachable: true }),
    ...(network.Internal && { internal: true }),
    ...(EnableIPv6 && { ipv6: true }),
  };
}

/** Returns the IPv4 subnets that a user chose: those outside the ranges from which the swarm chooses. */
function chosenSubnets({ IPAM }: NetworkJson, addressPools: readonly string[]): string[] {
  const pools = parseSubnets(addressPools);
  return (IPAM?.Config ?? [])
    .map(({ Subnet = '' }) => Subnet)
    .filter((cidr) =>
      parseSubnets([cidr]).some((subnet) => !pools.some((pool) => containsSubnet(pool, subnet))),
    );
}

function creation(name: string, settings: Settings): string {
  const { options, labels, subnets = [], attachable, internal, ipv6 } = settings;
  return shellLine([
    ...['docker', 'network', 'create', '--driver', 'overlay'],
    ...(attachable ? ['--attachable'] : []),
    ...(internal ? ['--internal'] : []),
    ...(ipv6 ? ['--ipv6'] : []),
    ...subnets.flatMap((subnet) => ['--subnet', subnet]),
    ...entryOptions('--opt', options),
    ...entryOptions('--label', labels),
    name,
  ]);
}
