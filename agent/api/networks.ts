import { invalid, ShoalError } from '#proto/base/errors.ts';
import { isIpv6 } from '#proto/base/ip.ts';
import {
  type Filters,
  flagFilter,
  matchesFilter,
  matchesLabels,
  parseFilters,
  pruneFilter,
  selectByRegExp,
} from '#proto/http/filters.ts';
import { type Route, route } from '#proto/http/router.ts';
import {
  type ApiHandler,
  type ApiRequest,
  boolQuery,
  emptyReply,
  json,
  type Reply,
} from '#proto/http/types.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { EndpointConfig } from '../core/containers/container-types.ts';
import { clusterNetworkOf } from '../core/networks/network-membership.ts';
import { optionsWarning } from '../core/networks/network-options.ts';
import type { NetworkRecord } from '../core/networks/network-record.ts';
import { type CreateNetworkBody, localRequest } from '../core/networks/network-request.ts';
import type { LocalNetworks } from '../core/networks/networks.ts';
import type { Engine } from '../core/open-engine.ts';
import { checkedBody } from './body-shape.ts';
import { askCluster, type ClusterNetworks, NO_MANAGER_CODES } from './cluster-networks.ts';
import { NETWORK, NETWORK_MEMBER } from './containers/container-shape.ts';
import { networkStatus } from './network-status.ts';
import { balancerName, clusterContainersView, localNetworkView, type NetworkView } from './network-views.ts';

export interface NetworkModules {
  readonly engine: Engine;
  /** Returns the cluster's networks that a caller may see; undefined if this node has no access to them. */
  readonly cluster?: (caller: Caller) => ClusterNetworks | undefined;
}

/** The networks of one request. */
interface Networks {
  readonly engine: Engine;
  readonly cluster: KnownCluster;
}

const NOT_MANAGER =
  'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.';

/** Routes for the networks of this machine and of the cluster. */
export function networkRoutes({ engine, cluster }: NetworkModules): Route[] {
  const on =
    (handle: (networks: Networks, request: ApiRequest) => Promise<Reply>): ApiHandler =>
    (request) =>
      handle({ engine, cluster: () => cluster?.(request.caller) }, request);
  return [
    route('GET /networks', 'view', on(list)),
    route('GET /networks/', 'view', on(list)),
    route('GET /networks/{id}', 'view', on(inspect)),
    route('POST /networks/create', 'deploy', on(create)),
    route('POST /networks/prune', 'deploy', on(prune)),
    route('POST /networks/{id}/connect', 'engine', on(connect)),
    route('POST /networks/{id}/disconnect', 'engine', on(disconnect)),
    route('DELETE /networks/{id}', 'deploy', on(remove)),
  ];
}

/** Up to API 1.27 GET /networks lists the containers of each network. */
const MEMBERS_MINOR_MAX = 27;
/** Since API 1.52 a network has `Status`. */
const STATUS_MINOR = 52;

const KEYS = ['dangling', 'driver', 'id', 'label', 'name', 'scope', 'type'];

async function list({ engine, cluster }: Networks, { query, version }: ApiRequest): Promise<Reply> {
  const members = version.minor <= MEMBERS_MINOR_MAX;
  const filters = parseFilters(query, KEYS);
  const local = engine.modules.networks
    .list()
    .filter(({ ofCluster }) => !ofCluster)
    .map((record) => localNetworkView(engine, record, members));
  const shared = (await askCluster(() => cluster?.()?.list(), [], NO_MANAGER_CODES)) ?? [];
  const byId = await selectByRegExp([...local, ...shared], filters, 'id', ({ Id }) => [Id]);
  const byName = await selectByRegExp(byId, filters, 'name', ({ Name }) => [Name]);
  return json(byName.filter((network) => isChosen(engine, network, filters)));
}

