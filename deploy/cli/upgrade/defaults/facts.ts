import type { CredentialView, UserView } from '#proto/api/access.ts';
import { ApiError, callApi, type Transport } from '#proto/api/client.ts';
import type { ServiceJson } from '#proto/api/docker.ts';
import type { ProjectView } from '#proto/api/projects.ts';
import { decodeBody } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';

/** What decides whom the changed defaults of this release affect. A manager of the previous release tells all of it. */
export interface DefaultsFacts {
  readonly services: readonly ServiceSpec[];
  /** The names of networks by their ids. */
  readonly networks: ReadonlyMap<string, string>;
  readonly projects: readonly Pick<ProjectView, 'Name' | 'Services' | 'Networks' | 'Exceptions'>[];
  /** The names of the stacks that are previews. */
  readonly previews: readonly string[];
  readonly isTrial: boolean;
  readonly hasWorkers: boolean;
  readonly swarmLabels: LabelMap;
  /** Undefined if the caller is no administrator. */
  readonly users: readonly UserView[] | undefined;
  readonly credentials: readonly CredentialView[];
}

export async function readDefaultsFacts(
  client: Transport,
  services: readonly ServiceJson[],
  hasWorkers: boolean,
): Promise<DefaultsFacts> {
  const [networks, projects, stacks, raft, swarm, users, credentials] = await Promise.all([
    callApi(client, 'GET /networks'),
    callApi(client, 'GET /shoal/projects'),
    callApi(client, 'GET /shoal/stacks'),
    callApi(client, 'GET /shoal/raft'),
    callApi(client, 'GET /swarm').catch(unlessForbidden),
    callApi(client, 'GET /shoal/access/users').catch(unlessForbidden),
    callApi(client, 'GET /shoal/access/credentials').catch(unlessForbidden),
  ]);
  return {
    services: services.map(({ Spec }) => decodeBody(serviceSpec, Spec)),
    networks: new Map(networks.map(({ Id, Name }) => [Id, Name])),
    projects,
    previews: stacks.filter(({ Preview }) => Preview).map(({ Name }) => Name),
    isTrial: raft.Trial ?? false,
    hasWorkers,
    swarmLabels: swarm?.Spec.Labels ?? {},
    users,
    credentials: credentials ?? [],
  };
}

function unlessForbidden(error: unknown): undefined {
  if (error instanceof ApiError && error.status === 403) return undefined;
  throw error;
}
