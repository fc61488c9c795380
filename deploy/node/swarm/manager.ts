import { exportImages } from '#agent/core/image/archives/image-folder.ts';
import type { Images } from '#agent/core/image/images.ts';
import { backupOf } from '#manager/api/backup.ts';
import { raftReportService } from '#manager/api/raft-status.ts';
import { mayBeMember } from '#manager/ca/role.ts';
import { CaService } from '#manager/ca/service.ts';
import { LeadershipTimer } from '#manager/consensus/client/leadership-timer.ts';
import { RaftHealth } from '#manager/consensus/client/raft-health.ts';
import type { Consensus, Leadership, Membership, RaftModules } from '#manager/consensus/consensus.ts';
import type { StartOpts } from '#manager/consensus/opts.ts';
import { MembershipService } from '#manager/consensus/peers/membership-service.ts';
import { startConsensus } from '#manager/consensus/start-consensus.ts';
import { CLUSTER_DEFAULTS } from '#manager/control/cluster-defaults.ts';
import { requestedRaftTimes } from '#manager/control/cluster-numbers.ts';
import { keptImagesInUse } from '#manager/deployments/images/kept.ts';
import { ImageChecks } from '#manager/deployments/outdated/checks.ts';
import { openDispatcher, type RunningDispatcher } from '#manager/dispatcher/open.ts';
import { pacingFor } from '#manager/dispatcher/plan/pacing.ts';
import { type LeaderDutyModules, leadWhenElected } from '#manager/features/duties.ts';
import { afterTrial } from '#manager/leader/after-trial.ts';
import { type ClusterEvent, ClusterEvents } from '#manager/observe/events/events.ts';
import type { SharedEvents } from '#manager/observe/history/copies.ts';
import { History } from '#manager/observe/history/history.ts';
import { LogBroker } from '#manager/observe/logs/broker.ts';
import { observeCluster } from '#manager/observe/metrics/cluster.ts';
import { observeAsLeader } from '#manager/observe/metrics/leader.ts';
import { keepRestoresTested } from '#manager/restore-tests/duty.ts';
import type { Change } from '#manager/store/changes.ts';
import { StoreMachine } from '#manager/store/machine.ts';
import { PROPOSER_OPTS } from '#manager/store/proposer.ts';
import { ReplicatedStore } from '#manager/store/store.ts';
import type { Store, StoreView } from '#manager/store/view.ts';
import { type CheckerModules, keepRepositoriesChecked } from '#manager/volumes/backups/checker.ts';
import { type BackupKeeperModules, keepManagersBackedUp } from '#manager/volumes/backups/keeper.ts';
import type { Repositories } from '#manager/volumes/backups/repositories.ts';
import { keepWitnessesListed } from '#manager/volumes/backups/witness.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import type { Random } from '#proto/base/random.ts';
import type { SendHttp } from '#proto/http/outgoing/send.ts';
import { parseReference } from '#proto/image/reference.ts';
import { machineAnswers } from '#proto/rpc/machine-answers.ts';
import { listenRpc } from '#proto/rpc/server.ts';
import type { IdentitySource, Implementation, RpcDialer, RpcServer } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { raiseManagerPriority } from '../manager-priority.ts';
import { formatHostPort, type HostPort } from './addresses.ts';
import { followManagerReleases } from './manager-releases.ts';
import { followSnapshotPolicy } from './snapshot-policy.ts';

export interface ManagerOpts {
  /** Folder of this manager's state. */
  readonly stateDir: string;
  readonly historyDir: string;
  readonly nodeId: NodeId;
  /** Address of the control service; Raft listens on `raftPort` of the same host. */
  readonly listen: HostPort;
  readonly raftPort: number;
  /** Host that other nodes connect to. */
  readonly advertiseHost: string;
  /** Port of the control service for other nodes; by default that of `listen`. */
  readonly advertisePort?: number;
  readonly beginning: ManagerStart;
  /** Secret that encrypts the data keys, if they are locked. */
  readonly lock?: Uint8Array;
}

/** The state from which a manager starts, and the changes it writes before it answers requests. */
export interface ManagerStart {
  readonly start: StartOpts;
  /** The other managers are lost for good: continue alone. */
  readonly forceNewCluster?: boolean;
  /** First changes that a manager writes once it leads; only for a manager that is alone. */
  readonly firstChanges?: (view: StoreView) => readonly Change[];
}

export interface ManagerModules {
  readonly identity: IdentitySource;
  readonly dialer: RpcDialer;
  readonly repositories: Repositories;
  readonly machine: { readonly images: Images };
  readonly sendHttp: SendHttp;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Called with an unrecoverable failure: the node should end. */
  readonly onFailure: (error: Error) => void;
  /** Called with each event of the cluster. */
  readonly onEvent: (event: ClusterEvent) => void;
  readonly events: SharedEvents;
}

