import { revisionKey } from '#proto/types/assignments.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Cluster, Revision } from '#proto/types/objects.ts';
import { perTable, type RowOf, type RowsOf, SCHEMA, TABLES, type TableName } from './schema.ts';

/** Returns the key of a row in its table. Events and expectations use the same key. */
export function keyOf<Table extends TableName>(table: Table, row: RowOf<Table>): string {
  if (table !== 'revision') return (row as RowOf<Exclude<TableName, 'revision'>>).id;
  const { serviceId, specVersion } = row as Revision;
  return revisionKey(serviceId, specVersion);
}

/** The methods that the classes of all tables have. */
interface Rows<Row> {
  get(key: string): Row | undefined;
  all(): Iterable<Row>;
  put(key: string, row: Row): void;
  remove(key: string): void;
  copy(): Rows<Row>;
}

type RowsByTable = Readonly<Record<TableName, Rows<unknown>>>;
type RowsByProperty = { readonly [Table in TableName as `${Table}s`]: RowsOf<Table> };

const PROPERTIES = perTable((table) => `${table}s`);

/** A base class with a property for each table, named in the plural: `nodes`, `services` and so on. */
const TableProperties = class {
  constructor(rows: RowsByTable) {
    for (const table of TABLES) Reflect.set(this, PROPERTIES[table], rows[table]);
  }
} as new (
  rows: RowsByTable,
) => RowsByProperty;

/** The complete state of the store. Log entries change it; views are copies of it. */
export class Tables extends TableProperties {
  readonly #rows: RowsByTable;

  /** Creates empty tables or, with `from`, an object that shares the rows of `from` without copying them. */
  constructor(from: Tables | RowsByTable = perTable((table) => new SCHEMA[table].rows())) {
    const rows = from instanceof Tables ? from.#rows : from;
    super(rows);
    this.#rows = rows;
  }

  /** Copies the tables in O(1). Later changes to the original or the copy do not affect the other. */
  copy(): Tables {
    return new Tables(perTable((table) => this.#rows[table].copy()));
  }

  get cluster(): Cluster | undefined {
    return this.clusters.first();
  }

  revision(serviceId: ServiceId, specVersion: number): Revision | undefined {
    return this.revisions.get(revisionKey(serviceId, specVersion));
  }

  /** Returns the revisions of a service, the oldest first. */
  revisionsOf(serviceId: ServiceId): readonly Revision[] {
    return this.revisions.byService(serviceId);
  }

  get<Table extends TableName>(table: Table, key: string): RowOf<Table> | undefined {
    return this.#rows[table].get(key) as RowOf<Table> | undefined;
  }

  all<Table extends TableName>(table: Table): Iterable<RowOf<Table>> {
    return this.#rows[table].all() as Iterable<RowOf<Table>>;
  }

  /** Adds or replaces a row. It must be frozen. */
  put<Table extends TableName>(table: Table, row: RowOf<Table>): void {
    this.#rows[table].put(keyOf(table, row), row);
  }

  remove(table: TableName, key: string): void {
    this.#rows[table].remove(key);
  }
}
