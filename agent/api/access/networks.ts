import { ShoalError } from '#proto/base/errors.ts';
import { emptyReply, json } from '#proto/http/types.ts';
import type { CreateNetworkBody } from '../../core/networks/network-request.ts';
import { checkedBody } from '../body-shape.ts';
import type { ClusterNetworks } from '../cluster-networks.ts';
import { NETWORK } from '../containers/container-shape.ts';
import type { NetworkView } from '../network-views.ts';
import { isForCluster } from '../networks.ts';
import { changedReply, onlyAdministrators, type Rule, type Scope, visibleContainers } from './scope.ts';

/* Local networks are the administrator's. The managers decide which of the cluster's networks a caller sees and changes. */

export const listClusterNetworks: Rule = (scope) =>
  changedReply<NetworkView[]>(scope, (all) => all.filter(({ Scope }) => Scope === 'swarm'));

export const inspectClusterNetwork: Rule = async (scope) => {
  const { handle, request } = scope;
  if (request.query.get('scope') === 'local') throw notFound(scope);
  const query = new URLSearchParams(request.query);
  query.set('scope', 'swarm');
  const { containers } = await visibleContainers(scope);
  return changedReply<NetworkView>({ handle, request: { ...request, query } }, (network) => {
    const members = Object.entries(network.Containers ?? {}).filter(([id]) => containers.get(id));
    return { ...network, Containers: Object.fromEntries(members) };
  });
};

export const createClusterNetwork: Rule = async ({ handle, request }) => {
  const body = checkedBody(await request.json<CreateNetworkBody>(), NETWORK);
  if (!isForCluster(body))
    throw onlyAdministrators('a network of one node, unlike one with --driver overlay,');
  return handle({ ...request, json: <T>() => Promise.resolve(body as T) });
};

export const removeClusterNetwork: Rule = async (scope) => {
  const { ref, caller } = scope.request;
  const cluster = clusterOf(scope);
  const network = await cluster.find(ref);
  if (network === undefined) throw notFound(scope);
  await cluster.remove(network.Id, caller);
  return emptyReply();
};

export const pruneClusterNetworks: Rule = async (scope) => {
  const names = await clusterOf(scope).prune(scope.request.query, scope.request.caller);
  return json({ NetworksDeleted: names.length > 0 ? names : null });
};

function clusterOf({ cluster, request }: Scope): ClusterNetworks {
  const found = cluster?.(request.caller);
  if (found === undefined) throw new ShoalError('NOT_MANAGER', 'This node is not a swarm manager.');
  return found;
}

function notFound({ request }: Scope): ShoalError {
  return new ShoalError('NOT_FOUND', `network ${request.ref} not found`);
}
