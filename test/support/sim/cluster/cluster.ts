import { initialNetworks } from '#manager/leader/bootstrap.ts';
import type { Change } from '#manager/store/changes.ts';
import type { EventBatch, StoreView } from '#manager/store/view.ts';
import { codeOf, messageOf, ShoalError } from '#proto/base/errors.ts';
import { type Log, nullLog } from '#proto/base/log.ts';
import { type Random, seededRandom } from '#proto/base/random.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { type NodeAvailability, taskStateName } from '#proto/types/states.ts';
import { checkingControllers } from '../checks/controller-errors.ts';
import { watchLeaderShortcuts } from '../checks/leader-shortcuts.ts';
import { SimDatabases } from '../databases/machine.ts';
import { SimGroup } from '../group/group.ts';
import type { ProcessState, SimManager, SmallEntries } from '../group/manager.ts';
import type { SimMemory } from '../memory/sim-memory.ts';
import { type Owner, SkewedClock } from '../time.ts';
import { TraceLog } from '../trace-log.ts';
import { Ledger } from '../volumes/ledger.ts';
import { leaderTime } from '../volumes/reported-losses.ts';
import type { RunnerModules } from '../volumes/runners.ts';
import { type AgentModules, startAgent } from './agent-process.ts';
import { type CallProcess, SimCalls } from './calls.ts';
import { type ControlPlane, startControlPlane } from './control-plane.ts';
import { differenceOf } from './convergence.ts';
import { CLUSTER, joined } from './first-rows.ts';
import { brokenJobRule } from './job-runs.ts';
import { KeptRunning } from './kept-running.ts';
import { SimNode } from './node.ts';

export interface ClusterOpts {
  readonly managers: number;
  /** Nodes that only run tasks. Managers run tasks as well. */
  readonly agents: number;
  readonly seed?: number;
  readonly smallEntries?: SmallEntries | undefined;
  /** If absent, all nodes have the same size and measure nothing. */
  readonly memory?: SimMemory | undefined;
  readonly hasDatabases?: boolean;
  /** Called with a line of text for each event. */
  readonly tell?: ((line: string) => void) | undefined;
}

/** Slow ticks keep a history cheap: managers are idle most of the time. */
const LIMITS = { tickMs: 100, segmentBytes: 64 * 1024, snapshotEveryEntries: 200, requestTimeoutMs: 3_000 };
const CONVERGES_WITHIN_MS = 300_000;
const CHECK_EVERY_MS = 500;
const COMMAND_MS = 1;
const RETRY_MS = 200;
const SILENT_MS = 3_000;
/** Time in which a healthy cluster accepts a command. */
const TRIES_MAX = 100;

/** A whole simulated cluster: managers with their Raft group, dispatchers and controllers; agents with mock containers. */
export class SimCluster {
  readonly group: SimGroup;
  readonly calls: SimCalls;
  readonly nodes: SimNode[] = [];
  readonly random: Random;
  readonly ledger = new Ledger(
    (violation) => this.group.checker.violate(violation),
    leaderTime(() => this.group),
  );
  /** Called for each entry that a manager applies. Each returns the violation that it finds. */
  readonly rules: ((view: StoreView, batch: EventBatch) => string | undefined)[] = [brokenJobRule];
  readonly #log: Log;
  readonly #memory: SimMemory | undefined;
  readonly #tell: ((line: string) => void) | undefined;
  readonly #planes = new WeakMap<ProcessState, ControlPlane>();
  readonly #clocks = new WeakMap<Owner, SkewedClock>();
  readonly #hasDatabases: boolean;
  #workersMade = 0;

  private constructor({ managers, seed = 1, tell, smallEntries, memory, hasDatabases }: ClusterOpts) {
    this.#hasDatabases = hasDatabases === true;
    this.#memory = memory;
    this.random = seededRandom(seed);
    this.#tell = tell;
    const note = (text: string): void => this.note(text);
    this.#log = tell === undefined ? nullLog : new TraceLog(note, '');
    const { random } = this;
    this.group = new SimGroup(
      { members: managers, limits: LIMITS, smallEntries, leaseReads: false, bug: {}, finishesTurns: true },
      {
        ...{ random, note, log: nullLog },
        follower: {
          started: (manager, life) => this.#managerStarted(manager, life),
          ended: (manager, life, power) => this.#daemonEnded(this.#nodeOf(manager), life, power),
        },
      },
    );
    const { time, network } = this.group;
    this.calls = new SimCalls({ time, random, network });
  }

