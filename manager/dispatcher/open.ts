import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import type { Random } from '#proto/base/random.ts';
import type { Implementation, RpcDialer } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Consensus } from '../consensus/consensus.ts';
import { CLUSTER_DEFAULTS } from '../control/cluster-defaults.ts';
import { heartbeatPeriodMsOf } from '../control/cluster-numbers.ts';
import type { RouteRequests } from '../orchestrator/controller.ts';
import type { StoreClock } from '../store/store-clock.ts';
import type { Store } from '../store/view.ts';
import { Dispatcher } from './dispatcher.ts';
import { LeaderReports } from './leader-reports.ts';
import { LivenessClock } from './liveness-clock.ts';
import type { MeasuredLoads } from './measured-loads.ts';
import { Reporter } from './reporter.ts';
import type { RequestHistory } from './requests/request-history.ts';
import { Sessions } from './sessions.ts';

export interface DispatcherPartsModules {
  /** This manager. */
  readonly nodeId: NodeId;
  readonly store: Store;
  readonly consensus: Pick<Consensus, 'leadership' | 'onLeadership'>;
  readonly dialer: RpcDialer;
  readonly clock: Clock;
  /** Is set to the leader's time while this manager is a follower. */
  readonly storeClock?: Pick<StoreClock, 'follow'>;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
}

/** The parts of a manager that serve agents and collect their reports. */
export interface RunningDispatcher extends AsyncDisposable {
  /** RPC service for all nodes. */
  readonly dispatcher: Implementation<'Dispatcher'>;
  /** RPC service for managers. */
  readonly leaderReports: Implementation<'LeaderReports'>;
  /** Data-plane version that each node has applied. Filled only while this manager leads. */
  readonly appliedVersions: ReadonlyMap<NodeId, number>;
  onAppliedVersions(changed: () => void): () => void;
  /** The measured load of tasks. Filled only while this manager leads. */
  readonly loads: Pick<MeasuredLoads, 'of' | 'nanoCpusOf' | 'tasksOn' | 'machineOf' | 'isComplete'>;
  /** The requests of routes. Filled only while this manager leads. */
  readonly requests: RouteRequests & Pick<RequestHistory, 'subscribe' | 'onMeasured'>;
}

/** Creates and starts the parts. Disposing the result stops them in reverse order. */
export function openDispatcher(modules: DispatcherPartsModules): RunningDispatcher {
  const stack = new AsyncDisposableStack();
  const livenessClock = stack.use(new LivenessClock(modules.clock));
  const sessions = new Sessions();
  const shared = { ...modules, livenessClock, sessions, periodMs: () => periodOf(modules.store) };
  const leaderReports = stack.use(new LeaderReports(shared));
  const reporter = stack.use(new Reporter({ ...shared, leaderReports }));
  const dispatcher = stack.use(new Dispatcher({ ...shared, reporter }));
  return {
    dispatcher,
    leaderReports,
    appliedVersions: leaderReports.appliedVersions,
    onAppliedVersions: (changed) => leaderReports.onAppliedVersions(changed),
    loads: leaderReports.loads,
    requests: leaderReports.requests,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

/** Returns the heartbeat period of agents in milliseconds, from the cluster's settings. */
function periodOf(store: Pick<Store, 'view'>): number {
  return heartbeatPeriodMsOf(store.view().cluster?.spec ?? CLUSTER_DEFAULTS);
}