/** A running manager: replicated store, dispatcher, and the leader's work while it is elected. */
export interface LocalManager extends Omit<RaftModules, 'raftLog'> {
  readonly nodeId: NodeId;
  readonly store: ReplicatedStore;
  readonly health: RaftHealth;
  readonly leadWatch: LeadershipTimer;
  readonly logs: LogBroker;
  readonly loads: RunningDispatcher['loads'];
  readonly requests: RunningDispatcher['requests'];
  readonly history: History;
  readonly imageChecks: ImageChecks;
  readonly machine: StoreMachine;
  readonly ca: CaService;
  readonly identity: IdentitySource;
  /** Address of the control service for other nodes. */
  readonly addr: string;
  /** RPC server, to which the Engine API adds the service for forwarded requests. */
  readonly server: RpcServer;
  /** Disposes of a resource when the manager stops. */
  use(resource: Disposable): void;
}

/** Returns the address of a manager's control service for other nodes. */
export function controlAddrOf({
  advertiseHost,
  listen,
  advertisePort = listen.port,
}: Pick<ManagerOpts, 'advertiseHost' | 'advertisePort' | 'listen'>): string {
  return formatHostPort({ host: advertiseHost, port: advertisePort });
}

/** Starts all modules of a manager; disposing of the result stops them in reverse order. */
export async function startManager(
  opts: ManagerOpts,
  modules: ManagerModules,
  signal: AbortSignal,
): Promise<LocalManager> {
  await using stack = new AsyncDisposableStack();
  const { clock, random, log, metrics, dialer } = modules;
  raiseManagerPriority(log);
  const machine = new StoreMachine();
  const health = new RaftHealth(opts.stateDir, modules);
  const raft = stack.use(await openConsensus(opts, machine, { ...modules, metrics: health.metrics }));
  const { consensus, raftLog, membership, storage } = raft;
  const leadWatch = stack.use(new LeadershipTimer({ consensus, clock }));
  const store = stack.use(
    new ReplicatedStore(PROPOSER_OPTS, { machine, consensus, raftLog, clock, random, metrics }),
  );
  stack.use(followSnapshotPolicy({ store, storage }));
  stack.use(followLeaderGrace({ store, membership }));
  stack.use(followManagerReleases({ store, membership }));
  await writeFirst(opts.beginning, { store, consensus }, signal);
  const { nodeId } = opts;
  const dispatcher = stack.use(
    openDispatcher({ ...modules, nodeId, store, consensus, clock: store.clock, storeClock: store.clock }),
  );
  const { loads, requests } = dispatcher;
  const history = stack.use(
    new History(opts.historyDir, { ...modules, nodeId, store, consensus, loads, requests }),
  );
  const imageChecks = openImageChecks(store, modules);
  stack.use(new ClusterEvents({ store, clock, tell: modules.onEvent }));
  stack.use(observeCluster({ store, consensus, metrics }));
  stack.use(observeAsLeader({ store, consensus, history, requests, imageChecks, metrics }));
  const ca = new CaService({ ...modules, nodeId, store, consensus });
  const server = stack.use(
    await serveManager(opts, modules, { store, consensus, membership, dispatcher, ca }),
  );
  server.add('History', 'manager', history.service);
  server.add('RaftReport', 'manager', raftReportService({ nodeId, store, consensus, health, leadWatch }));
  const answers = (address: string): Promise<boolean> => machineAnswers(address, modules);
  const keepBackedUp = backupDuty({ nodeId, store, consensus, machine, loads }, modules);
  stack.use(
    leadWhenElected(
      { store, consensus, membership, dispatcher },
      { ...modules, answers, keepBackedUp, imageChecks },
    ),
  );
  const running = stack.move();
  return {
    use: (resource) => void running.use(resource),
    ...{ nodeId, store, consensus, membership, storage, health, leadWatch },
    logs: new LogBroker({ store, dialer, clock, random }),
    ...{ loads, requests, history, imageChecks, machine, server, ca },
    identity: modules.identity,
    addr: controlAddrOf(opts),
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}

function openImageChecks(
  store: ReplicatedStore,
  { machine: { images }, clock }: ManagerModules,
): ImageChecks {
  return new ImageChecks({
    store,
    clock,
    builtTags: (tag, signal) => images.builtTags(tag, signal),
    currentDigest: (tag, auth, signal) => images.registries.currentDigest(parseReference(tag), auth, signal),
  });
}

function backupDuty(
  manager: Pick<LocalManager, 'nodeId' | 'store' | 'consensus' | 'machine' | 'loads'>,
  { repositories, random, machine, dialer, log, metrics }: ManagerModules,
): (signal: AbortSignal) => Promise<void> {
  const { store } = manager;
  const modules: BackupKeeperModules & CheckerModules = {
    ...{ store, repositories, clock: store.clock, log, metrics },
    contents: () => backupOf(manager, store.clock),
    async exportImages(signal) {
      const references = await keptImagesInUse({ store, dialer }, signal);
      return references.length === 0 ? undefined : await exportImages(machine.images, references, signal);
    },
  };
  return async (signal) => {
    await Promise.all([
      afterTrial(() => keepManagersBackedUp(modules, signal), modules, signal),
      afterTrial(() => keepRepositoriesChecked(modules, signal), modules, signal),
      keepWitnessesListed(modules, signal),
      keepRestoresTested({ ...modules, store, repositories, random, loads: manager.loads }, signal),
    ]);
  };
}

function openConsensus(
  opts: ManagerOpts,
  machine: StoreMachine,
  modules: ManagerModules,
): Promise<RaftModules> {
  const { nodeId, stateDir, beginning, advertiseHost, raftPort, listen, lock } = opts;
  const raftAddr = formatHostPort({ host: advertiseHost, port: raftPort });
  return startConsensus(
    {
      stateDir,
      self: { nodeId, raftAddr, controlAddr: controlAddrOf(opts) },
      listen: { host: listen.host, port: raftPort },
      start: beginning.start,
      forceNewCluster: beginning.forceNewCluster ?? false,
      ...(lock && { lock }),
    },
    {
      identity: modules.identity,
      stateMachine: machine,
      log: modules.log.child('raft'),
      metrics: modules.metrics,
      onFailure: modules.onFailure,
    },
  );
}

async function writeFirst(
  { firstChanges }: ManagerStart,
  { store, consensus }: Pick<LeaderDutyModules, 'store' | 'consensus'>,
  signal: AbortSignal,
): Promise<void> {
  if (firstChanges === undefined) return;
  await untilLeading(consensus, signal);
  await store.readBarrier(signal);
  await store.update({ changes: firstChanges(store.view()) });
}

async function serveManager(
  opts: ManagerOpts,
  modules: ManagerModules,
  duties: LeaderDutyModules & { readonly ca: Implementation<'Ca'> },
): Promise<RpcServer> {
  const { store, consensus, membership, dispatcher, ca } = duties;
  const knows = (nodeId: NodeId): boolean => store.view().nodes.get(nodeId) !== undefined;
  const server = await listenRpc(opts.listen, { ...modules, accepts: ({ nodeId }) => knows(nodeId) });
  const membershipService: Implementation<'Membership'> = new MembershipService({
    consensus,
    membership,
    mayManage: (nodeId) => mayBeMember(store.view().nodes.get(nodeId)),
  });
  server.add('Ca', 'anyone', ca);
  server.add('Membership', 'manager', membershipService);
  server.add('Dispatcher', 'node', dispatcher.dispatcher);
  server.add('LeaderReports', 'manager', dispatcher.leaderReports);
  return server;
}

/** Resolves when this manager leads; the first manager of a new cluster does so at once. */
async function untilLeading(consensus: Consensus, signal: AbortSignal): Promise<void> {
  const led = Promise.withResolvers<void>();
  const check = ({ leading }: Leadership): void => {
    if (leading) led.resolve();
  };
  const unfollow = consensus.onLeadership(check);
  const abort = (): void => led.reject(signal.reason);
  signal.addEventListener('abort', abort, { once: true });
  check(consensus.leadership());
  try {
    await led.promise;
  } finally {
    unfollow();
    signal.removeEventListener('abort', abort);
  }
}

export interface LeaderGraceModules {
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly membership: Pick<Membership, 'setLeaderGrace'>;
}

/** Until disposed of, adapts how long this manager waits for a silent leader to the cluster's size and Raft settings. */
export function followLeaderGrace({ store, membership }: LeaderGraceModules): Disposable {
  let set = { graceMs: 0, heartbeatMs: 0 };
  const follow = (): void => {
    const { nodes, cluster } = store.view();
    const { electionMs, heartbeatMs } = requestedRaftTimes(cluster?.spec ?? CLUSTER_DEFAULTS);
    const graceMs = Math.max(electionMs, pacingFor(nodes.size).leaderGraceMs);
    if (graceMs !== set.graceMs || heartbeatMs !== set.heartbeatMs)
      membership.setLeaderGrace(graceMs, heartbeatMs);
    set = { graceMs, heartbeatMs };
  };
  const unfollow = store.subscribe(({ events }) => {
    if (events.some(({ table }) => table === 'node' || table === 'cluster')) follow();
  });
  follow();
  return { [Symbol.dispose]: unfollow };
}
