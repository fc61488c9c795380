import type { LabelMap } from '#proto/types/specs.ts';
import type { ApiNetwork } from '../docker-source.ts';
import type { EngineClient } from '../engine-client.ts';

/** The objects of a swarm as its Engine API returns them. */
export interface SwarmObjects {
  readonly services: readonly ApiService[];
  readonly networks: readonly ApiNetwork[];
  readonly secrets: readonly ApiFile[];
  readonly configs: readonly ApiFile[];
  /** Address ranges from which the swarm chooses the subnets of networks. */
  readonly addressPools: readonly string[];
}

export interface ApiService {
  readonly ID: string;
  /** A service spec; fields other than these are decoded later. */
  readonly Spec: {
    readonly Name: string;
    readonly Labels?: LabelMap | null;
    readonly TaskTemplate?: { readonly Networks?: readonly { readonly Target: string }[] | null };
  };
}

/** A secret or config. Only configs have data. */
export interface ApiFile {
  readonly Spec: {
    readonly Name: string;
    readonly Labels?: LabelMap | null;
    readonly Data?: string;
    readonly Templating?: { readonly Name: string } | null;
    readonly Driver?: { readonly Name: string } | null;
  };
}

/** Docker's default address pool. GET /swarm does not return it. */
const ADDRESS_POOLS_DEFAULT = ['10.0.0.0/8'];

/** Reads everything that stack files describe. Changes nothing. */
export async function readSwarm(client: EngineClient): Promise<SwarmObjects> {
  const [swarm, services, networks, secrets, configs] = await Promise.all([
    client.call<{ DefaultAddrPool?: readonly string[] | null }>('GET', '/swarm'),
    client.call<readonly ApiService[]>('GET', '/services'),
    client.call<readonly ApiNetwork[]>('GET', '/networks'),
    client.call<readonly ApiFile[]>('GET', '/secrets'),
    client.call<readonly ApiFile[]>('GET', '/configs'),
  ]);
  const unlisted = await unlistedNetworks(client, services, networks);
  const addressPools = swarm.DefaultAddrPool?.length ? swarm.DefaultAddrPool : ADDRESS_POOLS_DEFAULT;
  return { services, networks: [...networks, ...unlisted], secrets, configs, addressPools };
}

/** Reads the networks that services use but GET /networks omits: the swarm-scoped objects for `host` and `bridge`. */
function unlistedNetworks(
  client: EngineClient,
  services: readonly ApiService[],
  listed: readonly ApiNetwork[],
): Promise<ApiNetwork[]> {
  const targets = services
    .flatMap(({ Spec }) => Spec.TaskTemplate?.Networks ?? [])
    .map(({ Target }) => Target);
  const missing = [...new Set(targets)].filter((target) => !listed.some(({ Id }) => Id === target));
  return Promise.all(
    missing.map((id) => client.call<ApiNetwork>('GET', `/networks/${encodeURIComponent(id)}`)),
  );
}
