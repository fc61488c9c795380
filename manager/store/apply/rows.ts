import { ShoalError } from '#proto/base/errors.ts';
import type { ChangeOf } from '../changes.ts';
import { type NamedRow, NamedRows } from '../row-tables.ts';
import type { TableName } from '../schema.ts';
import type { NewRow, Writer } from './writer.ts';

/** Creates or replaces a row of any table. */
export function putRow<Table extends TableName>(writer: Writer, table: Table, row: NewRow<Table>): void {
  refuseTakenName(writer, table, row);
  writer.put(table, row);
}

/** Throws CONFLICT, with Swarm's message, if names are unique in the table and another row has the name of `row`. */
export function refuseTakenName(writer: Writer, table: TableName, row: object): void {
  const rows = writer.tables[`${table}s`];
  const { id, spec, pendingDelete } = row as NamedRow;
  if (!(rows instanceof NamedRows) || pendingDelete) return;
  const holder = rows.byName(spec.name) as NamedRow | undefined;
  if (holder === undefined || holder.id === id) return;
  throw new ShoalError(
    'CONFLICT',
    `name conflicts with an existing object: ${table} ${spec.name} already exists`,
  );
}

export function allocateNetwork(writer: Writer, { networkId, vni, ipam }: ChangeOf<'allocateNetwork'>): void {
  writer.change('network', networkId, (network) => ({ ...network, ipam, ...(vni !== undefined && { vni }) }));
}

/** Stores the address of an attachment that has none yet. */
export function allocateAttachment(writer: Writer, change: ChangeOf<'allocateAttachment'>): void {
  writer.change('attachment', change.attachmentId, (row) => ({
    ...row,
    address: row.address ?? change.address,
  }));
}
