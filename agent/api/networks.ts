import { invalid, ShoalError } from '#proto/base/errors.ts';
import {
  type Filters,
  flagFilter,
  matchesFilter,
  matchesLabels,
  matchesRegExp,
  parseFilters,
  pruneFilter,
} from '#proto/http/filters.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, emptyReply, json, type Reply } from '#proto/http/types.ts';
import type { EndpointConfig } from '../core/containers/container-types.ts';
import { clusterNetworkOf } from '../core/networks/network-membership.ts';
import type { IpamConfig, NetworkRequest } from '../core/networks/network-record.ts';
import type { Engine } from '../core/open-engine.ts';
import { checkedBody } from './body-shape.ts';
import { askCluster, NO_MANAGER_CODES } from './cluster-networks.ts';
import { NETWORK, NETWORK_MEMBER } from './containers/container-shape.ts';
import { findClusterNetworkByName, findLocal, findShared, type KnownCluster } from './find-network.ts';
import { localNetworkView, type NetworkView, networkContainersView } from './network-views.ts';

export interface NetworkModules {
  readonly engine: Engine;
  readonly cluster?: KnownCluster;
}

const NOT_MANAGER =
  'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.';

/** Routes for the networks of this machine and of the cluster. */
export function networkRoutes(modules: NetworkModules): Route[] {
  return [
    route('GET /networks', 'view', (request) => list(modules, request)),
    route('GET /networks/{id}', 'view', (request) => inspect(modules, request)),
    route('POST /networks/create', 'deploy', (request) => create(modules, request)),
    route('POST /networks/prune', 'deploy', (request) => prune(modules, request)),
    route('POST /networks/{id}/connect', 'engine', (request) => connect(modules, request)),
    route('POST /networks/{id}/disconnect', 'engine', (request) => disconnect(modules, request)),
    route('DELETE /networks/{id}', 'deploy', (request) => remove(modules, request)),
  ];
}

/** Up to API 1.27 GET /networks lists the containers of each network. */
const MEMBERS_MINOR_MAX = 27;

const KEYS = ['dangling', 'driver', 'id', 'label', 'name', 'scope', 'type'];

async function list({ engine, cluster }: NetworkModules, { query, version }: ApiRequest): Promise<Reply> {
  const members = version.minor <= MEMBERS_MINOR_MAX;
  const filters = parseFilters(query, KEYS);
  const local = engine.modules.networks.list().map((record) => localNetworkView(engine, record, members));
  const shared = (await askCluster(() => cluster?.()?.list(), [], NO_MANAGER_CODES)) ?? [];
  const all = [...local, ...shared];
  return json(all.filter((network) => isChosen(engine, network, filters)));
}

function isChosen(engine: Engine, network: NetworkView, filters: Filters): boolean {
  const builtIn = engine.modules.networks.isBuiltIn(network.Name) && network.Scope === 'local';
  const dangling = flagFilter(filters, 'dangling');
  const used = (): boolean => engine.membership.members(network.Id).length > 0;
  return (
    matchesFilter(filters, 'driver', (value) => network.Driver === value) &&
    matchesRegExp(filters, 'id', network.Id) &&
    matchesRegExp(filters, 'name', network.Name) &&
    matchesFilter(filters, 'scope', (value) => network.Scope === value) &&
    matchesFilter(filters, 'type', (value) => isOfType(value, builtIn)) &&
    (dangling === undefined || dangling === (!builtIn && !used())) &&
    matchesLabels(filters, network.Labels)
  );
}

function isOfType(type: string, builtIn: boolean): boolean {
  if (type === 'builtin') return builtIn;
  if (type === 'custom') return !builtIn;
  throw invalid(`invalid filter: 'type'='${type}'`);
}

async function inspect({ engine, cluster }: NetworkModules, { ref: id, query }: ApiRequest): Promise<Reply> {
  const scope = query.get('scope') ?? '';
  const others = scope === 'local' ? undefined : cluster;
  const isLocal = scope === '' || scope === 'local';
  const local = isLocal ? await findLocal(engine.modules.networks, others, id) : undefined;
  if (local) return json(localNetworkView(engine, local, true));
  const shared = await findShared(others, id);
  if (shared)
    return json({
      ...shared,
      Containers: { ...shared.Containers, ...networkContainersView(engine, shared.Id) },
    });
  throw new ShoalError('NOT_FOUND', `network ${id} not found`);
}

interface CreateBody {
  readonly Name?: string;
  readonly Driver?: string;
  readonly Scope?: string;
  readonly Internal?: boolean;
  readonly Attachable?: boolean;
  readonly Ingress?: boolean;
  readonly EnableIPv4?: boolean | null;
  readonly EnableIPv6?: boolean | null;
  readonly ConfigOnly?: boolean;
  readonly ConfigFrom?: { readonly Network?: string } | null;
  readonly IPAM?: {
    readonly Driver?: string;
    readonly Options?: Readonly<Record<string, string>> | null;
    readonly Config?: readonly IpamConfig[] | null;
  } | null;
  readonly Options?: Readonly<Record<string, string>> | null;
  readonly Labels?: Readonly<Record<string, string>> | null;
}

