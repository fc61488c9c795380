import { type RevisionKey, revisionKey } from '#proto/types/assignments.ts';
import type { NetworkId, NodeId, SecretOrConfigId, ServiceId } from '#proto/types/ids.ts';
import type { EventBatch, Store, StoreView } from '../store/view.ts';
import { DirtyRows, neededByNode, type SentState } from './assignments.ts';
import { LatestChanges } from './latest-changes.ts';
import { isIngress } from './rows.ts';
import { type ChangedRow, changedRows } from './touched.ts';

/*
 * Resumes the session of an agent that lost its manager: the agent names the state it has, and receives only the changes
 * since. Keeps a failover cheap, when thousands of agents reconnect at once.
 */

/** The state that an agent reports when it connects. */
export interface AgentState {
  readonly epoch: number;
  readonly version: number;
  readonly networks: readonly NetworkId[];
  readonly revisions: readonly RevisionKey[];
  readonly secretsAndConfigs: readonly SecretOrConfigId[];
}

/** The state that an agent received from another manager, and the rows that may have changed since. */
export interface Resumption {
  readonly sent: SentState;
  readonly missed: DirtyRows;
}

/** How long resumed sessions share what was read of the latest log entries. */
const MISSED_KEPT_MS = 10_000;

/** Decides for each agent that connects whether it can continue from its state. */
export class Resumptions {
  readonly #store: Pick<Store, 'view' | 'watchFrom'>;
  readonly #clock: { nowMs(): number };
  readonly #latestChanges: LatestChanges;
  #missed: { readonly rows: MissedRows; readonly sinceMs: number } | undefined;

  constructor(store: Pick<Store, 'view' | 'watchFrom'>, clock: { nowMs(): number }) {
    this.#store = store;
    this.#clock = clock;
    this.#latestChanges = new LatestChanges(store.view().version);
  }

  /** Must be called after every log entry, with the rows that it may change for nodes. */
  record(rows: readonly ChangedRow[]): void {
    this.#latestChanges.record(rows, this.#store.view());
  }

  /** Returns undefined if the agent must receive everything. */
  of(nodeId: NodeId, known: AgentState): Resumption | undefined {
    const view = this.#store.view();
    if (known.epoch !== view.cluster?.epoch || known.version > view.version) return undefined;
    if (!isOnNetworks(view, nodeId, known.networks)) return undefined;
    const missed = this.#missedBy(nodeId, known);
    return missed && { sent: sentStateOf(known), missed };
  }

  /** Frees what was read for the agents of an earlier failover. */
  sweep(): void {
    if (this.#missed !== undefined && this.#clock.nowMs() - this.#missed.sinceMs >= MISSED_KEPT_MS)
      this.#missed = undefined;
  }

  #missedBy(nodeId: NodeId, { networks, version }: AgentState): DirtyRows | undefined {
    if (this.#latestChanges.isCurrent(nodeId, networks, version)) return new DirtyRows();
    this.#missed ??= { rows: new MissedRows(this.#store), sinceMs: this.#clock.nowMs() };
    return this.#missed.rows.since(version, nodeId);
  }
}

/** A node receives the keys and endpoints of the networks in its state, so the store must confirm each of them. */
function isOnNetworks(view: StoreView, nodeId: NodeId, networks: readonly NetworkId[]): boolean {
  return networks.length === 0 || neededByNode(view, nodeId).networks.isSupersetOf(new Set(networks));
}

function sentStateOf(known: AgentState): SentState {
  return {
    version: known.version,
    networks: new Set(known.networks),
    revisions: new Map(
      known.revisions.map(({ serviceId, specVersion }) => [
        revisionKey(serviceId, specVersion),
        { serviceId, specVersion },
      ]),
    ),
    secretsAndConfigs: new Set(known.secretsAndConfigs),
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
class MissedRows {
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
  since(version: number, nodeId: NodeId): DirtyRows | undefined {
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
    return missed;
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
