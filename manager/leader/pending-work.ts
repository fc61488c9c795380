import type { Deployment } from '#proto/types/deployment.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Node, Service, Task } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { isOlderEngine, SHOAL_VERSION } from '#proto/types/version.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { isKeptApart, isRebalanced } from '#scheduler/rebalance.ts';
import type { Scope } from '../orchestrator/controller.ts';
import { neighboursOf } from '../orchestrator/dependencies/partners.ts';
import { isUpdateHeld } from '../orchestrator/dependencies/waiting.ts';
import { endpointWaitOf } from '../orchestrator/endpoints.ts';
import { volumesInScope } from '../orchestrator/in-scope.ts';
import { tasksAwaitingRelease } from '../orchestrator/release.ts';
import { awaitsRoutes } from '../orchestrator/rollout/routes.ts';
import { isGone } from '../orchestrator/slots.ts';
import { stackOf } from '../orchestrator/stacks.ts';
import { otherMembersVolumesOf } from '../orchestrator/volumes/members.ts';
import { awaitsRelocation } from '../orchestrator/volumes/operations/automatic.ts';
import { awaitsStop } from '../orchestrator/volumes/operations/stop.ts';
import type { TableName } from '../store/changes.ts';
import { isAnyManager } from '../store/row-tables.ts';
import type { EventBatch, RowEvent, StoreEvent, StoreView } from '../store/view.ts';
import type { ReconcileResult } from './reconcile.ts';
import { RequeueTimers } from './requeue-timers.ts';
import { WorkQueue } from './work-queue.ts';

/** Changes of these tables need no pass. */
const IGNORED_TABLES: ReadonlySet<TableName> = new Set([
  'revision',
  'secret',
  'config',
  'hostname',
  'addressList',
  'dnsName',
]);
/**
 * Scopes for a lost node's services are this many times larger: few of their slots need decoding, and every extra pass would
 * wait for a commit.
 */
const URGENT_SCOPE_FACTOR = 6;

/** What needs a pass: the named services, everything, the services whose tasks wait to be released, or unfinished deployments. */
export type Affected = ReadonlySet<ServiceId> | 'all' | 'stopping' | 'deployments';

/** Collects what needs a pass because of changes, timers or an unfinished pass, and divides it into scopes. */
export class PendingWork {
  readonly #tasksMax: number;
  readonly #queue = new WorkQueue();
  /** Lost nodes and their services, which are served before `#queue`. */
  readonly #urgent = new WorkQueue();
  /** The queue from which the latest scope was taken. */
  #source = this.#queue;
  readonly #serviceTimers = new RequeueTimers<ServiceId>();
  readonly #nodeTimers = new RequeueTimers<NodeId>();
  readonly #volumeTimers = new RequeueTimers<string>();
  readonly #stackTimers = new RequeueTimers<string>();
  /**
   * Services that wait for a port, an address, a node or a dependency, or that share namespaces. Any change
   * may concern them, so each change requeues them.
   */
  readonly #unplaced = new Set<ServiceId>();
  /** Volumes that wait for a target, for their turn or to stop their tasks, with their users. Also requeued by each change. */
  readonly #displaced = new Map<string, readonly ServiceId[]>();
  /** Nodes on which a backup has ended, so that another may begin. */
  readonly #nodesAfterBackup = new Set<NodeId>();
  /** Volumes whose backup has left a phase, so that the backup of another member may begin. */
  readonly #backedUp = new Set<string>();
  /** Services that wait for applied versions: to release tasks, or to confirm routes. */
  readonly #stopping = new Set<ServiceId>();
  readonly #changedNodes = new Set<NodeId>();
  readonly #lostNodes = new Set<NodeId>();
  #isAllChanged = false;
  #areDeploymentsChanged = false;
  /** Requests a pass even if the queues are empty: some controllers, such as the attachment allocator, ignore the scope. */
  #isPassDue = false;

  constructor(tasksMax: number) {
    this.#tasksMax = tasksMax;
  }

