import { callApi } from '#proto/api/client.ts';
import type { NetworkJson, ServiceJson } from '#proto/api/docker.ts';
import type { EngineClient } from '../../cli/engine-client.ts';
import type { SwarmFile } from '../../cli/traefik/files.ts';

/** The objects of a swarm as its Engine API returns them. */
export interface SwarmObjects {
  readonly services: readonly ServiceJson[];
  readonly networks: readonly NetworkJson[];
  readonly secrets: readonly SwarmFile[];
  readonly configs: readonly SwarmFile[];
  /** Address ranges from which the swarm chooses the subnets of networks. */
  readonly addressPools: readonly string[];
}

/** Docker's default address pool. GET /swarm does not return it. */
const ADDRESS_POOLS_DEFAULT = ['10.0.0.0/8'];

/** Reads everything that stack files describe. Changes nothing. */
export async function readSwarm(client: EngineClient): Promise<SwarmObjects> {
  const [swarm, services, networks, secrets, configs] = await Promise.all([
    callApi(client, 'GET /swarm'),
    callApi(client, 'GET /services'),
    callApi(client, 'GET /networks'),
    callApi(client, 'GET /secrets'),
    callApi(client, 'GET /configs'),
  ]);
  const unlisted = await unlistedNetworks(client, services, networks);
  const addressPools = swarm.DefaultAddrPool?.length ? swarm.DefaultAddrPool : ADDRESS_POOLS_DEFAULT;
  return { services, networks: [...networks, ...unlisted], secrets, configs, addressPools };
}

/** Reads the networks that services use but GET /networks omits: the swarm-scoped objects for `host` and `bridge`. */
function unlistedNetworks(
  client: EngineClient,
  services: readonly ServiceJson[],
  listed: readonly NetworkJson[],
): Promise<NetworkJson[]> {
  const targets = services
    .flatMap(({ Spec }) => Spec.TaskTemplate?.Networks ?? [])
    .map(({ Target }) => Target);
  const missing = [...new Set(targets)].filter((target) => !listed.some(({ Id }) => Id === target));
  return Promise.all(missing.map((id) => callApi(client, 'GET /networks/{id}', { id })));
}
