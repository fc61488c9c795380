import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { isRebalanced } from '#scheduler/placement-labels.ts';
import type { Scope } from '../orchestrator/controller.ts';
import type { TableName } from '../store/changes.ts';
import type { EventBatch, StoreEvent, StoreView } from '../store/view.ts';

/** If more nodes than this have changed, the whole cluster is reconciled. */
const NODES_MAX = 64;

/** Collects the services and nodes that have changed since the last `take`. Starts with the whole cluster as changed. */
export class ChangeTracker {
  readonly #tables: ReadonlySet<TableName>;
  #services = new Set<ServiceId>();
  #nodes = new Set<NodeId>();
  #isAllChanged = true;
  #hasNewDataPlanes = false;
  #changed = Promise.withResolvers<void>();

  /** Events of tables other than `tables` are ignored. */
  constructor(tables: ReadonlySet<TableName>) {
    this.#tables = tables;
    this.#changed.resolve();
  }

  /** Resolves when a pass is needed. */
  get changed(): Promise<void> {
    return this.#changed.promise;
  }

  record(batch: EventBatch): void {
    const events = batch.events.filter((event) => this.#tables.has(event.table) && isRelevant(event));
    for (const event of events) this.#recordEvent(event);
    if (events.length > 0) this.requestPass();
  }

  /** Requests a pass because of something that is not in the store, such as a timer. */
  requestPass(): void {
    this.#changed.resolve();
  }

  /**
   * Nodes may have applied a version of the data plane for which stopping tasks wait. Managers report at least every 2 seconds,
   * so these tasks also learn that a node has left their network.
   */
  dataPlanesChanged(): void {
    this.#hasNewDataPlanes = true;
    this.requestPass();
  }

  addServices(services: ReadonlySet<ServiceId>): void {
    for (const id of services) this.#services.add(id);
    if (services.size > 0) this.requestPass();
  }

  addAll(): void {
    this.#isAllChanged = true;
    this.requestPass();
  }

  /** Returns the scope that covers all recorded changes, and starts again with none. */
  take(view: Pick<StoreView, 'services' | 'tasks'>): Scope {
    const scope = this.#isAllChanged || this.#nodes.size > NODES_MAX ? 'all' : this.#changedScope(view);
    this.#services = new Set();
    this.#nodes = new Set();
    this.#isAllChanged = false;
    this.#hasNewDataPlanes = false;
    this.#changed = Promise.withResolvers();
    return scope;
  }

  /**
   * A changed node affects the services that have tasks on it, those that may get tasks on it without other changes, and those
   * whose stopping tasks may wait for it.
   */
  #changedScope({ services, tasks }: Pick<StoreView, 'services' | 'tasks'>): Scope {
    if (this.#nodes.size > 0 || this.#hasNewDataPlanes)
      for (const id of tasks.unsettledServices(TaskState.Running)) this.#services.add(id);
    if (this.#nodes.size > 0)
      for (const service of services.all()) if (usesNewNodes(service)) this.#services.add(service.id);
    for (const node of this.#nodes) for (const id of tasks.servicesOn(node)) this.#services.add(id);
    return { services: this.#services, nodes: this.#nodes };
  }

  #recordEvent(event: StoreEvent): void {
    if (event.table === 'task') this.#services.add((event.row ?? (event.previous as Task)).serviceId);
    else if (event.table === 'node') this.#nodes.add(event.id as NodeId);
    else if (event.table === 'service' && event.row !== undefined) this.#services.add(event.row.id);
    // Attachments are checked in every pass, whatever its scope.
    else if (event.table !== 'attachment') this.#isAllChanged = true;
  }
}

function usesNewNodes(service: Service): boolean {
  const { kind } = service.spec.mode;
  return kind === 'global' || kind === 'global-job' || isRebalanced(service);
}

/** False if a task keeps running and only details of its status changed, which no controller reads. */
function isRelevant(event: StoreEvent): boolean {
  if (event.table !== 'task' || event.row === undefined || event.previous === undefined) return true;
  const { row, previous } = event;
  return !(
    row.status.state === TaskState.Running &&
    previous.status.state === TaskState.Running &&
    row.desired === previous.desired &&
    row.released === previous.released &&
    row.nodeId === previous.nodeId &&
    row.status.startedAtMs === previous.status.startedAtMs
  );
}
