import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { Coalescer } from '#proto/base/coalescer.ts';
import type { ConditionReporter } from '#proto/base/conditions.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { NetworkState } from '#proto/types/assignments.ts';
import { ConditionKind } from '#proto/types/conditions.ts';
import type { NamespaceFailure } from './apply.ts';
import { DataPlane, type DataPlaneOpts } from './data-plane.ts';
import { type FactsOpts, type NetworkNeeds, NodeFactsReader } from './facts.ts';
import type { FlowRemover } from './flow-remover.ts';
import { causeOf, failuresText } from './kernel/failures.ts';
import type { Obstacles } from './kernel/instances.ts';
import { LostNodes } from './lost-nodes.ts';
import type { NetMachine } from './net-machine.ts';
import { type NodeFacts, planContextOf } from './plan/context.ts';
import { Directory, directoryOf } from './plan/directory.ts';
import { type Fragments, NODE_NAMESPACE } from './plan/fragment.ts';
import { bridgeDevice, hasIpv6 } from './plan/local.ts';
import { type Plan, type PlanInput, publishesPorts } from './plan/plan.ts';
import { ingressPortProblem, ingressPortsOf } from './plan/published/ingress.ts';
import { loopbackPortsOf } from './plan/published/loopback.ts';
import { isAddressReused, staleFlows } from './plan/stale-flows.ts';
import { TaskAddresses } from './plan/state/task-addresses.ts';
import { misdirectedFlows } from './plan/udp-frontends.ts';
import { ProgramPorts } from './program-ports.ts';
import type { PortProxy } from './proxy/port-proxy.ts';
import type { RefusalRecorder } from './refusals/recorder.ts';
import { RepairPace } from './repair-pace.ts';
import type { DesiredNetworkState } from './wanted.ts';
import type { WireguardTunnel } from './wireguard/tunnel.ts';

export interface ReconcilerModules {
  readonly clock: Clock;
  readonly log: Log;
  readonly random: Random;
  readonly machine: NetMachine;
  readonly wanted: DesiredNetworkState;
  readonly flows: FlowRemover;
  readonly wireguard?: WireguardTunnel;
  readonly proxy?: PortProxy;
  readonly refusals?: RefusalRecorder;
  readonly obstacles?: Pick<Obstacles, 'clear'>;
  /** Source address of this node's VXLAN packets; undefined while the node is not in a swarm. */
  readonly dataPathAddr: () => string | undefined;
  readonly conditions: ConditionReporter;
}

const DNS_PORT = 53;
/** Attempts to apply a change before the caller gets the error. */
const TRIES = 3;
const BACKOFF = { firstMs: 50, maxMs: 500 };
/** Longest time between repairs while another program keeps changing the network of containers. */
const REPAIR_MS_MAX = 2_000;
/** Longest time until a failed change is tried again. */
const RETRY_MS_MAX = 10_000;
/** Failures become a node condition only after this time. Shorter ones end with a retry or with the failed container. */
const PROBLEM_AFTER_MS = 2_000;
/** Interval of the check of kernel settings, because changes to some, such as `route_localnet`, send no notification. */
const SETTINGS_EVERY_MS = 10_000;
/** Failures logged per run. One missing device can cause a failure for each node and task of the cluster. */
const LOGGED_MAX = 10;

/** Brings the kernel and the helper processes into the wanted state, one run at a time, and keeps them there. */
export class NetworkReconciler implements AsyncDisposable {
  readonly #opts: DataPlaneOpts;
  readonly #modules: ReconcilerModules;
  readonly #plane: DataPlane;
  readonly #facts: NodeFactsReader;
  readonly #lostNodes: LostNodes;
  readonly #programPorts: ProgramPorts;
  readonly #runs = new Coalescer(() => this.#runAndRecord());
  readonly #pace = new RepairPace();
  readonly #taskAddresses = new TaskAddresses();
  resolverPort = DNS_PORT;
  #directory: Directory;
  /** The cluster state that the kernel was last changed to. */
  #reached: NetworkState | undefined;
  #reachedFragments: Fragments = new Map();
  /** The failures of the last run, and the time since which every run has had failures. */
  #failures: readonly NamespaceFailure[] = [];
  #failingSinceMs: number | undefined;
  #settingsDueMs = 0;

  constructor(opts: DataPlaneOpts & FactsOpts, modules: ReconcilerModules) {
    const { machine, wanted } = modules;
    this.#opts = opts;
    this.#modules = modules;
    this.#reached = wanted.cluster;
    this.#plane = new DataPlane(opts, machine);
    this.#lostNodes = new LostNodes(modules);
    this.#programPorts = new ProgramPorts(modules);
    const dataPathAddr = (): string | undefined => modules.dataPathAddr() ?? wanted.dataPathAddr;
    this.#facts = new NodeFactsReader(opts, { machine, dataPathAddr });
    const saved = wanted.input(this.#savedFacts());
    this.#directory = directoryOf(saved);
    modules.refusals?.follow(saved, planContextOf(saved.facts, saved.cluster, saved.sandboxes.values()));
  }

  /** Returns the saved node facts that DNS names depend on. The rest is read before the first change. */
  #savedFacts(): NodeFacts {
    const { dataPathAddr } = this.#modules.wanted;
    return {
      ...this.#opts,
      ownNetns: this.#modules.machine.ownNetns,
      resolverPort: DNS_PORT,
      addresses: [],
      lanMtu: 0,
      ...(dataPathAddr === undefined ? {} : { dataPathAddr }),
    };
  }

