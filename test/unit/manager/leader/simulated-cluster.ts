import { failedStatus, statusInState } from '#agent/task/status.ts';
import { nextTransition } from '#agent/task/transition.ts';
import { RECONCILE_OPTS } from '#manager/deployments/controllers.ts';
import { PendingWork, wholeCluster } from '#manager/leader/pending-work.ts';
import { type ReconcileResult, reconcile } from '#manager/leader/reconcile.ts';
import { UsageCounters } from '#manager/leader/usage-counters.ts';
import type { ReconcileContext, RouteRequests, Scope, TaskLoads } from '#manager/orchestrator/controller.ts';
import { applyTransaction } from '#manager/store/apply/transaction.ts';
import type { Change } from '#manager/store/changes.ts';
import { TablesDraft, TablesView } from '#manager/store/store-copy.ts';
import { Tables } from '#manager/store/tables.ts';
import type { Draft, StoreView } from '#manager/store/view.ts';
import { assert } from '#proto/base/assert.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Node, Service, Task, TaskStatus } from '#proto/types/objects.ts';
import type { NodeSpec, ServiceSpec, TaskSpec } from '#proto/types/specs.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';
import { checkSkippedSlots } from '#test/support/sim/checks/skipped-slots.ts';
import { checkUsageCounters } from '#test/support/sim/checks/usage-counters.ts';
import { sized } from '#test/support/suite.ts';
import { clusterRow, networkRow, nodeRow } from './rows.ts';

/** The outcome of one transition that an agent takes with a task. */
export type Outcome = 'works' | 'fails' | 'completes' | 'hangs';
export type DecideOutcome = (
  task: Task,
  spec: TaskSpec,
  step: 'prepare' | 'start' | 'run' | 'stop',
) => Outcome;

type OfDeployments = Pick<ReconcileContext, 'imageFetches' | 'fileWrites' | 'failureLogs'>;

const INGRESS = { ingress: true, ipam: { configs: [{ subnet: '10.0.0.0/24' }] } };
/** More passes or steps than any test needs to reach a stable state. */
const STEPS_MAX = 200;
/** These checks plan everything again, which takes longer than the passes. */
const PASSES_PER_SLOT_CHECK = sized({ short: 23, full: 1 });
const MOMENTS_PER_WHOLE_CHECK = sized({ short: 7, full: 1 });

/**
 * A simulated cluster: the real tables and controllers, with agents that follow the real rules for a task's next transition.
 * Time only advances through `advance` or `nowMs`.
 */
export class SimulatedCluster {
  nowMs = 1_700_000_000_000;
  outcome: DecideOutcome = () => 'works';
  /** Called after every commit, to check invariants. */
  invariant: (view: StoreView) => void = () => undefined;
  /** Called when the controllers plan nothing more, to check invariants. */
  reconciledInvariant: (view: StoreView) => void = () => undefined;
  /** Nodes that do not report the data-plane version that they have applied. */
  readonly silentNodes = new Set<NodeId>();
  readonly silentMachines = new Set<NodeId>();
  /** How far the clocks of nodes are ahead of the leader's. */
  readonly skewsMs = new Map<NodeId | undefined, number>();
  /** What nodes measure; without it, nothing is known of loads, as in forecasts. */
  loads: TaskLoads | undefined;
  requests: RouteRequests | undefined;
  readonly #tables = new Tables();
  #work = new PendingWork(RECONCILE_OPTS.tasksMax);
  #version = 1;
  #view: StoreView | undefined;
  /** The version and the time of the last check of the whole cluster. */
  #checked = '';
  #passes = 0;
  #moments = 0;
  #ofDeployments: OfDeployments = {};
  #scaleAdvice: ReconcileContext['scaleAdvice'];
  readonly #usage = new UsageCounters((id, version) => this.view.revision(id, version));

