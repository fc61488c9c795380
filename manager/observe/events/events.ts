import type { Clock } from '#proto/base/clock.ts';
import { type Owners, projectOf, projectOfName } from '#proto/types/access/owners.ts';
import { projectIdOf } from '#proto/types/access/project-id.ts';
import type { Network, Node, SecretOrConfig, Service } from '#proto/types/objects.ts';
import type { ServiceMode } from '#proto/types/specs.ts';
import { PREDEFINED_LABEL } from '#proto/types/specs.ts';
import { type TaskEnd, taskEndOf } from '../../orchestrator/explain/task-ends.ts';
import { currentUpdateOf } from '../../orchestrator/service-state.ts';
import { type EventBatch, notifies, type Store, type StoreEvent, type StoreView } from '../../store/view.ts';
import { type StackEvent, stackEvents } from './stacks.ts';
import { type VolumeEvent, volumeEvents } from './volumes.ts';

/** An event of the cluster in GET /events (scope `swarm`). `project` is an id. Those of nodes have none. */
export type ClusterEvent = (ObjectEvent | TaskEvent | VolumeEvent | StackEvent) & {
  readonly project?: string | undefined;
  /** Tells this event from others with the same content. It is the same on every manager. */
  readonly key?: string;
};

interface TaskEvent {
  readonly type: 'task';
  readonly action: TaskEnd['action'];
  readonly id: string;
  readonly attributes: Readonly<Record<string, string>>;
}

interface ObjectEvent {
  readonly type: 'service' | 'node' | 'network' | 'secret' | 'config';
  readonly action: 'create' | 'update' | 'remove';
  readonly id: string;
  readonly attributes: Readonly<Record<string, string>>;
}

export interface ClusterEventsModules {
  readonly store: Pick<Store, 'view' | 'subscribe' | 'readBarrier'>;
  readonly clock: Pick<Clock, 'sleep'>;
  readonly tell: (event: ClusterEvent) => void;
}

const RETRY_MS = 1_000;

/** Emits cluster events for this manager's own clients while the node is a manager. */
export class ClusterEvents implements AsyncDisposable {
  readonly #modules: ClusterEventsModules;
  readonly #stopping = new AbortController();
  readonly #starting: Promise<void>;
  #unsubscribe: () => void = () => undefined;

  constructor(modules: ClusterEventsModules) {
    this.#modules = modules;
    this.#starting = this.#start(this.#stopping.signal);
  }

  /** Resolves once the store is being watched: every later change emits an event. */
  get started(): Promise<void> {
    return this.#starting;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort(new Error('the event stream has ended'));
    await this.#starting;
    this.#unsubscribe();
  }

  /**
   * Waits until this manager has applied all entries committed before it started, so that old changes emit no events.
   */
  async #start(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#modules;
    while (!signal.aborted) {
      try {
        await store.readBarrier(signal);
        this.#unsubscribe = store.subscribe((batch) => this.#take(batch));
        return;
      } catch {
        await clock.sleep(RETRY_MS, signal).catch(() => undefined);
      }
    }
  }

  #take({ events }: EventBatch): void {
    const { store, tell } = this.#modules;
    let owners: Owners | undefined;
    for (const event of events)
      for (const each of clusterEventsOf(event, store)) {
        owners ??= ownersWithRemoved(store.view(), events);
        const name = each.project ?? projectOfEvent(owners, event, each.id);
        tell({ ...each, project: name && projectIdOf(store.view(), name), key: keyOf(event) });
      }
  }
}

function clusterEventsOf(event: StoreEvent, store: Pick<Store, 'view'>): readonly ClusterEvent[] {
  if (event.table === 'volume') return volumeEvents(event, store.view());
  if (event.table === 'deployment') return stackEvents(event);
  const end = taskEndOf(event);
  if (end !== undefined) return taskEvents(end, store.view());
  const objectEvent = objectEventOf(event);
  return objectEvent === undefined ? [] : [objectEvent];
}

/** A task ends only once. Its version would differ on a manager that learns of the end from a snapshot. */
function keyOf({ table, row, previous }: StoreEvent): string {
  const stored = table === 'task' ? undefined : (row ?? previous);
  return stored && 'updatedAtMs' in stored ? `${stored.version}/${stored.updatedAtMs}` : '';
}

function taskEvents({ action, task }: TaskEnd, view: StoreView): ClusterEvent[] {
  const service = view.services.get(task.serviceId);
  if (service === undefined) return [];
  const node = task.nodeId && view.nodes.get(task.nodeId);
  const { error, container } = task.status;
  const attributes = {
    name: `${service.spec.name}.${task.slot || task.nodeId}.${task.id}`,
    ...{ 'service.id': service.id, 'service.name': service.spec.name },
    ...(node && { 'node.id': node.id, 'node.name': nodeName(node) }),
    ...(action !== 'reject' && container?.exitCode !== undefined && { exitCode: String(container.exitCode) }),
    ...(error && { error }),
    ...(task.status.fault === 'out-of-memory' && { oomKilled: 'true' }),
  };
  return [{ type: 'task', action, id: task.id, attributes, project: projectOf(view, 'service', service) }];
}

