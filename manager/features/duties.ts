import type { Log } from '#proto/base/log.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import type { Random } from '#proto/base/random.ts';
import { httpSender, type SendHttp } from '#proto/http/outgoing/send.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import { removeExpiredCredentials } from '../access/login/expiry.ts';
import type { Consensus, Leadership, Membership } from '../consensus/consensus.ts';
import { RECONCILE_OPTS } from '../deployments/controllers.ts';
import { ImageFetches } from '../deployments/images/fetches.ts';
import { ImageKeeper } from '../deployments/images/keeper.ts';
import { NodeCalls, shownCause } from '../deployments/images/node-calls.ts';
import type { ImageChecks } from '../deployments/outdated/checks.ts';
import { dailyImageCheck } from '../deployments/outdated/duty.ts';
import { deploymentResultRecorder } from '../deployments/results-metric.ts';
import type { RunningDispatcher } from '../dispatcher/open.ts';
import { keepCertificates } from '../ingress/certificates/keeper.ts';
import { type DnsModules, keepDns } from '../ingress/dns/keeper.ts';
import { providerOf } from '../ingress/dns/login.ts';
import { servesRoutes } from '../ingress/dns/probe.ts';
import { afterTrial } from '../leader/after-trial.ts';
import { ClockSteps } from '../leader/clock-steps.ts';
import { ColdStarts } from '../leader/cold-starts.ts';
import { runDuty } from '../leader/duty.ts';
import { type LeaderInput, LeaderLoop } from '../leader/loop.ts';
import { MemoryEstimator } from '../leader/memory-estimator.ts';
import { keepNodes } from '../leader/node-keeper.ts';
import { syncRaftMembership } from '../leader/role-keeper.ts';
import { advanceRootRotations } from '../leader/root-keeper.ts';
import { ScaleAdvisor } from '../leader/scale-advisor.ts';
import { SilentMachines, type SilentMachinesModules } from '../leader/silent-machines.ts';
import { httpCaller } from '../observe/alerts/delivery/call.ts';
import { keepAlerts } from '../observe/alerts/keeper.ts';
import { LogBroker } from '../observe/logs/broker.ts';
import { FailureLogs } from '../observe/logs/failure-logs.ts';
import type { ReplicatedStore } from '../store/store.ts';
import { FileWrites } from '../volumes/file-writes.ts';

export interface LeaderDutyModules {
  readonly store: ReplicatedStore;
  readonly consensus: Consensus;
  readonly membership: Membership;
  readonly dispatcher: RunningDispatcher;
}

export interface LeaderModules extends Pick<SilentMachinesModules, 'answers'> {
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Reaches the nodes, to put images on them and to read logs. A simulation has neither. */
  readonly dialer?: RpcDialer;
  readonly sendHttp: SendHttp;
  /** A simulation has no registries. */
  readonly imageChecks?: ImageChecks;
  /** Writes the managers' backups and reads repositories back until the signal aborts. A simulation has none. */
  readonly keepBackedUp?: (signal: AbortSignal) => Promise<void>;
}

/** Runs the leader's work whenever this manager leads. */
export function leadWhenElected(manager: LeaderDutyModules, given: LeaderModules): AsyncDisposable {
  const { consensus } = manager;
  let term: AbortController | undefined;
  let working: Promise<unknown> = Promise.resolve();
  const coldStarts = new ColdStarts(manager.store.clock);
  const follow = (leadership: Leadership): void => {
    const [{ leading }, isColdStart] = [leadership, coldStarts.follow(leadership)];
    if (leading === (term !== undefined)) return;
    term?.abort(new Error('another manager leads'));
    term = leading ? new AbortController() : undefined;
    if (term !== undefined)
      working = working.then(dutiesOfTerm(manager, { ...given, isColdStart }, term.signal));
  };
  const unfollow = consensus.onLeadership(follow);
  follow(consensus.leadership());
  return {
    async [Symbol.asyncDispose]() {
      unfollow();
      term?.abort(new Error('the manager is stopping'));
      await working;
    },
  };
}

