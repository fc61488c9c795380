import { ShoalError } from '#proto/base/errors.ts';
import type { Service } from '#proto/types/objects.ts';
import {
  type Change,
  type ChangeOf,
  type Expectation,
  type PutTable,
  perPut,
  type Transaction,
} from '../changes.ts';
import type { Tables } from '../tables.ts';
import type { StoreEvent } from '../view.ts';
import { putDeployment, setDeploymentStatus } from './deployments.ts';
import { setJobSchedule } from './job-schedules.ts';
import { allocateNode, putNode, setManagerStatus, setNodeRole, setNodeSpec, setNodeStatus } from './nodes.ts';
import { keepRevisions, setVerdict } from './revisions.ts';
import { allocateAttachment, allocateNetwork, putRow } from './rows.ts';
import {
  allocateService,
  annotateSpec,
  deleteService,
  putService,
  rollBackService,
  scaleService,
  setAsleep,
  setRebalancing,
  setUpdateStatus,
} from './services.ts';
import {
  allocateTask,
  assignTask,
  createTask,
  deleteTask,
  releaseTask,
  setDesired,
  setTaskStatus,
} from './tasks.ts';
import { shiftTimes } from './times.ts';
import { type NewRow, Writer } from './writer.ts';

/** The events of an applied transaction, or the error that refused it. */
export type Outcome = { readonly events: readonly StoreEvent[] } | { readonly refused: ShoalError };

/**
 * Applies a transaction completely or not at all. `version` is the index of its log entry. Deterministic: on every
 * manager the same tables and transaction result in the same rows.
 */
export function applyTransaction(tables: Tables, transaction: Transaction, version: number): Outcome {
  if (!transaction.expects.every((expected) => holds(tables, expected)))
    return { refused: new ShoalError('OUT_OF_SEQUENCE', 'update out of sequence') };
  const writer = new Writer(tables, version, transaction);
  try {
    for (const change of transaction.changes) applyChange(writer, change);
  } catch (error) {
    if (!(error instanceof ShoalError)) throw error;
    writer.undo();
    return { refused: error };
  }
  return { events: writer.finish() };
}

function holds(tables: Tables, { table, id, version }: Expectation): boolean {
  const row = tables.get(table, id);
  if (row === undefined) return version === 0;
  if (table !== 'service') return row.version === version;
  return (row as Service).specVersion <= version && version <= row.version;
}

/** The function that applies each kind of change. */
const APPLY: { readonly [Kind in Change['kind']]: (writer: Writer, change: ChangeOf<Kind>) => void } = {
  ...perPut(
    (table) => (writer: Writer, put: object) =>
      putRow(writer, table, Reflect.get(put, table) as NewRow<PutTable>),
  ),
  putNode,
  putService,
  putDeployment,
  setDeploymentStatus,
  allocateAttachment,
  createTask,
  allocateTask,
  assignTask,
  setDesired,
  setTaskStatus,
  releaseTask,
  allocateService,
  setUpdateStatus,
  setVerdict,
  rollBackService,
  annotateSpec,
  scaleService,
  setRebalancing,
  setAsleep,
  setJobSchedule,
  allocateNetwork,
  allocateNode,
  setNodeStatus,
  setManagerStatus,
  setNodeRole,
  setNodeSpec,
  keepRevisions,
  shiftTimes,
  delete: deleteRow,
};

function applyChange(writer: Writer, change: Change): void {
  const apply = APPLY[change.kind] as (writer: Writer, change: Change) => void;
  apply(writer, change);
}

function deleteRow(writer: Writer, { table, id }: ChangeOf<'delete'>): void {
  if (table === 'service') deleteService(writer, id);
  else if (table === 'task') deleteTask(writer, id);
  else writer.remove(table, id);
}
