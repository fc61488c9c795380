import { managerRelayService } from '#agent/api/relay/service.ts';
import { ContentPeers } from '#agent/core/image/cluster/content-peers.ts';
import { contentService } from '#agent/core/image/cluster/content-service.ts';
import type { Peer } from '#agent/core/image/cluster/fetch-coordinators.ts';
import { FetchLeases } from '#agent/core/image/cluster/fetch-leases.ts';
import type { LocalNetworks } from '#agent/core/networks/networks.ts';
import { taskLogs } from '#agent/exec/container/task-logs.ts';
import { accessLogService } from '#agent/ingress/requests/access-log-service.ts';
import { clockOffIn } from '#agent/session/clock-offset.ts';
import type { NodeIdentity } from '#agent/session/identity.ts';
import type { KnownManager } from '#agent/session/managers.ts';
import type { Repositories } from '#agent/volumes/backup/repositories.ts';
import type { Consensus } from '#manager/consensus/consensus.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import type { Random } from '#proto/base/random.ts';
import type { Api } from '#proto/http/dispatch.ts';
import type { SendHttp } from '#proto/http/outgoing/send.ts';
import { openDialer, type RpcDialerModules } from '#proto/rpc/client.ts';
import { listenRpc } from '#proto/rpc/server.ts';
import type { PeerIdentity, RpcDialer } from '#proto/rpc/types.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import { conditionsOf } from '#proto/types/conditions.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { withSwarmDefaults } from '#proto/types/settings/read.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { AccessPortKeeper } from '../access/keeper.ts';
import type { DaemonOpts } from '../config/flags.ts';
import { openExport } from '../export.ts';
import type { Machine } from '../machine.ts';
import { type AgentModules, type RunningAgent, startAgent } from './agent.ts';
import type { AttachableSwitch } from './attachable-switch.ts';
import { describeNode } from './describe.ts';
import type { LocalManager, ManagerModules, ManagerStart } from './manager.ts';
import { machineHost } from './manager-host.ts';
import { ManagerSwitch } from './manager-switch.ts';
import type { PeersSwitch } from './peers-switch.ts';
import { describeBoot } from './reboot.ts';
import type { SwarmFolder, SwarmSettings } from './swarm-settings.ts';

/** The modules of a node that run while it is in a swarm. */
export interface SwarmServices extends AsyncDisposable {
  readonly agent: RunningAgent;
  readonly manager: ManagerSwitch;
}

export interface SwarmServicesOpts {
  readonly daemon: DaemonOpts;
  readonly settings: SwarmSettings;
  /** Addresses of managers given to `swarm join`. */
  readonly remoteAddrs: readonly string[];
  /** Set if the manager does not start from its state on disk. */
  readonly beginning?: ManagerStart;
}

export interface SwarmServicesModules extends Pick<RpcDialerModules, 'redirect'> {
  readonly identity: NodeIdentity;
  readonly folder: SwarmFolder;
  readonly machine: Machine;
  readonly repositories: Repositories;
  readonly sendHttp: SendHttp;
  /** The daemon's whole API. Resolves when the daemon has started. */
  readonly wholeApi: Promise<Api>;
  /** Set to the other nodes, as a source of images, while this node is in a swarm. */
  readonly peers: Pick<PeersSwitch, 'set'>;
  /** Set to the cluster's attachable networks while this node is in a swarm. */
  readonly attachable: Pick<AttachableSwitch, 'set'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Called with an unrecoverable failure: the daemon should end. */
  readonly onFailure: (error: Error) => void;
  /** Called when a manager has started, so that the caller can register further RPC services. */
  readonly onManager: (manager: LocalManager, dialer: RpcDialer) => void;
}