  get isEmpty(): boolean {
    return !this.#isPassDue && this.#urgent.isEmpty && this.#queue.isEmpty;
  }

  get lengths(): Readonly<Record<'normal' | 'urgent', number>> {
    return { normal: this.#queue.length, urgent: this.#urgent.length };
  }

  /** Wall-clock time of the earliest timer; Infinity when none is set. */
  get nextAtMs(): number {
    return Math.min(
      this.#serviceTimers.nextAtMs,
      this.#nodeTimers.nextAtMs,
      this.#volumeTimers.nextAtMs,
      this.#stackTimers.nextAtMs,
    );
  }

  /** Queues what the events of a log entry affect. */
  record(batch: EventBatch): void {
    const events = batch.events.filter(isRelevant);
    for (const event of events) this.#recordEvent(event);
    if (events.length === 0) return;
    this.#queue.add(this.#unplaced);
    for (const [name, users] of this.#displaced) this.#queue.add(users, [], [name]);
    this.#isPassDue = true;
  }

  add(affected: Affected): void {
    if (affected === 'all') this.#isPassDue = this.#isAllChanged = true;
    else if (affected === 'deployments') this.#isPassDue = this.#areDeploymentsChanged = true;
    else this.#queue.add(affected === 'stopping' ? this.#stopping : affected);
  }

  /** Takes the scope of the next pass. */
  take(view: StoreView, nowMs: number): Scope {
    this.#queue.add(
      this.#serviceTimers.takeExpired(nowMs),
      this.#nodeTimers.takeExpired(nowMs),
      this.#volumeTimers.takeExpired(nowMs),
    );
    this.#queue.addStacks(this.#stackTimers.takeExpired(nowMs));
    // Whether a task counts as running also depends on its node.
    if (this.#areDeploymentsChanged || this.#changedNodes.size > 0)
      this.#queue.addStacks(stacksOf(view.deployments.unfinished.all()));
    if (this.#changedNodes.size > 0) this.#queueChangedNodes(view);
    for (const id of this.#nodesAfterBackup) this.#queue.add([], [], namesOf(view.volumes.byNode(id)));
    this.#nodesAfterBackup.clear();
    for (const name of this.#backedUp) this.#queue.add([], [], namesOf(otherMembersVolumesOf(view, name)));
    this.#backedUp.clear();
    if (this.#isAllChanged) {
      const { services, nodes, volumes, stacks } = wholeCluster(view);
      this.#queue.add(services, nodes, volumes);
      this.#queue.addStacks(stacks);
    }
    this.#isPassDue = this.#isAllChanged = this.#areDeploymentsChanged = false;
    this.#source = this.#urgent.isEmpty ? this.#queue : this.#urgent;
    return this.#source.take(view, this.#tasksMax * (this.#urgent.isEmpty ? 1 : URGENT_SCOPE_FACTOR));
  }

  /** Sets the timers of a scope after its pass. `draft` includes the changes of the pass. */
  passEnded(draft: StoreView, scope: Scope, { outcome, requeueAtMs }: ReconcileResult): void {
    if (outcome !== 'done') this.putBack(scope);
    this.#serviceTimers.set(scope.services, requeueAtMs);
    this.#nodeTimers.set(scope.nodes, requeueAtMs);
    this.#volumeTimers.set(scope.volumes, requeueAtMs);
    this.#stackTimers.set(scope.stacks, requeueAtMs);
    this.findWaiting(draft, scope.services);
    for (const name of scope.volumes) this.#displaced.delete(name);
    for (const volume of volumesInScope(draft, scope))
      if (awaitsRelocation(draft, volume) || awaitsStop(volume))
        this.#displaced.set(volume.id, usersOf(volume));
      else this.#displaced.delete(volume.id);
  }

  /** Returns the latest scope to the end of its queue. */
  putBack({ services, nodes, volumes, stacks }: Scope): void {
    this.#source.add(services, nodes, volumes);
    this.#source.addStacks(stacks);
    this.#isPassDue = true;
  }

  /** Records which of these services have tasks that wait for an address, for a node or to be released. */
  findWaiting(view: StoreView, services: Iterable<ServiceId>): void {
    for (const id of services) {
      const tasks = view.tasks.lazyByService(id);
      const isUnplaced = tasks.some((task) => task.state < TaskState.Assigned && !isAskedToStop(task));
      const neighbours = neighboursOf(view, id);
      this.#unplaced[isUnplaced || neighbours.length > 0 || isUpdateHeld(view, id) ? 'add' : 'delete'](id);
      for (const neighbour of neighbours) this.#unplaced.add(neighbour.id);
      const service = view.services.get(id);
      if (service && endpointWaitOf(view, service)) this.#unplaced.add(id);
      const awaitsNodes =
        tasksAwaitingRelease(view, id).length > 0 || (service && awaitsRoutes(view, service));
      this.#stopping[awaitsNodes ? 'add' : 'delete'](id);
    }
  }

  #recordEvent(event: StoreEvent): void {
    if (event.table === 'task') this.#queue.add([(event.row ?? (event.previous as Task)).serviceId]);
    else if (event.table === 'service') this.#recordService(event);
    else if (event.table === 'deployment') this.#recordDeployment(event);
    else if (event.table === 'volume') this.#recordVolume(event);
    else if (event.table === 'stack') this.#queue.addStacks([event.id]);
    else if (event.table === 'node') {
      this.#changedNodes.add(event.id as NodeId);
      if (isGone(event.row) && !isGone(event.previous)) this.#lostNodes.add(event.id as NodeId);
      this.#isAllChanged ||= changesManagersReleases(event);
    } else if (event.table !== 'attachment') this.#isAllChanged = true;
  }

  #recordService({ row, previous }: RowEvent<'service'>): void {
    if (row === undefined) this.#isAllChanged = true;
    else this.#queue.add([row.id]);
    // The service may have been removed from its stack, or have been the stack's last one.
    const stack = previous && stackOf(previous);
    if (stack !== undefined && (row?.pendingDelete || row?.specVersion !== previous?.specVersion))
      this.#queue.addStacks([stack]);
  }

  /** The services of a deployment that has ended keep fewer tasks as history. */
  #recordDeployment({ row }: RowEvent<'deployment'>): void {
    if (row === undefined) return;
    this.#queue.addStacks([row.stack]);
    if (row.status.result !== undefined)
      this.#queue.add(row.status.changed.map(({ serviceId }) => serviceId));
  }

  /** If the data has left a node, that node is queued too: its tasks are no longer kept for its return. */
  #recordVolume({ id, row, previous }: RowEvent<'volume'>): void {
    const left = previous?.data?.nodeId;
    const nodes = left === undefined || left === row?.data?.nodeId ? [] : [left];
    this.#queue.add([row, previous].flatMap(usersOf), nodes, [id]);
    if (previous?.createdBy !== undefined) this.#queue.addStacks([previous.createdBy]);
    // A deployment may wait for the backup of a volume that no service uses yet.
    this.#areDeploymentsChanged ||= row?.users.length === 0;
    if (previous?.operation?.kind === 'backup' && row?.operation?.id !== previous.operation.id)
      this.#nodesAfterBackup.add(previous.operation.nodeId);
    if (previous?.operation?.kind === 'backup' && row?.operation?.step !== previous.operation.step)
      this.#backedUp.add(id);
  }

  /**
   * Queues each changed node and the services that it affects: services with tasks on it, services that may place tasks on
   * it, and services whose stopping tasks may wait for it. Also queues the volumes that the node has, and those that may
   * move to it.
   */
  #queueChangedNodes({ services, tasks, volumes, stacks }: StoreView): void {
    for (const id of this.#changedNodes) {
      (this.#lostNodes.has(id) ? this.#urgent : this.#queue).add(tasks.servicesOn(id), [id]);
      this.#queue.add(volumes.byNode(id).flatMap(usersOf), [], namesOf(volumes.byNode(id)));
    }
    this.#queue.add([], [], namesOf([...volumes.all()].filter(({ data }) => data !== undefined)));
    this.#queue.add([...services.all()].filter(usesNewNodes).map(({ id }) => id));
    this.#queue.addStacks(namesOf([...stacks.all()].filter(({ removal }) => removal)));
    this.add('stopping');
    this.#changedNodes.clear();
    this.#lostNodes.clear();
  }
}

/** Returns all services, nodes, volumes and stacks, also removed ones that still have tasks, which controllers must clean up. */
export function wholeCluster({ services, nodes, tasks, volumes, deployments, stacks }: StoreView): Scope {
  const withTasks = [...tasks.revisions()].map(({ serviceId }) => serviceId);
  return {
    services: new Set([...[...services.all()].map(({ id }) => id), ...withTasks]),
    nodes: new Set([...[...nodes.all()].map(({ id }) => id), ...tasks.nodeIds()]),
    volumes: new Set(namesOf([...volumes.all()])),
    stacks: new Set([...stacksOf(deployments.all()), ...namesOf([...stacks.all()])]),
  };
}

function stacksOf(deployments: Iterable<Deployment>): string[] {
  return [...deployments].map(({ stack }) => stack);
}

function namesOf(rows: readonly { readonly id: string }[]): string[] {
  return rows.map(({ id }) => id);
}

function usersOf(volume: Volume | undefined): ServiceId[] {
  return volume?.users.map(({ serviceId }) => serviceId) ?? [];
}

/** Whether a manager was upgraded, demoted or removed. Rows that it could not read may be written from then on. */
function changesManagersReleases({ row, previous }: RowEvent<'node'>): boolean {
  const releaseAsManager = (node: Node | undefined): string | undefined =>
    node && isAnyManager(node) ? node.description?.engine.version : undefined;
  const before = releaseAsManager(previous);
  return before !== undefined && isOlderEngine(before, SHOAL_VERSION) && before !== releaseAsManager(row);
}

function usesNewNodes(service: Service): boolean {
  const { kind } = service.spec.mode;
  return kind === 'global' || kind === 'global-job' || isRebalanced(service) || isKeptApart(service);
}

/**
 * Whether an event needs a pass. The ignored tables, the status details of a running task and the sizes in a volume's row
 * cause no change.
 */
function isRelevant(event: StoreEvent): boolean {
  if (event.table === 'volume') return !sameValue(withoutSizes(event.row), withoutSizes(event.previous));
  // Only more room lets a replica move.
  if (event.table === 'memoryEstimate') return (event.row?.bytes ?? 0) < (event.previous?.bytes ?? 0);
  if (event.table !== 'task') return !IGNORED_TABLES.has(event.table);
  const { row, previous } = event;
  return !(
    row?.status.state === TaskState.Running &&
    previous?.status.state === TaskState.Running &&
    row.desired === previous.desired &&
    row.released === previous.released &&
    row.nodeId === previous.nodeId &&
    row.status.oomKill?.count === previous.status.oomKill?.count &&
    row.status.openPorts?.length === previous.status.openPorts?.length &&
    row.status.writes?.length === previous.status.writes?.length &&
    row.status.hasListened === previous.status.hasListened &&
    row.status.startedAtMs === previous.status.startedAtMs
  );
}

function withoutSizes(volume: Volume | undefined): object | undefined {
  if (volume === undefined) return undefined;
  const { copies, operation } = volume;
  const status = operation?.status && { ...operation.status, copiedBytes: 0, totalBytes: 0 };
  return {
    ...volume,
    version: 0,
    updatedAtMs: 0,
    copies: copies.map((copy) => ({ ...copy, folder: copy.folder && { ...copy.folder, sizeBytes: 0 } })),
    operation: operation && { ...operation, status, progressAtMs: 0 },
  };
}