  /** Returns a cluster whose nodes are ready. */
  static async create(opts: ClusterOpts): Promise<SimCluster> {
    const cluster = new SimCluster(opts);
    await cluster.#form(opts);
    return cluster;
  }

  get violation(): string | undefined {
    return this.group.checker.violation;
  }

  /** The nodes that only run tasks. */
  get workers(): SimNode[] {
    return this.nodes.filter(({ raft }) => raft === undefined);
  }

  note(text: string): void {
    this.#tell?.(`${this.group.time.nowMs.toFixed(0).padStart(8)} ${text}`);
  }

  node(name: string): SimNode {
    const node = this.nodes.find((one) => one.name === name);
    if (node === undefined) throw new Error(`there is no node ${name}`);
    return node;
  }

  /** Returns the leader's state of the cluster. */
  view(): StoreView | undefined {
    return this.group.leader()?.life?.store?.view();
  }

  /** Does what a client does: calls the leader, again if none answers. Throws if the command is refused. */
  async command<T>(name: string, work: (plane: ControlPlane) => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries += 1) {
      try {
        const answer = await this.group.leader()?.ask(async (life) => {
          const plane = this.#planes.get(life);
          if (plane === undefined) throw new ShoalError('UNAVAILABLE', 'the manager is starting');
          return { value: await work(plane) };
        }, COMMAND_MS);
        if (answer === undefined) throw new ShoalError('UNAVAILABLE', 'no manager leads');
        this.note(name);
        return answer.value;
      } catch (error) {
        this.note(`${name}: ${messageOf(error)}`);
        const isRefused = !['UNAVAILABLE', 'OUT_OF_SEQUENCE', 'DEADLINE_EXCEEDED'].includes(codeOf(error));
        if (isRefused || tries === TRIES_MAX) throw error;
        await this.group.time.sleep(RETRY_MS);
      }
    }
  }

  /** Creates a service, or changes it. */
  async service(name: string, replicas: number, more: Partial<ServiceSpec> = {}): Promise<void> {
    const spec: ServiceSpec = {
      name,
      mode: { kind: 'replicated', replicas },
      task: { container: { image: 'web:1' } },
      ...more,
    };
    await this.during(
      this.command(`service ${name} ${JSON.stringify(spec.mode)}`, async ({ store, control }) => {
        const known = store.view().services.byName(name);
        if (known === undefined) await control.services.create(spec);
        else await control.services.update(name, known.version, spec);
      }),
    );
  }

  async availability(name: string, availability: NodeAvailability): Promise<void> {
    const { id } = this.node(name);
    await this.during(
      this.command(`${availability} ${name}`, async ({ store, control }) => {
        const node = store.view().nodes.get(id);
        if (node !== undefined) await control.nodes.update(id, node.version, { ...node.spec, availability });
      }),
    );
  }

  /** Ends the daemon of a node; with `power`, its containers too. */
  crash(name: string, power = false): void {
    const node = this.node(name);
    if (node.daemon === undefined) return;
    this.note(`${name} ${power ? 'loses power' : 'is killed'}`);
    if (node.raft !== undefined) return node.raft.end(power);
    node.daemon.gone = true;
    this.#daemonEnded(node, node.daemon, power);
  }

  /** Joins a new machine, which only runs tasks. */
  async addWorker(): Promise<void> {
    this.#workersMade += 1;
    const node = new SimNode(`w${this.#workersMade}`, undefined, this.group.time);
    const change = joined(node.id, 'worker');
    await this.command(`${node.name} joins`, ({ store }) => store.update({ changes: [change] }));
    this.nodes.push(node);
    this.#startWorker(node);
  }

  /** Takes a machine away for ever, and removes its node from the cluster. */
  async removeWorker(name: string): Promise<void> {
    const node = this.node(name);
    this.crash(name, true);
    node.endKeeper();
    this.nodes.splice(this.nodes.indexOf(node), 1);
    const removed = this.command(`${name} is removed`, ({ control }) => control.nodes.remove(node.id, true));
    await removed.catch((error) => {
      // An earlier try succeeded without an answer.
      if (codeOf(error) !== 'NOT_FOUND') throw error;
    });
  }

  restart(name: string): void {
    const node = this.node(name);
    if (node.daemon !== undefined || node.raft?.life !== undefined) return;
    this.note(`${name} starts`);
    if (node.raft !== undefined) void node.raft.start();
    else this.#startWorker(node);
  }

  /** Cuts a node off from all others, in both directions. */
  cutOff(name: string): void {
    this.note(`${name} is cut off`);
    const { machine } = this.node(name);
    for (const other of this.nodes) {
      if (other.machine === machine) continue;
      this.group.network.cut(machine, other.machine);
      this.group.network.cut(other.machine, machine);
    }
  }

  /** Sets the clock of a node's daemon forward or back. The next daemon begins with the right time. */
  stepClock(name: string, byMs: number): void {
    const { daemon } = this.node(name);
    const clock = daemon && this.#clocks.get(daemon);
    if (clock === undefined) return;
    this.note(`the clock of ${name} steps by ${byMs.toFixed(0)} ms`);
    clock.offsetMs += byMs;
  }

  heal(): void {
    this.note('the network is whole');
    this.group.network.heal();
  }

  async run(ms: number): Promise<void> {
    const { time } = this.group;
    await time.run(time.nowMs + ms, () => this.violation !== undefined);
  }

  /** Advances time until the promise is settled, and returns its result. Throws a violation, which stops time. */
  async during<T>(promise: Promise<T>): Promise<T> {
    await this.group.ended(promise.catch(() => undefined));
    if (this.violation !== undefined) throw new Error(this.violation);
    return await promise;
  }

  /**
   * Advances time until the cluster is as its users asked, and `more` finds no difference; reports a violation if it does not
   * get there.
   */
  async converge(more?: (cluster: SimCluster) => string | undefined): Promise<void> {
    const { time, checker } = this.group;
    const untilMs = time.nowMs + CONVERGES_WITHIN_MS;
    let difference = this.#difference() ?? more?.(this);
    while (difference !== undefined && time.nowMs < untilMs && checker.violation === undefined) {
      await this.run(CHECK_EVERY_MS);
      difference = this.#difference() ?? more?.(this);
    }
    if (difference !== undefined) checker.violate(`convergence: ${difference}`);
    if (difference !== undefined) this.#describe();
    this.note(difference ?? 'the cluster has converged');
  }

  /** Tells the state of all nodes, volumes, services and tasks. */
  #describe(): void {
    const view = this.view();
    for (const { id, spec, status } of view?.nodes.all() ?? [])
      this.note(`node ${id} ${spec.availability} ${JSON.stringify({ ...spec.labels, ...status })}`);
    for (const volume of view?.volumes.all() ?? []) this.note(`volume ${JSON.stringify(volume)}`);
    for (const { id, spec, update, schedule } of view?.services.all() ?? []) {
      this.note(
        `service ${spec.name} ${JSON.stringify({ ...spec.mode, order: spec.update?.order, update, schedule })}`,
      );
      for (const { slot, nodeId, specVersion, status, desired, version } of view?.tasks.byService(id) ?? []) {
        const states = `${taskStateName(status.state)} of ${taskStateName(desired)}`;
        this.note(
          `  slot ${slot} ${nodeId} spec ${specVersion} ${states} at ${version} ${status.error ?? ''}`,
        );
      }
    }
  }

  #difference(): string | undefined {
    const view = this.view();
    return view === undefined ? 'no manager leads' : differenceOf(view, this.nodes);
  }

  async #form({ managers, agents }: ClusterOpts): Promise<void> {
    const { group } = this;
    await group.form(async (first) => {
      const ids = Array.from({ length: managers }, (_, at) => `node-m${at + 1}` as NodeId);
      const nodes = ids.map((id) => joined(id, 'manager'));
      const changes: Change[] = [
        { kind: 'putCluster', cluster: CLUSTER },
        ...initialNetworks(this.random),
        ...nodes,
      ];
      await first.life?.store?.update({ changes });
    });
    for (let number = 1; number <= agents; number += 1) await this.during(this.addWorker());
    await this.converge();
  }

  #nodeOf(raft: SimManager): SimNode {
    const known = this.nodes.find((node) => node.raft === raft);
    if (known !== undefined) return known;
    const node = new SimNode(raft.name, raft, this.group.time);
    this.nodes.push(node);
    return node;
  }

  #managerStarted(raft: SimManager, life: ProcessState): void {
    const node = this.#nodeOf(raft);
    const process = { ...this.#processOf(node, life), owner: life };
    const log = checkingControllers(this.#log.child(node.name), (text) => this.group.checker.violate(text));
    const { calls, random } = this;
    const answers = (address: string): Promise<boolean> => this.#answers(node, address);
    const plane = startControlPlane(node.controlAddr as string, process, { calls, random, log, answers });
    this.#planes.set(life, plane);
    watchLeaderShortcuts(plane.store, (violation) => this.group.checker.violate(violation));
    const kept = new KeptRunning((violation) => this.group.checker.violate(violation));
    this.ledger.observe(plane.store.view());
    plane.store.subscribe((batch) => {
      this.ledger.observe(plane.store.view());
      kept.check(plane.store.view(), batch);
      for (const rule of this.rules) {
        const broken = rule(plane.store.view(), batch);
        if (broken !== undefined) this.group.checker.violate(broken);
      }
    });
    this.#startAgent(node, life, life.clock);
  }

  /** Whether the machine at an address answers another: its kernel refuses connections while no daemon runs. */
  async #answers(from: SimNode, address: string): Promise<boolean> {
    const to = this.nodes.find(({ name }) => address.startsWith(`${name}:`));
    const isReached = to !== undefined && !to.isOff && !this.group.network.isCut(from.machine, to.machine);
    await this.group.time.sleep(isReached ? COMMAND_MS : SILENT_MS);
    return isReached;
  }

  #startWorker(node: SimNode): void {
    const owner: Owner = { heldUntilMs: 0, gone: false };
    this.#startAgent(node, owner, new SkewedClock(1, this.group.time, owner));
  }

  #startAgent(node: SimNode, owner: Owner, clock: SkewedClock): void {
    if (this.#hasDatabases) node.databases ??= new SimDatabases(node);
    node.daemon = owner;
    this.#clocks.set(owner, clock);
    node.isOff = false;
    node.hasAnnounced = false;
    if (node.managers.length === 0)
      node.managers = this.nodes.flatMap(({ controlAddr: addr }) => (addr === undefined ? [] : [{ addr }]));
    const dialer = this.calls.dialer(this.#processOf(node, owner));
    const { random, ledger } = this;
    const reach: RunnerModules['reach'] = (id) => this.#reach(node, id);
    const log = this.#log.child(node.name);
    const startProcess: AgentModules['startProcess'] = (own) => ({
      clock: new SkewedClock(1, this.group.time, own),
      dialer: this.calls.dialer(this.#processOf(node, own)),
    });
    startAgent(node, {
      owner,
      clock,
      dialer,
      random,
      ledger,
      reach,
      log,
      startProcess,
      memory: this.#memory,
    });
  }

  #reach(from: SimNode, id: string | undefined): SimNode | undefined {
    const to = this.nodes.find(
      (node) => (node.id === id || id?.startsWith(`${node.name}:`)) && node.daemon !== undefined,
    );
    return to && !this.group.network.isCut(from.machine, to.machine) ? to : undefined;
  }

  #processOf({ id: nodeId, machine, raft }: SimNode, owner: Owner): CallProcess {
    const role = raft === undefined ? 'worker' : 'manager';
    return { owner, machine, peer: { nodeId, role, clusterId: CLUSTER.id } };
  }

  #daemonEnded(node: SimNode, owner: Owner, power: boolean): void {
    node.daemon = undefined;
    if (power) node.losePower();
    node.keeper?.leases.daemonEnded();
    this.calls.ended(this.#processOf(node, owner), power);
  }
}