/** Starts the peer services, the manager if the node has that role, and the agent. */
export async function startSwarmServices(
  opts: SwarmServicesOpts,
  modules: SwarmServicesModules,
): Promise<SwarmServices> {
  await using stack = new AsyncDisposableStack();
  const { daemon, settings, remoteAddrs, beginning } = opts;
  const { hostname, executor } = daemon;
  const { identity, folder, machine, log, clock } = modules;
  const listen = { host: settings.listen.host, port: settings.peerPort };
  let agent: RunningAgent | undefined;
  // Leases are renewed also by a node that has restarted without managers, and so knows no peers.
  const accepts = async ({ nodeId }: PeerIdentity): Promise<boolean> =>
    Boolean(agent?.leases.grantedTo(nodeId).length) || (await isPeer(nodeId, () => agent?.assigned(), clock));
  const peers = stack.use(await listenRpc(listen, { identity, clock, log: log.child('peers'), accepts }));
  const leases = new FetchLeases({ clock });
  peers.add('Content', 'node', contentService({ hostname }, { images: machine.images, leases }));
  offerToManagers(peers, daemon, modules);
  const dialer = stack.use(openDialer({}, modules));
  const manager = stack.use(
    new ManagerSwitch(settings, {
      ...modules,
      dialer,
      host: machineHost(settings, {
        ...modules,
        dialer,
        ...eventsOf(modules),
        keepPort: portKeeper(opts, modules),
      }),
      onStarted: modules.onManager,
      onRefused: () => agent?.membership.renewNow(),
      managers: () => agent?.membership.managers.all().map(({ addr }) => addr) ?? remoteAddrs,
    }),
  );
  // A failed `swarm init` or `join` reports the manager's error; after a restart the node works without its manager.
  if (beginning === undefined && remoteAddrs.length === 0) await manager.resume();
  else await manager.enter(beginning);
  const describe = describer(opts, peers.port, modules);
  const devices = [settings.advertiseDevice, settings.dataPathDevice].filter((name) => name !== undefined);
  const managers = knownManagers(manager.current, remoteAddrs);
  const exporter = stack.use(openExport(hostname, modules));
  agent = stack.use(
    await startAgent(
      { dir: folder.path, accessLogFolder: folder.accessLog, hostname, executor, managers, devices },
      {
        ...modules,
        ...{ dialer, describe, peerServer: peers },
        onExport: (wanted) => exporter.follow(wanted),
        localAddr: () => localManager(manager.current),
        ownCa: () => leadingCa(manager.current),
        areOthersOff: () => areOthersOff(manager.current),
        managedSettings: () => volumeSettingsIn(manager.current),
      },
    ),
  );
  stack.use(keepGatewayNetwork(machine.engine.modules.networks));
  manager.followRole();
  stack.use(offerPeers(agent, leases, modules));
  const running = stack.move();
  return { agent, manager, [Symbol.asyncDispose]: () => running.disposeAsync() };
}

/** Returns the function that serves users on a manager's HTTPS port while its store says so. */
function portKeeper(
  { daemon, settings }: SwarmServicesOpts,
  { wholeApi, machine, random, log }: SwarmServicesModules,
): (manager: LocalManager) => AsyncDisposable {
  return ({ nodeId, store, consensus, leadWatch, health }) =>
    new AccessPortKeeper({
      manager: {
        nodeId,
        store,
        consensus,
        leaderless: () => leadWatch.leaderless(),
        diskFull: () => health.diskFull,
      },
      api: wholeApi,
      ownHosts: [settings.advertiseHost, daemon.hostname],
      conditions: machine.conditions,
      clock: store.clock,
      random,
      log: log.child('access'),
    });
}

/** Lets managers reach this node's tasks, and read their output and the access log. */
function offerToManagers(
  peers: AgentModules['peerServer'],
  { hostname }: DaemonOpts,
  { machine, folder, wholeApi, log }: SwarmServicesModules,
): void {
  const { containers, modules } = machine.engine;
  peers.add('ApiRelay', 'manager', managerRelayService({ wholeApi, log }));
  peers.add('NodeLogs', 'manager', taskLogs(hostname, { containers, keptLogs: modules.keptLogs }));
  peers.add('AccessLogs', 'manager', accessLogService({ folder: folder.accessLog, hostname }));
}

/** Returns the function that describes this node for the managers. */
function describer(
  { daemon, settings }: SwarmServicesOpts,
  peerPort: number,
  modules: SwarmServicesModules,
): AgentModules['describe'] {
  const { network, engine } = modules.machine;
  const { plugins } = engine.modules.volumeDrivers;
  const listensEverywhere = ['', '0.0.0.0', '::'].includes(settings.listen.host);
  return () => {
    const host = (listensEverywhere && network.wireguard?.address()) || settings.advertiseHost;
    const reached = { peer: { host, port: peerPort }, dataPathAddr: settings.dataPathAddr };
    return {
      ...describeNode(daemon, engine.modules, reached, network.wireguard?.report(), plugins.names()),
      ...describeBoot(),
    };
  };
}