/** Returns the function that runs the leader's work until the signal aborts. */
function dutiesOfTerm(
  { store, consensus, membership, dispatcher }: LeaderDutyModules,
  given: LeaderModules & { readonly isColdStart: boolean },
  signal: AbortSignal,
): () => Promise<unknown> {
  const modules = { ...given, clock: store.clock };
  const machines = new SilentMachines({ ...modules, store });
  const scaling = new ScaleAdvisor({ ...modules, store, loads: dispatcher.loads });
  const estimator = new MemoryEstimator({ ...modules, store, loads: dispatcher.loads });
  const { dialer, imageChecks } = modules;
  const keeper = dialer && new ImageKeeper({ ...modules, store, dialer });
  const fetches = dialer ? [new ImageFetches({ ...modules, store, dialer, usage: () => loop.usage })] : [];
  const calls = dialer && new NodeCalls({ store, dialer });
  const fileWrites = calls ? [new FileWrites({ ...modules, store, calls, shownCause })] : [];
  const logs = dialer && new LogBroker({ ...modules, store, dialer });
  const failureLogs = logs ? [new FailureLogs({ ...modules, store, logs })] : [];
  const loop: LeaderLoop = new LeaderLoop(RECONCILE_OPTS, {
    ...modules,
    store,
    inputs: [
      agentReports(dispatcher),
      routeRequests(dispatcher),
      machines,
      scaling,
      ...fetches,
      ...fileWrites,
      ...failureLogs,
    ],
    clockSteps: new ClockSteps({ ...modules, store }),
    measuredCpus: (nodeId) => dispatcher.loads.nanoCpusOf(nodeId),
  });
  const alerting = {
    ...modules,
    store,
    callReceiver: httpCaller(modules.sendHttp),
    requests: dispatcher.requests,
  };
  return async () => {
    const unsubscribe = store.subscribe(deploymentResultRecorder(modules.log, modules.metrics));
    await Promise.all([
      loop.run(signal),
      runDuty(scaling, { ...modules, store }, signal),
      runDuty(estimator, { ...modules, store }, signal),
      machines.run(signal),
      keeper?.run(signal),
      imageChecks &&
        runDuty(dailyImageCheck({ ...modules, store, imageChecks }, signal), { ...modules, store }, signal),
      syncRaftMembership({ ...modules, store, consensus, membership }, signal),
      keepNodes({ ...modules, store, consensus, membership }, signal),
      modules.keepBackedUp?.(signal),
      afterTrial(() => keepAlerts(alerting, signal), alerting, signal),
      keepCertificates({ ...modules, store, appliedVersions: dispatcher.appliedVersions }, signal),
      keepDns(dnsModules(store, given), signal),
      removeExpiredCredentials({ ...modules, store }, signal),
      advanceRootRotations({ ...modules, store }, signal),
    ]).finally(unsubscribe);
  };
}

function dnsModules(store: ReplicatedStore, given: LeaderModules): DnsModules {
  const modules = { ...given, store, clock: store.clock };
  const direct = { ...given, sendHttp: httpSender({}, store.clock) };
  return {
    ...modules,
    providerOf: (view) => providerOf(view, modules),
    servesRoutes: (node, port) => servesRoutes(node, port, direct),
  };
}

/** Returns the agents' reports as input for the leader: the applied data-plane versions, and the load of tasks. */
function agentReports(dispatcher: RunningDispatcher): LeaderInput {
  return {
    observations: () => ({ appliedVersions: dispatcher.appliedVersions, loads: dispatcher.loads }),
    // Rechecks the tasks that wait to be released. Managers report at least every 2 seconds, so this also covers
    // a node that has left the network of such a task.
    subscribe: (changed) => dispatcher.onAppliedVersions(() => changed('stopping')),
  };
}

function routeRequests({ requests }: RunningDispatcher): LeaderInput {
  return { observations: () => ({ requests }), subscribe: (changed) => requests.subscribe(changed) };
}