async function create({ engine, cluster }: NetworkModules, request: ApiRequest): Promise<Reply> {
  const body = checkedBody(await request.json<CreateBody>(), NETWORK);
  if (body.Driver === 'overlay' || body.Scope === 'swarm') {
    const networks = cluster?.();
    if (networks === undefined) throw new ShoalError('NOT_MANAGER', NOT_MANAGER);
    return json(await networks.create(body, request.caller), 201);
  }
  const wanted = localRequest(body);
  if (await findClusterNetworkByName(cluster, wanted.name))
    throw new ShoalError('CONFLICT', `network with name ${wanted.name} already exists`);
  const record = await engine.modules.networks.create(wanted);
  return json({ Id: record.id, Warning: '' }, 201);
}

function localRequest(body: CreateBody): NetworkRequest {
  if (body.EnableIPv4 === false) throw notSupported('networks without IPv4');
  if (body.ConfigOnly || body.ConfigFrom?.Network)
    throw notSupported('networks that are only a configuration');
  if (body.IPAM?.Driver && body.IPAM.Driver !== 'default')
    throw notSupported(`the address driver ${body.IPAM.Driver}`);
  const all = body.IPAM?.Config ?? [];
  const configs = all.filter(({ Subnet = '' }) => !Subnet.includes(':'));
  const configs6 = all.filter(({ Subnet = '' }) => Subnet.includes(':'));
  const [config] = configs;
  if (configs.length > 1 || configs6.length > 1)
    throw notSupported('more than one subnet of a family in a network of one machine');
  return {
    name: body.Name ?? '',
    driver: body.Driver || 'bridge',
    internal: body.Internal ?? false,
    attachable: body.Attachable ?? false,
    options: body.Options ?? {},
    labels: body.Labels ?? {},
    ipamOptions: body.IPAM?.Options ?? null,
    ...(all.length === 0 ? {} : { ipamConfigs: all }),
    ...(body.EnableIPv6 ? { ipv6: ipv6Of(configs6[0]) } : {}),
    ...(config?.Subnet ? { subnet: config.Subnet } : {}),
    ...(config?.Gateway ? { gateway: config.Gateway } : {}),
    ...(config?.IPRange ? { ipRange: config.IPRange } : {}),
    ...(config?.AuxiliaryAddresses ? { auxiliary: config.AuxiliaryAddresses } : {}),
  };
}

function ipv6Of(config: IpamConfig | undefined): NonNullable<NetworkRequest['ipv6']> {
  return {
    ...(config?.Subnet ? { subnet: config.Subnet } : {}),
    ...(config?.Gateway ? { gateway: config.Gateway } : {}),
  };
}

function notSupported(what: string): ShoalError {
  return new ShoalError('NOT_IMPLEMENTED', `${what}: not supported`);
}

async function remove({ engine, cluster }: NetworkModules, { ref: id, caller }: ApiRequest): Promise<Reply> {
  const local = await findLocal(engine.modules.networks, cluster, id);
  if (local) {
    await engine.modules.networks.remove(
      local.id,
      (record) => engine.membership.members(record.id).length > 0,
    );
    return emptyReply();
  }
  const shared = await findShared(cluster, id);
  if (shared === undefined) throw new ShoalError('NOT_FOUND', `network ${id} not found`);
  await cluster?.()?.remove(shared.Id, caller);
  return emptyReply();
}

interface MembershipBody {
  readonly Container?: string;
  readonly EndpointConfig?: EndpointConfig | null;
}

async function membershipBody(request: ApiRequest): Promise<MembershipBody> {
  return checkedBody(await request.json<MembershipBody>(), NETWORK_MEMBER);
}

async function connect({ engine, cluster }: NetworkModules, request: ApiRequest): Promise<Reply> {
  const id = request.ref;
  const { Container = '', EndpointConfig: config = null } = await membershipBody(request);
  const local = await findLocal(engine.modules.networks, cluster, id);
  if (local) await engine.membership.connect(local, Container, config);
  else await engine.membership.connectToCluster(id, Container, config);
  return emptyReply(200);
}

async function disconnect({ engine, cluster }: NetworkModules, request: ApiRequest): Promise<Reply> {
  const id = request.ref;
  const { Container = '' } = await membershipBody(request);
  const local = await findLocal(engine.modules.networks, cluster, id);
  const known = local ?? clusterNetworkOf(engine.containers.find(Container), id);
  const network = known ?? (await findShared(cluster, id).then(sharedNetwork));
  await engine.membership.disconnect(network ?? engine.modules.networks.find(id), Container);
  return emptyReply(200);
}

function sharedNetwork(view: NetworkView | undefined) {
  return view && { id: view.Id, name: view.Name, driver: view.Driver };
}

async function prune({ engine, cluster }: NetworkModules, { query, caller }: ApiRequest): Promise<Reply> {
  const { networks, clock } = engine.modules;
  const isPruned = pruneFilter(query, clock.wallMs());
  const deleted: string[] = [];
  for (const { id, name, labels, createdAt } of networks.list()) {
    const used = engine.modules.containers.all().some(({ spec }) => name in spec.endpoints);
    if (used || networks.isBuiltIn(name) || networks.isReserved(name)) continue;
    if (!isPruned(labels, Date.parse(createdAt))) continue;
    await networks.remove(id, () => false);
    deleted.push(name);
  }
  deleted.push(...((await askCluster(() => cluster?.()?.prune(query, caller), [], NO_MANAGER_CODES)) ?? []));
  return json({ NetworksDeleted: deleted.length > 0 ? deleted : null });
}