/** Offers the other nodes as a source of images until disposed of. */
function offerPeers(
  { membership, assigned }: RunningAgent,
  leases: FetchLeases,
  { peers, clock, random }: SwarmServicesModules,
): Disposable {
  const others = (): Peer[] => {
    const up = [...assigned().peers.values()].filter((peer) => peer.up);
    const managers = new Set(membership.managers.all().map(({ nodeId }) => nodeId));
    return up.map(({ nodeId, peerAddr }) => ({ nodeId, address: peerAddr, isWorker: !managers.has(nodeId) }));
  };
  const nodeId = (): string => assigned().self.nodeId;
  const { dialer, allowsWorkerImages } = membership;
  peers.set(new ContentPeers({ dialer, nodeId, leases, peers: others, allowsWorkerImages, clock, random }));
  return { [Symbol.dispose]: () => peers.set(undefined) };
}

/** Returns the address of this node's own manager once its store knows this node. */
function localManager(own: LocalManager | undefined): string | undefined {
  return own?.store.view().nodes.get(own.nodeId) === undefined ? undefined : own.addr;
}

/** Returns a function that renews this node's certificate with its own manager's CA; undefined unless that manager leads. */
function leadingCa(own: LocalManager | undefined): ReturnType<AgentModules['ownCa']> {
  return own?.consensus.leadership().leading ? (csr) => own.ca.renewOwn(csr) : undefined;
}

/** Whether most other nodes, and at least two, report ClockOff. With only one, either clock may be wrong. */
function areOthersOff(own: LocalManager | undefined): boolean {
  const nodes = [...(own?.store.view().nodes.all() ?? [])];
  const others = nodes.filter(({ id, status }) => id !== own?.nodeId && status.state === 'ready');
  const off = others.filter((node) => clockOffIn(conditionsOf(node)) !== undefined);
  return off.length > Math.max(1, others.length / 2);
}

function volumeSettingsIn(own: LocalManager | undefined): LabelMap[] {
  const { volumes, cluster } = own?.store.view() ?? {};
  return [...(volumes?.all() ?? [])].map(({ labels }) => withSwarmDefaults(labels, cluster?.spec.labels));
}

/** The cluster's events join those of this machine, and are kept with them. */
function eventsOf({ machine }: SwarmServicesModules): Pick<ManagerModules, 'onEvent' | 'events'> {
  const { events, keptEvents } = machine.engine.modules;
  return {
    onEvent: ({ type, action, id, attributes, project, key }) =>
      events.emit(type, action, id, attributes, 'swarm', { project, key }),
    events: keptEvents,
  };
}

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

type OwnManager = Pick<LocalManager, 'nodeId' | 'addr'> & { readonly consensus: Pick<Consensus, 'members'> };

/**
 * Returns the managers known before the first session: this node's manager with its Raft group, and the addresses given
 * to `join`. A manager that has just joined needs those too, because it learns the group from its log.
 */
export function knownManagers(own: OwnManager | undefined, remoteAddrs: readonly string[]): KnownManager[] {
  const group = own === undefined ? [] : groupOf(own);
  const others = remoteAddrs.filter((given) => !group.some(({ addr }) => addr === given));
  return [...group, ...others.map((addr) => ({ addr }))];
}

function groupOf(own: OwnManager): KnownManager[] {
  const others = own.consensus.members().filter(({ nodeId }) => nodeId !== own.nodeId);
  return [
    { nodeId: own.nodeId, addr: own.addr },
    ...others.map(({ nodeId, controlAddr }) => ({ nodeId, addr: controlAddr })),
  ];
}

const CHECK_EVERY_MS = 100;
const WAIT_MS_MAX = 5_000;

/**
 * Whether a node is part of the swarm, according to this node's assignments. A removed node is refused, although its
 * certificate is valid. A node that has just joined may connect before the assignments list it, so the check waits up to
 * WAIT_MS_MAX for an unknown node.
 */
export async function isPeer(
  nodeId: NodeId,
  assigned: () => Pick<NodeAssignments, 'peers' | 'self'> | undefined,
  clock: Pick<Clock, 'sleep'>,
): Promise<boolean> {
  for (let waitedMs = 0; ; waitedMs += CHECK_EVERY_MS) {
    const { peers, self } = assigned() ?? {};
    if (peers?.has(nodeId) || self?.nodeId === nodeId) return true;
    if (waitedMs >= WAIT_MS_MAX) return false;
    await clock.sleep(CHECK_EVERY_MS);
  }
}
