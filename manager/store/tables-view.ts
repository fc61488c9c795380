import { revision as revisionConverter } from '#proto/convert/service.ts';
import { revisionKey } from '#proto/types/assignments.ts';
import type { ClusterId, NetworkId, SecretOrConfigId, ServiceId } from '#proto/types/ids.ts';
import type { Cluster, Network, Revision, SecretOrConfig } from '#proto/types/objects.ts';
import type { Need } from '#proto/types/version.ts';
import { applyTransaction } from './apply/transaction.ts';
import type { Change } from './changes.ts';
import type { Tables } from './tables.ts';
import type {
  AttachmentTable,
  Draft,
  NamedTable,
  NodeTable,
  ServiceTable,
  StoreEvent,
  StoreView,
  TableView,
  TaskTable,
} from './view.ts';

/** A view of the tables at one version. The caller must not change `tables` afterwards. */
export class TablesView implements StoreView {
  readonly version: number;
  protected readonly tables: Tables;
  #cached: Map<() => object, object> | undefined;

  constructor(tables: Tables, version: number) {
    this.tables = tables;
    this.version = version;
  }

  get cluster(): Cluster | undefined {
    return this.tables.cluster;
  }

  get clusters(): TableView<ClusterId, Cluster> {
    return this.tables.clusters;
  }

  get nodes(): NodeTable {
    return this.tables.nodes;
  }

  get services(): ServiceTable {
    return this.tables.services;
  }

  get networks(): NamedTable<NetworkId, Network> {
    return this.tables.networks;
  }

  get secrets(): NamedTable<SecretOrConfigId, SecretOrConfig> {
    return this.tables.secrets;
  }

  get configs(): NamedTable<SecretOrConfigId, SecretOrConfig> {
    return this.tables.configs;
  }

  get attachments(): AttachmentTable {
    return this.tables.attachments;
  }

  get tasks(): TaskTable {
    return this.tables.tasks;
  }

  revision(serviceId: ServiceId, specVersion: number): Revision | undefined {
    return this.tables.get('revision', revisionKey(serviceId, specVersion));
  }

  revisionsOf(serviceId: ServiceId): readonly Revision[] {
    return this.tables.revisionsOf(serviceId);
  }

  needOf(revision: Revision): Need | undefined {
    return revisionConverter.needOf?.(revision);
  }

  cached<T extends object>(make: () => T): T {
    this.#cached ??= new Map();
    const value = this.#cached.get(make) ?? make();
    this.#cached.set(make, value);
    return value as T;
  }
}

/** A view that applies changes to its own copy of the tables, with the same code as the log. */
export class TablesDraft extends TablesView implements Draft {
  readonly #atMs: number;

  constructor(tables: Tables, version: number, atMs: number) {
    super(tables.cacheServiceTasks(), version);
    this.#atMs = atMs;
  }

  apply(...changes: readonly Change[]): readonly StoreEvent[] {
    const transaction = { atMs: this.#atMs, expects: [], changes };
    const outcome = applyTransaction(this.tables, transaction, this.version + 1);
    if ('refused' in outcome) throw outcome.refused;
    return outcome.events;
  }
}
