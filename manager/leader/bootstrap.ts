import type { Random } from '#proto/base/random.ts';
import { type NetworkId, newId } from '#proto/types/ids.ts';
import { type IpamConfig, type NetworkSpec, PREDEFINED_LABEL } from '#proto/types/specs.ts';
import type { Change } from '../store/changes.ts';

/** The addresses of the ingress network with the default address pool. */
const DEFAULT_INGRESS: IpamConfig = { subnet: '10.0.0.0/24', gateway: '10.0.0.1' };

/** The networks that exist on every node. */
const PREDEFINED: readonly NetworkSpec[] = [
  predefined('bridge', 'bridge'),
  predefined('host', 'host'),
  predefined('none', 'null'),
];

function predefined(name: string, driver: string): NetworkSpec {
  return { name, driver, labels: { [PREDEFINED_LABEL]: 'true' } };
}

/**
 * Returns the changes that create the networks of a new cluster, in its first transaction. They are never created again, so
 * that the ingress network does not come back after a user removes it.
 */
export function initialNetworks(random: Random, ingressAddresses = DEFAULT_INGRESS): Change[] {
  const ipam = { driver: 'default', configs: [ingressAddresses] };
  const ingress: NetworkSpec = { name: 'ingress', driver: 'overlay', ingress: true, ipam };
  return [ingress, ...PREDEFINED].map((spec) => ({
    kind: 'putNetwork',
    network: { id: newId<'network'>(random) satisfies NetworkId, spec },
  }));
}
