import type { TaskPage } from '#proto/gen/shoal.ts';
import { revisionKey } from '#proto/types/assignments.ts';
import type { ClusterId, NetworkId, SecretOrConfigId, ServiceId } from '#proto/types/ids.ts';
import type {
  Cluster,
  ContainerAttachment,
  Network,
  Node,
  Revision,
  SecretOrConfig,
  Service,
  Task,
} from '#proto/types/objects.ts';
import type { TableName } from './changes.ts';
import { AttachmentRows, NamedRows, NodeRows, RevisionRows, RowTable, ServiceRows } from './row-tables.ts';
import type { PageLoader } from './tasks/page-loader.ts';
import { TaskRows } from './tasks/task-rows.ts';
import type { AttachmentTable, NamedTable, NodeTable, ServiceTable, TableView, TaskTable } from './view.ts';

/* All tables. Other files read them as TableViews, and put and remove complete, frozen rows. */

export interface TableRows {
  readonly cluster: Cluster;
  readonly node: Node;
  readonly service: Service;
  readonly network: Network;
  readonly revision: Revision;
  readonly task: Task;
  readonly secret: SecretOrConfig;
  readonly config: SecretOrConfig;
  readonly attachment: ContainerAttachment;
}

/** All tables in the order of snapshots. */
export const TABLES: readonly TableName[] = [
  'cluster',
  'node',
  'service',
  'network',
  'revision',
  'task',
  'secret',
  'config',
  'attachment',
];

/** Returns the key of a row in its table. Events and expectations use the same key. */
export function keyOf<Table extends TableName>(table: Table, row: TableRows[Table]): string {
  if (table !== 'revision') return (row as Exclude<TableRows[TableName], Revision>).id;
  const { serviceId, specVersion } = row as Revision;
  return revisionKey(serviceId, specVersion);
}

/** The methods that all row tables have in common. */
interface WritableTable<Row> extends TableView<string, Row> {
  put(key: string, row: Row): void;
  remove(key: string): void;
}

interface AllTables {
  readonly cluster: RowTable<ClusterId, Cluster>;
  readonly node: NodeRows;
  readonly service: ServiceRows;
  readonly network: NamedRows<NetworkId, Network>;
  readonly revision: RevisionRows;
  readonly task: TaskRows;
  readonly secret: NamedRows<SecretOrConfigId, SecretOrConfig>;
  readonly config: NamedRows<SecretOrConfigId, SecretOrConfig>;
  readonly attachment: AttachmentRows;
}

function emptyTables(): AllTables {
  return {
    cluster: new RowTable(),
    node: new NodeRows(),
    service: new ServiceRows(),
    network: new NamedRows(),
    revision: new RevisionRows(),
    task: new TaskRows(),
    secret: new NamedRows(),
    config: new NamedRows(),
    attachment: new AttachmentRows(),
  };
}

/** The complete state of the store. Log entries change it; views are copies of it. */
export class Tables {
  readonly #tables: AllTables;

  constructor(tables: AllTables = emptyTables()) {
    this.#tables = tables;
  }

  /** Copies the tables in O(1). Later changes to the original or the copy do not affect the other. */
  copy(): Tables {
    const { cluster, node, service, network, revision, task, secret, config, attachment } = this.#tables;
    return new Tables({
      cluster: cluster.copy(),
      node: node.copy(),
      service: service.copy(),
      network: network.copy(),
      revision: revision.copy(),
      task: task.copy(),
      secret: secret.copy(),
      config: config.copy(),
      attachment: attachment.copy(),
    });
  }

  /** Caches the results of tasks.byService(), for drafts that ask for the same services repeatedly. */
  cacheServiceTasks(): this {
    this.#tables.task.cacheServices();
    return this;
  }

  get cluster(): Cluster | undefined {
    return this.#tables.cluster.first();
  }

  get clusters(): TableView<ClusterId, Cluster> {
    return this.#tables.cluster;
  }

  get nodes(): NodeTable {
    return this.#tables.node;
  }

  get services(): ServiceTable {
    return this.#tables.service;
  }

  get networks(): NamedTable<NetworkId, Network> {
    return this.#tables.network;
  }

  get secrets(): NamedTable<SecretOrConfigId, SecretOrConfig> {
    return this.#tables.secret;
  }

  get configs(): NamedTable<SecretOrConfigId, SecretOrConfig> {
    return this.#tables.config;
  }

  get attachments(): AttachmentTable {
    return this.#tables.attachment;
  }

  get tasks(): TaskTable {
    return this.#tables.task;
  }

  /** Returns all tasks as pages of a snapshot. */
  taskPages(): Iterable<TaskPage> {
    return this.#tables.task.pages();
  }

  /** Returns a loader that fills the empty task table from the pages of a snapshot. */
  taskLoader(): PageLoader {
    return this.#tables.task.loader();
  }

  /** Returns the revisions of a service, the oldest first. */
  revisionsOf(serviceId: ServiceId): readonly Revision[] {
    return this.#tables.revision.byService(serviceId);
  }

  /** Returns the number of tasks that run this revision. */
  revisionTaskCount(serviceId: ServiceId, specVersion: number): number {
    return this.#tables.task.revisionTaskCount(serviceId, specVersion);
  }

  get<Table extends TableName>(table: Table, key: string): TableRows[Table] | undefined {
    return this.#table(table).get(key);
  }

  all<Table extends TableName>(table: Table): Iterable<TableRows[Table]> {
    return this.#table(table).all();
  }

  /** Adds or replaces a row. It must be frozen. */
  put<Table extends TableName>(table: Table, row: TableRows[Table]): void {
    this.#table(table).put(keyOf(table, row), row);
  }

  remove(table: TableName, key: string): void {
    this.#table(table).remove(key);
  }

  #table<Table extends TableName>(table: Table): WritableTable<TableRows[Table]> {
    return this.#tables[table] as unknown as WritableTable<TableRows[Table]>;
  }
}
