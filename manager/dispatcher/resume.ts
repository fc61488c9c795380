import { type RevisionKey, revisionKey } from '#proto/types/assignments.ts';
import type { FileId, NetworkId, NodeId, ServiceId } from '#proto/types/ids.ts';
import type { EventBatch, Store, StoreView } from '../store/view.ts';
import type { DirtyRowIds, SentState } from './assignments.ts';
import { DirtyRows } from './dirty-rows.ts';
import { isIngress } from './rows.ts';
import { type ChangedRow, changedRows } from './touched.ts';

/*
 * Resumes the session of an agent that lost its manager: the agent names the state it has, and receives only the changes
 * since. Keeps a failover cheap, when thousands of agents reconnect at once. Pure.
 */

/** The state that an agent reports when it connects. */
export interface AgentState {
  readonly epoch: number;
  readonly version: number;
  readonly networks: readonly NetworkId[];
  readonly revisions: readonly RevisionKey[];
  readonly files: readonly FileId[];
}

export function sentStateOf(known: AgentState): SentState {
  return {
    version: known.version,
    networks: new Set(known.networks),
    revisions: new Map(
      known.revisions.map(({ serviceId, specVersion }) => [
        revisionKey(serviceId, specVersion),
        { serviceId, specVersion },
      ]),
    ),
    files: new Set(known.files),
  };
}

/** What one log entry may have changed for nodes. */
interface EntryRows {
  readonly version: number;
  /** The rows that concern a single node; under `undefined`, all others. */
  readonly rows: ReadonlyMap<NodeId | undefined, readonly ChangedRow[]>;
  /** Changed tasks without networks, by service; under `undefined`, those with networks. */
  readonly tasks: ReadonlyMap<ServiceId | undefined, readonly string[]>;
}

/** Finds the rows that agents have missed. Reads each log entry once for all of them; drop the object when they are back. */
export class MissedRows {
  readonly #store: Pick<Store, 'view' | 'watchFrom'>;
  /** The entries after version `#from`, up to `#to`. */
  #entries: EntryRows[] = [];
  #from = Number.POSITIVE_INFINITY;
  #to = 0;
  /** The services of these entries' tasks that have had ports in the routing mesh since. */
  readonly #ingress = new Set<ServiceId>();

  constructor(store: Pick<Store, 'view' | 'watchFrom'>) {
    this.#store = store;
  }

  /**
   * Returns the rows that may have changed for a node after this version; undefined if the store has dropped some of the events.
   * Includes every changed task that may have been an endpoint, because the store no longer shows which nodes it concerned.
   */
  since(version: number, nodeId: NodeId): DirtyRowIds | undefined {
    if (!this.#read(version)) return undefined;
    const missed = new DirtyRows();
    for (const entry of this.#entries) {
      if (entry.version <= version) continue;
      for (const key of [nodeId, undefined])
        for (const { topic, id } of entry.rows.get(key) ?? []) missed.add(topic, id, entry.version);
      for (const [serviceId, ids] of entry.tasks)
        if (serviceId === undefined || this.#ingress.has(serviceId))
          for (const id of ids) missed.add('endpoints', id, entry.version);
    }
    return missed.take();
  }

  /** Makes `#entries` hold all entries after `version`. Returns false if that is not possible. */
  #read(version: number): boolean {
    if (version >= this.#from && this.#append(this.#entries, this.#to)) return true;
    if (!this.#append([], version)) return false;
    this.#from = version;
    return true;
  }

  #append(entries: EntryRows[], after: number): boolean {
    const view = this.#store.view();
    const unsubscribe = this.#store.watchFrom(after, (batch) => void entries.push(this.#rowsOf(batch, view)));
    if (unsubscribe === undefined) return false;
    unsubscribe();
    this.#entries = entries;
    this.#to = view.version;
    return true;
  }

  #rowsOf(batch: EventBatch, view: StoreView): EntryRows {
    const tasks = new Map<ServiceId | undefined, string[]>();
    for (const event of batch.events) {
      if (event.table === 'service' && (isIngress(event.previous) || isIngress(event.row)))
        this.#ingress.add(event.id as ServiceId);
      const task = event.table === 'task' ? (event.row ?? event.previous) : undefined;
      if (task === undefined) continue;
      if (isIngress(view.services.get(task.serviceId))) this.#ingress.add(task.serviceId);
      const key = task.networks.length > 0 ? undefined : task.serviceId;
      if (!tasks.has(key)) tasks.set(key, []);
      tasks.get(key)?.push(task.id);
    }
    const rows = Map.groupBy(changedRows(batch, view), ({ scope }) =>
      scope.kind === 'node' ? scope.id : undefined,
    );
    return { version: batch.version, rows, tasks };
  }
}