function isChosen(engine: Engine, network: NetworkView, filters: Filters): boolean {
  const builtIn = engine.modules.networks.isBuiltIn(network.Name) && network.Scope === 'local';
  const dangling = flagFilter(filters, 'dangling');
  const used = (): boolean => engine.membership.members(network.Id).length > 0;
  return (
    matchesFilter(filters, 'driver', (value) => network.Driver === value) &&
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

async function inspect(modules: Networks, request: ApiRequest): Promise<Reply> {
  const { engine, cluster } = modules;
  const { ref: id, query, version } = request;
  const scope = query.get('scope') ?? '';
  const others = scope === 'local' ? undefined : cluster;
  const isLocal = scope === '' || scope === 'local';
  const local = isLocal ? await findLocal(engine.modules.networks, others, id) : undefined;
  if (local) {
    const view = localNetworkView(engine, local, true);
    if (version.minor < STATUS_MINOR) return json(view);
    return json({
      ...view,
      Status: networkStatus(view, { addresses: addressesOn(engine, local.id), count: 0 }),
    });
  }
  const shared = await findShared(others, id);
  if (shared === undefined) throw new ShoalError('NOT_FOUND', `network ${id} not found`);
  const Containers = clusterContainersView(engine, shared);
  return json({ ...shared, Containers, ...(await usersView(modules, shared, request)) });
}

function addressesOn({ membership }: Engine, networkId: string): string[] {
  const attachments = membership.members(networkId).map(({ attachment }) => attachment);
  return attachments.flatMap(({ address, ipv6 }) => [address, ipv6?.address ?? '']).filter(Boolean);
}

/** Returns the fields of a cluster network that only managers know. */
async function usersView(
  { cluster }: Networks,
  network: NetworkView,
  { query, version }: ApiRequest,
): Promise<object> {
  if (network.Driver !== 'overlay') return {};
  const users = await askCluster(
    () => cluster?.()?.usersOf(network.Id, boolQuery(query, 'verbose')),
    undefined,
  );
  if (users === undefined) return {};
  const { addressCount: count, Peers, Services } = users;
  return {
    ...(Peers.length > 0 && { Peers }),
    ...(Services && { Services }),
    ...(version.minor >= STATUS_MINOR && { Status: networkStatus(network, { addresses: [], count }) }),
  };
}

const SCOPES = ['', 'local', 'swarm', 'global'];

async function create({ engine, cluster }: Networks, request: ApiRequest): Promise<Reply> {
  const body = checkedBody(await request.json<CreateNetworkBody>(), NETWORK);
  const { networks, opts } = engine.modules;
  const defaultOptions = opts.defaults?.networkOptions;
  if (!SCOPES.includes(body.Scope ?? ''))
    throw invalid(`invalid scope ${body.Scope}: expected local or swarm`);
  if (isForCluster(body)) {
    const shared = cluster?.();
    if (shared === undefined) throw new ShoalError('NOT_MANAGER', NOT_MANAGER);
    if (networks.list().some(({ name }) => name === body.Name && !networks.isBuiltIn(name)))
      throw nameTaken(body.Name);
    const defaults = defaultOptions?.[body.Driver || 'overlay'];
    const completed =
      defaults && !body.ConfigFrom?.Network ? { ...body, Options: { ...defaults, ...body.Options } } : body;
    return json(await shared.create(completed, request.caller), 201);
  }
  const wanted = localRequest(body, { defaultOptions, networks: networks.list() });
  if (await findClusterNetworkByName(cluster, wanted.name)) throw nameTaken(wanted.name);
  const record = await networks.create(wanted);
  return json({ Id: record.id, Warning: optionsWarning(record.options) || subnetWarning(record) }, 201);
}

/** As in Docker, an IPv4 subnet of a network without IPv4 is accepted. */
function subnetWarning({ subnet, configOnly, ipamConfigs = [] }: NetworkRecord): string {
  const given = ipamConfigs.find(({ Subnet }) => Subnet && !isIpv6(Subnet))?.Subnet;
  const hasIpv4 = configOnly?.ipv4 ?? subnet !== undefined;
  return given && !hasIpv4
    ? `the subnet ${given} is not used, because IPv4 is off: leave out one of the two settings`
    : '';
}

export function isForCluster({ ConfigOnly, Driver, Scope }: CreateNetworkBody): boolean {
  return !ConfigOnly && (Driver === 'overlay' || Scope === 'swarm');
}

function nameTaken(name = ''): ShoalError {
  return new ShoalError('CONFLICT', `network with name ${name} already exists`);
}

async function remove({ engine, cluster }: Networks, { ref: id, caller }: ApiRequest): Promise<Reply> {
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

async function connect({ engine, cluster }: Networks, request: ApiRequest): Promise<Reply> {
  const id = request.ref;
  const { Container = '', EndpointConfig: config = null } = await membershipBody(request);
  const local = await findLocal(engine.modules.networks, cluster, id);
  if (local) await engine.membership.connect(local, Container, config);
  else await engine.membership.connectToCluster(id, Container, config);
  return emptyReply(200);
}

async function disconnect({ engine, cluster }: Networks, request: ApiRequest): Promise<Reply> {
  const id = request.ref;
  const { Container = '' } = await membershipBody(request);
  const local = await findLocal(engine.modules.networks, cluster, id);
  if (local === undefined && (await isBalancer(cluster, id, Container))) return emptyReply(200);
  const known = local ?? clusterNetworkOf(engine.containers.find(Container), id);
  const network = known ?? (await findShared(cluster, id).then(sharedNetwork));
  await engine.membership.disconnect(network ?? engine.modules.networks.find(id), Container);
  return emptyReply(200);
}

/** Clients disconnect every endpoint before they remove a network. The load balancer's goes with the last container. */
async function isBalancer(cluster: KnownCluster, network: string, endpoint: string): Promise<boolean> {
  if (!endpoint.endsWith(balancerName({ Name: '' }))) return false;
  const shared = await findShared(cluster, network);
  return shared !== undefined && endpoint === balancerName(shared);
}

function sharedNetwork(view: NetworkView | undefined) {
  return view && { id: view.Id, name: view.Name, driver: view.Driver };
}

async function prune({ engine, cluster }: Networks, { query, caller }: ApiRequest): Promise<Reply> {
  const { networks, clock } = engine.modules;
  const isPruned = pruneFilter(query, clock.wallMs());
  const deleted: string[] = [];
  for (const { id, name, labels, createdAt, configOnly, ofCluster } of networks.list()) {
    const used = engine.modules.containers.all().some(({ spec }) => name in spec.endpoints);
    if (used || configOnly || ofCluster || networks.isBuiltIn(name) || networks.isReserved(name)) continue;
    if (!isPruned(labels, Date.parse(createdAt))) continue;
    await networks.remove(id, () => false);
    deleted.push(name);
  }
  deleted.push(...((await askCluster(() => cluster?.()?.prune(query, caller), [], NO_MANAGER_CODES)) ?? []));
  return json({ NetworksDeleted: deleted.length > 0 ? deleted : null });
}

/** Getter for the cluster's networks; it returns undefined if this node has no access to them. */
type KnownCluster = (() => ClusterNetworks | undefined) | undefined;

/**
 * Finds a local network by id, name or id prefix; returns undefined if there is none. A name such as `db` is also a valid
 * id prefix, so the prefix match is skipped if a cluster network has exactly that name.
 */
async function findLocal(
  networks: Pick<LocalNetworks, 'find' | 'list'>,
  cluster: KnownCluster,
  ref: string,
): Promise<NetworkRecord | undefined> {
  const all = networks.list().filter(({ ofCluster }) => !ofCluster);
  const exact = all.find(({ id }) => id === ref) ?? all.find(({ name }) => name === ref);
  const beginsId = (): boolean => all.some(({ id }) => id.startsWith(ref));
  if (exact !== undefined || !beginsId() || (await findClusterNetworkByName(cluster, ref))) return exact;
  return networks.find(ref);
}

/** Finds a network of the cluster by id, name or start of the id; returns undefined if there is none. */
async function findShared(cluster: KnownCluster, ref: string): Promise<NetworkView | undefined> {
  return await askCluster(() => cluster?.()?.find(ref), undefined);
}

/** Returns the cluster's network with this name; undefined if there is none, or no leader to ask. */
async function findClusterNetworkByName(
  cluster: KnownCluster,
  name: string,
): Promise<NetworkView | undefined> {
  // INVALID_ARGUMENT means that no network has this name, but it is a prefix of several ids.
  const found = await askCluster(() => cluster?.()?.find(name), undefined, [
    ...NO_MANAGER_CODES,
    'INVALID_ARGUMENT',
  ]);
  return found?.Name === name ? found : undefined;
}