  get plan(): Plan | undefined {
    return this.#plane.plan;
  }

  get directory(): Directory {
    return this.#directory;
  }

  get isFailing(): boolean {
    return this.#failures.length > 0;
  }

  /** The first run after a start: reads the kernel's objects, and deletes those that are not wanted. */
  async adopt(): Promise<void> {
    this.#plane.adopt();
    await this.#runs.run();
  }

  /** Applies the wanted state until no failure matches `isOurs`. Throws UNAVAILABLE after TRIES attempts. */
  async applyUntilDone(isOurs: (failure: NamespaceFailure, attempt: number) => boolean): Promise<void> {
    for (let attempt = 0; ; attempt++) {
      const failures = await this.#runs.run();
      const failure = failures.find((one) => isOurs(one, attempt));
      if (failure === undefined) return;
      if (attempt + 1 >= TRIES)
        throw new ShoalError(
          'UNAVAILABLE',
          `cannot change the network of this node: ${causeOf(failure, failures)}`,
        );
      await this.#modules.clock.sleep(backoffMs(BACKOFF, attempt, this.#modules.random));
    }
  }

  /** Runs again if another program changed the kernel, if the last run failed in part, or if the machine has changed. */
  async repair(): Promise<void> {
    try {
      const isDamaged = this.#plane.isDamaged();
      this.#modules.refusals?.collect();
      this.#maybeRestoreSettings();
      this.#plane.maybeOpenForwarding();
      if (this.#hasMachineChanged() || this.#isRepairDue(isDamaged)) await this.#runs.run();
      await this.#modules.wireguard?.repair();
    } finally {
      this.#reportConditions();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#lostNodes[Symbol.dispose]();
    await this.#runs.idle();
    this.#modules.refusals?.[Symbol.dispose]();
    this.#plane[Symbol.dispose]();
  }

  /**
   * Whether the plan is outdated: forwarding between non-Shoal devices was switched on or off, the node gained or lost IPv6,
   * a program opened or closed a loopback port of a service, or the proxy process listens on other ports.
   */
  #hasMachineChanged(): boolean {
    const context = this.#plane.plan?.context;
    if (context === undefined) return false;
    const { apart, ipv6, translates, lacks } = context;
    const { machine, proxy } = this.#modules;
    const now = machine.neededIsolation(ipv6);
    if (now.ipv4 !== apart.ipv4 || now.ipv6 !== apart.ipv6) return true;
    const ports = this.#portNeeds();
    if (translates !== this.#facts.translates(ports, lacks)) return true;
    if (this.#facts.haveBusyPortsChanged(ports.loopbackPorts)) return true;
    return proxy?.hasMoved === true;
  }

  #isRepairDue(isDamaged: boolean): boolean {
    if (!isDamaged && !this.isFailing) return false;
    if (!this.#pace.take(this.#modules.clock.monotonicMs(), isDamaged ? REPAIR_MS_MAX : RETRY_MS_MAX))
      return false;
    if (isDamaged && this.#pace.isFirst)
      this.#modules.log.warn('another program changed the network of containers, restoring it');
    return true;
  }

  #maybeRestoreSettings(): void {
    const nowMs = this.#modules.clock.monotonicMs();
    if (!this.#plane.takeSettingsNotice() && nowMs < this.#settingsDueMs) return;
    this.#settingsDueMs = nowMs + SETTINGS_EVERY_MS;
    const [setting, ...others] = this.#plane.restoreSettings();
    if (setting === undefined) return;
    this.#modules.log.warn('another program changed kernel settings of network devices, restoring them', {
      setting,
      others: others.length,
    });
  }

  #reportConditions(): void {
    const { clock, wanted, conditions } = this.#modules;
    const isLasting = clock.monotonicMs() - (this.#failingSinceMs ?? Infinity) >= PROBLEM_AFTER_MS;
    const problems = {
      change: isLasting ? failuresText(this.#failures, wanted) : undefined,
      address: this.#addressProblem(),
    };
    for (const [subject, problem] of Object.entries(problems)) {
      if (problem === undefined) conditions.clear(ConditionKind.DataPlaneNotApplied, subject);
      else conditions.set(ConditionKind.DataPlaneNotApplied, problem, subject);
    }
    const taken = ingressPortProblem(wanted.cluster, wanted.sandboxes.values());
    if (taken === undefined) conditions.clear(ConditionKind.IngressPortTaken);
    else conditions.set(ConditionKind.IngressPortTaken, taken);
    const [closed] = this.plan?.loopback.problems ?? [];
    if (closed === undefined) conditions.clear(ConditionKind.LoopbackPortClosed);
    else conditions.set(ConditionKind.LoopbackPortClosed, closed);
    const own = [...ingressPortsOf(wanted.cluster), ...(this.#modules.proxy?.listeningPorts ?? [])];
    this.#programPorts.maybeCheck(wanted.cluster?.services.values() ?? [], own);
  }

  #addressProblem(): string | undefined {
    const { displacedBy, mesh } = this.#plane.plan?.context ?? {};
    if (displacedBy === undefined) return undefined;
    return (
      `node ${displacedBy} has the address ${mesh?.local} too, and gets the packets for it: ` +
      "give one of the two another address, or remove the one that no longer exists ('docker node rm')"
    );
  }

  async #runAndRecord(): Promise<readonly NamespaceFailure[]> {
    try {
      return this.#record(await this.#run());
    } catch (error) {
      this.#record([failureOf(error)]);
      throw error;
    }
  }

  /** Logs each failure once, also if every retry repeats it. */
  #record(failures: readonly NamespaceFailure[]): readonly NamespaceFailure[] {
    const { clock, log } = this.#modules;
    const known = new Set(this.#failures.map(({ message }) => message));
    const fresh = failures.filter(({ message }) => !known.has(message));
    for (const { namespace, causes, message } of fresh.slice(0, LOGGED_MAX))
      log.warn('network change failed', { namespace, cause: causes[0], err: message });
    this.#failures = failures;
    this.#failingSinceMs = failures.length === 0 ? undefined : (this.#failingSinceMs ?? clock.monotonicMs());
    return failures;
  }

  async #run(): Promise<readonly NamespaceFailure[]> {
    const { wanted, flows, wireguard, proxy } = this.#modules;
    const input = wanted.input(await this.#readFacts());
    // Continue if saving fails: only the next daemon needs the record, and traffic must not depend on the disk.
    const unsaved = await wanted.saveCluster(input).then(
      () => [],
      (error: unknown) => [failureOf(error, 'cannot save the state of the network: ')],
    );
    if (isAddressReused(flows.pending, this.#reached, input.cluster, this.plan?.context)) await flows.idle();
    await wireguard?.prepare(input);
    const proxied = await proxy?.prepare(input.cluster, this.#opts.names);
    const failures = await this.#changeKernel({ ...input, ...proxied });
    await proxy?.finish();
    const plan = this.plan as Plan;
    await wireguard?.apply(input, plan.context);
    this.#follow(input, plan);
    return [...(proxied?.failures ?? []), ...failures, ...unsaved];
  }

  #readFacts(): Promise<NodeFacts> {
    const { wanted } = this.#modules;
    const locals = [...wanted.locals.values()];
    const bridges = new Set(locals.map((network) => bridgeDevice(this.#opts.names, network)));
    const needs = { bridges, ipv6: hasIpv6(locals), ...this.#portNeeds() };
    return this.#facts.find(this.resolverPort, needs);
  }

  #portNeeds(): Pick<NetworkNeeds, 'publishes' | 'loopbackPorts'> {
    const { wanted } = this.#modules;
    return { publishes: publishesPorts(wanted), loopbackPorts: loopbackPortsOf(wanted.cluster) };
  }

  async #changeKernel(input: PlanInput): Promise<readonly NamespaceFailure[]> {
    const { obstacles, refusals } = this.#modules;
    refusals?.pause();
    try {
      const failures = await this.#plane.apply(input);
      const result = await obstacles?.clear(failures, this.resolverPort);
      return result?.isCleared ? await this.#plane.apply(input) : (result?.failures ?? failures);
    } finally {
      if (this.plan) refusals?.follow(input, this.plan.context);
    }
  }

  /** Updates the DNS directory and deletes stale conntrack entries after a plan was applied. */
  #follow({ cluster, sandboxes, locals }: PlanInput, plan: Plan): void {
    const { context, groups } = plan;
    const { mesh } = context;
    this.#directory = new Directory({
      groups: groups.byService,
      sandboxes,
      locals,
      ...(mesh === undefined ? {} : { mesh }),
    });
    const before = this.#reached;
    this.#reached = cluster;
    this.#taskAddresses.moveTo(cluster?.endpoints ?? new Map());
    void this.#modules.flows.remove([
      ...staleFlows(before, cluster, context, this.#taskAddresses),
      ...misdirectedFlows(this.#reachedFragments, plan, this.#plane.takeReplaced()),
    ]);
    this.#reachedFragments = plan.fragments;
    this.#lostNodes.follow(context);
  }
}

function failureOf(error: unknown, prefix = ''): NamespaceFailure {
  return { namespace: NODE_NAMESPACE, causes: ['daemon'], message: prefix + messageOf(error) };
}