/** An object's owner is removed with it. Without that row, the event of the removal would go to the default project. */
function ownersWithRemoved({ owners }: StoreView, events: readonly StoreEvent[]): Owners {
  const before = new Map(
    events.flatMap((each) => (each.table === 'owner' ? [[each.id, each.previous]] : [])),
  );
  return { owners: { get: (key) => owners.get(key) ?? before.get(key) } };
}

function projectOfEvent(owners: Owners, event: StoreEvent, id: string): string | undefined {
  if (event.table === 'volume') return projectOfName(owners, 'volume', id);
  if (event.table === 'deployment') return projectOfName(owners, 'stack', id);
  if (!notifies('clients', event) || event.table === 'node') return undefined;
  const row = event.row ?? event.previous;
  return row && projectOf(owners, event.table, row);
}

function objectEventOf(event: StoreEvent): ObjectEvent | undefined {
  if (!notifies('clients', event)) return undefined;
  switch (event.table) {
    case 'service':
      return eventOfRow('service', event, {
        ...nameAndChanges(event, specName, serviceFacts),
        ...scalingReason(event),
      });
    case 'network':
      return isPredefined(event) ? undefined : eventOfRow('network', event, nameAndChanges(event, specName));
    case 'secret':
    case 'config':
      return eventOfRow<SecretOrConfig>(event.table, event, nameAndChanges(event, specName));
    case 'node':
      return eventOfRow('node', event, nameAndChanges(event, nodeName, nodeFacts));
  }
}

interface Rows<Row> {
  readonly id: string;
  readonly row?: Row;
  readonly previous?: Row;
}

/** Predefined networks represent the local networks of each node and do not appear in the API. */
function isPredefined({ row, previous }: Rows<Network>): boolean {
  return PREDEFINED_LABEL in ((row ?? previous)?.spec.labels ?? {});
}

/**
 * Converts a row change into an event. An object that becomes pendingDelete is reported as removed; its later deletion
 * emits no event.
 */
function eventOfRow<Row extends { readonly pendingDelete?: boolean } | Node | SecretOrConfig>(
  type: ObjectEvent['type'],
  { id, row, previous }: Rows<Row>,
  attributes: Readonly<Record<string, string>>,
): ObjectEvent | undefined {
  const existsNow = isVisible(row);
  const existedBefore = isVisible(previous);
  if (!existsNow && !existedBefore) return undefined;
  const action = !existedBefore ? 'create' : existsNow ? 'update' : 'remove';
  return { type, action, id, attributes };
}

function isVisible(row: { readonly pendingDelete?: boolean } | Node | SecretOrConfig | undefined): boolean {
  return row !== undefined && !('pendingDelete' in row && row.pendingDelete);
}

/** Returns the name and, for changed values, the old and new one, for example `replicas.old` and `replicas.new`. */
function nameAndChanges<Row>(
  { row, previous }: Rows<Row>,
  nameOf: (row: Row) => string,
  factsOf: (row: Row) => Readonly<Record<string, string | undefined>> = () => ({}),
): Record<string, string> {
  const present = row ?? previous;
  const attributes: Record<string, string> = present === undefined ? {} : { name: nameOf(present) };
  if (row === undefined || previous === undefined) return attributes;
  const before = factsOf(previous);
  for (const [key, now] of Object.entries(factsOf(row))) {
    const old = before[key];
    if (now === old) continue;
    if (old !== undefined) attributes[`${key}.old`] = old;
    if (now !== undefined) attributes[`${key}.new`] = now;
  }
  return attributes;
}

function serviceFacts(service: Service): Record<string, string | undefined> {
  const { spec } = service;
  return {
    image: spec.task.container.image,
    replicas: replicasOf(spec.mode),
    asleep: String(Boolean(service.asleep && !service.stopped)),
    stopped: String(service.stopped ?? false),
    updatestate: currentUpdateOf(service)?.state,
  };
}

/** Why the service was scaled, if its load was the reason. */
function scalingReason({ row, previous }: Rows<Service>): Record<string, string> {
  const { atMs, reason } = row?.scaling ?? {};
  return reason === undefined || atMs === previous?.scaling?.atMs ? {} : { reason };
}

function replicasOf(mode: ServiceMode): string | undefined {
  return mode.kind === 'replicated' ? String(mode.replicas) : undefined;
}

function specName({ spec }: { readonly spec: { readonly name: string } }): string {
  return spec.name;
}

function nodeName({ spec, description }: Node): string {
  return spec.name || description?.hostname || '';
}

function nodeFacts({ spec, status, manager }: Node): Record<string, string | undefined> {
  return {
    availability: spec.availability,
    role: spec.role,
    state: status.state,
    leader: manager === undefined ? undefined : String(manager.leader ?? false),
    reachability: manager?.reachability,
  };
}
