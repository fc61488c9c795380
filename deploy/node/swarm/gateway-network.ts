import type { LocalNetworks } from '#agent/core/networks/networks.ts';

const NAME = 'docker_gwbridge';

/**
 * Lists a network `docker_gwbridge`, because clients expect it on a swarm node, and protects it from removal until the
 * result is disposed of. No container ever joins it: in Docker, tasks reach the outside through that network, but in Shoal
 * they use their node's router.
 */
export function keepGatewayNetwork(
  networks: Pick<LocalNetworks, 'list' | 'createRecord' | 'reserve'>,
): Disposable {
  if (!networks.list().some(({ name }) => name === NAME)) createGatewayNetwork(networks);
  return networks.reserve(NAME);
}

function createGatewayNetwork(networks: Pick<LocalNetworks, 'createRecord'>): void {
  networks.createRecord({
    name: NAME,
    driver: 'bridge',
    internal: false,
    attachable: false,
    options: {
      'com.docker.network.bridge.enable_icc': 'false',
      'com.docker.network.bridge.enable_ip_masquerade': 'true',
      'com.docker.network.bridge.name': NAME,
    },
    labels: {},
  });
}