  constructor() {
    while (this.#usage.countSome(this.view));
    this.commit([
      { kind: 'putCluster', cluster: clusterRow() },
      { kind: 'putNetwork', network: networkRow('ingress', INGRESS) },
      { kind: 'putNetwork', network: networkRow('host', { driver: 'host' }) },
    ]);
  }

  get view(): StoreView {
    if (this.#view?.version !== this.#version)
      this.#view = new TablesView(this.#tables.copy(), this.#version);
    return this.#view;
  }

  get requeueAtMs(): number {
    return this.#work.nextAtMs;
  }

  commit(changes: readonly Change[]): void {
    if (changes.length === 0) return;
    this.#version++;
    const outcome = applyTransaction(this.#tables, { atMs: this.nowMs, expects: [], changes }, this.#version);
    assert('events' in outcome, 'the store accepts the changes');
    this.#work.record({ version: this.#version, events: outcome.events });
    this.#usage.record({ version: this.#version, events: outcome.events });
    this.invariant(this.view);
  }

  // Changes by users and nodes.

  node(name: string, spec: Partial<NodeSpec> = {}, more: Partial<Node> = {}): NodeId {
    const known = this.view.nodes.get(name as NodeId);
    this.commit([
      { kind: 'putNode', node: { ...nodeRow(name, spec), ...known, ...more, ...maybeSpec(known, spec) } },
    ]);
    return name as NodeId;
  }

  nodeState(name: string, state: Node['status']['state']): void {
    const nodeId = name as NodeId;
    this.commit([{ kind: 'setNodeStatus', nodeId, status: { state, sinceMs: this.nowMs } }]);
  }

  removeNode(name: string): void {
    this.commit([{ kind: 'delete', table: 'node', id: name }]);
  }

  service(name: string, spec: Partial<ServiceSpec> = {}): ServiceId {
    const id = `service-${name}` as ServiceId;
    const known = this.view.services.get(id)?.spec;
    const first: ServiceSpec = {
      name,
      task: { container: { image: `${name}:1` } },
      mode: { kind: 'replicated', replicas: 1 },
    };
    this.commit([{ kind: 'putService', service: { id, spec: { ...(known ?? first), ...spec } } }]);
    return id;
  }

  /** Changes the task template of a service. */
  template(id: ServiceId, change: Partial<TaskSpec>): void {
    const service = this.get(id);
    this.service(service.spec.name, { task: { ...service.spec.task, ...change } });
  }

  image(id: ServiceId, image: string): void {
    this.template(id, { container: { ...this.get(id).spec.task.container, image } });
  }

  scale(id: ServiceId, replicas: number): void {
    this.service(this.get(id).spec.name, { mode: { kind: 'replicated', replicas } });
  }

  removeService(id: ServiceId): void {
    this.commit([{ kind: 'putService', service: { id, spec: this.get(id).spec, pendingDelete: true } }]);
  }

  // State of the cluster.

  get(id: ServiceId): Service {
    const service = this.view.services.get(id);
    assert(service !== undefined, `no service ${id}`);
    return service;
  }

  tasks(id: ServiceId): readonly Task[] {
    return this.view.tasks.byService(id);
  }

  running(id: ServiceId): Task[] {
    return this.tasks(id).filter(
      (task) => task.status.state === TaskState.Running && task.desired === TaskState.Running,
    );
  }

  /** The running tasks of a service as `SLOT:IMAGE@NODE`, such as `1:web:2@a`. */
  describeTasks(id: ServiceId): string {
    return this.running(id)
      .map((task) => `${task.slot === 0 ? '' : `${task.slot}:`}${this.imageOf(task)}@${task.nodeId}`)
      .sort()
      .join(' ');
  }

  imageOf(task: Task): string {
    const revision = this.view.revision(task.serviceId, task.specVersion);
    assert(revision !== undefined, `the revision of task ${task.id} is stored`);
    return revision.task.container.image;
  }

  report(task: Task, status: Partial<TaskStatus> & Pick<TaskStatus, 'state'>): void {
    const full = { ...task.status, atMs: this.nowMs, message: 'reported', ...status };
    this.commit([{ kind: 'setTaskStatus', taskId: task.id, status: full }]);
  }

  // Controllers, agents and time.

  /** Runs the controllers and commits their plans until they plan nothing. Returns all changes. */
  reconcile(): Change[] {
    const all: Change[] = [];
    for (let passes = 0; passes < STEPS_MAX; passes++) {
      // As after a report of a manager.
      this.#work.add('stopping');
      const draft = this.draft();
      const scope = this.#work.take(draft, this.nowMs);
      const result = this.#pass(draft, scope);
      this.#work.passEnded(draft, scope, result);
      const { changes } = result;
      this.commit(changes);
      all.push(...changes);
      if (changes.length > 0 || !this.#work.isEmpty) continue;
      this.#checkWholeCluster();
      this.reconciledInvariant(this.view);
      return all;
    }
    throw new Error(`controllers still plan changes after ${STEPS_MAX} passes`);
  }

  /** A pass over the whole cluster must not find anything that the smaller scopes missed. */
  #checkWholeCluster(): void {
    const moment = `${this.#version} ${this.nowMs}`;
    if (moment === this.#checked) return;
    this.#checked = moment;
    if (this.#moments++ % MOMENTS_PER_WHOLE_CHECK !== 0) return;
    const missed = this.#pass(this.draft(), wholeCluster(this.view));
    assert(missed.changes.length === 0, `a partial scope missed ${JSON.stringify(missed.changes)}`);
    assert(missed.requeueAtMs >= this.requeueAtMs, 'no partial scope missed a requeue time');
    checkUsageCounters(this.#usage, this.view);
  }

  draft(): Draft {
    return new TablesDraft(this.#tables.copy(), this.#version, this.nowMs);
  }

  #pass(draft: Draft, scope: Scope): ReconcileResult {
    const context: ReconcileContext = {
      nowMs: this.nowMs,
      scope,
      appliedVersions: this.#appliedVersions(),
      silentMachines: this.silentMachines,
      usage: this.#usage,
      ...this.#ofDeployments,
      ...(this.#scaleAdvice && { scaleAdvice: this.#scaleAdvice }),
      ...(this.loads && { loads: this.loads }),
      ...(this.requests && { requests: this.requests }),
    };
    if (this.#passes++ % PASSES_PER_SLOT_CHECK === 0) checkSkippedSlots(() => this.draft(), context);
    const result = reconcile(RECONCILE_OPTS, draft, context, fail);
    assert(result.outcome !== 'endless', 'the controllers converge');
    const rolledBack = new Set<ServiceId>();
    for (const change of result.changes) {
      if (change.kind === 'rollBackService') rolledBack.add(change.serviceId);
      const isEarly = change.kind === 'setUpdateStatus' && rolledBack.has(change.serviceId);
      assert(!isEarly, 'an update status names no spec version that only the draft has');
    }
    return result;
  }

  /** Forgets all that a leader has in memory. */
  changeLeader(): void {
    this.#work = new PendingWork(RECONCILE_OPTS.tasksMax);
    this.#work.add('all');
  }

  /** Gives the controllers new advice on these services. */
  advise(advice: ReconcileContext['scaleAdvice'], services: ReadonlySet<ServiceId>): void {
    this.#scaleAdvice = advice;
    this.#work.add(services);
  }

  /** Queues services, as new measurements do. */
  measured(services: ReadonlySet<ServiceId>): void {
    this.#work.add(services);
  }

  /** Tells deployments about their images or the logs of failed tasks. */
  observe(observations: OfDeployments): void {
    this.#ofDeployments = { ...this.#ofDeployments, ...observations };
    this.#work.add('deployments');
  }

  /** Every agent takes one transition with each of its tasks. Returns false if no task changed. */
  agentsStep(): boolean {
    const changes = [...this.view.tasks.all()].flatMap((task) => this.#agentTransition(task));
    this.commit(changes);
    return changes.length > 0;
  }

  /** Runs controllers and agents until neither changes anything at the current time. */
  settle(): void {
    for (let steps = 0; steps < STEPS_MAX; steps++) {
      this.reconcile();
      const version = this.#version;
      if (this.agentsStep()) continue;
      if ((version === this.#version && this.#work.isEmpty) || this.reconcile().length === 0) return;
    }
    throw new Error(`the cluster still changes after ${STEPS_MAX} steps`);
  }

  /** Advances the time. Runs the controllers only at the times for which they asked. */
  advance(ms: number): void {
    const untilMs = this.nowMs + ms;
    this.settle();
    while (this.requeueAtMs <= untilMs) this.advanceToRequeue();
    this.nowMs = untilMs;
  }

  /** Advances a settled cluster to the next time for which a controller has asked. */
  advanceToRequeue(): void {
    assert(this.requeueAtMs > this.nowMs, 'a requeue time is in the future');
    this.nowMs = this.requeueAtMs;
    this.settle();
  }

  #agentTransition(task: Task): Change[] {
    const node = task.nodeId === undefined ? undefined : this.view.nodes.get(task.nodeId);
    if (node === undefined || node.status.state === 'down') return [];
    if (task.status.state < TaskState.Assigned || isTerminal(task.status.state)) return [];
    const status = this.#nextStatus(task);
    return status === undefined ? [] : [{ kind: 'setTaskStatus', taskId: task.id, status }];
  }

  #nextStatus(task: Task): TaskStatus | undefined {
    const { status, desired, released = false } = task;
    const transition = nextTransition({
      observed: status.state,
      task: { desired, released },
      leavingSinceMs: task.updatedAtMs,
      releaseWaitMs: LIMITS.releaseWaitMsMax,
      nowMs: this.nowMs,
    });
    if (transition.kind === 'rest') return undefined;
    const nodeMs = this.nowMs + (this.skewsMs.get(task.nodeId) ?? 0);
    if (transition.kind === 'mark') return statusInState(status, transition.to, nodeMs);
    const kinds = {
      prepare: 'prepare',
      start: 'start',
      wait: 'run',
      leave: 'stop',
      shutdown: 'stop',
    } as const;
    const spec = this.view.revision(task.serviceId, task.specVersion)?.task as TaskSpec;
    const outcome = this.outcome(task, spec, kinds[transition.action]);
    if (outcome === 'hangs' || (outcome === 'works' && transition.action === 'wait')) return undefined;
    if (outcome === 'fails') return failedStatus(status, 'task: non-zero exit (1)', nodeMs);
    return statusInState(status, transition.to, nodeMs);
  }

  #appliedVersions(): ReadonlyMap<NodeId, number> {
    const reporting = [...this.view.nodes.all()].filter(({ id, status }) => {
      return status.state === 'ready' && !this.silentNodes.has(id);
    });
    return new Map(reporting.map(({ id }) => [id, this.#version]));
  }
}

function maybeSpec(known: Node | undefined, spec: Partial<NodeSpec>): Partial<Node> {
  return known === undefined ? {} : { spec: { ...known.spec, ...spec } };
}

function fail(controller: string, cause: unknown): never {
  throw new Error(`controller ${controller} failed`, { cause });
}
