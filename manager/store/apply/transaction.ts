import { ShoalError } from '#proto/base/errors.ts';
import type { Service } from '#proto/types/objects.ts';
import type { Change, ChangeOf, Expectation, Transaction } from '../changes.ts';
import type { Tables } from '../tables.ts';
import type { StoreEvent } from '../view.ts';
import { allocateAttachment } from './attachments.ts';
import { putSecretOrConfig } from './files.ts';
import { setJobSchedule } from './job-schedules.ts';
import { allocateNetwork, putNetwork } from './networks.ts';
import { allocateNode, putNode, setManagerStatus, setNodeRole, setNodeSpec, setNodeStatus } from './nodes.ts';
import { keepRevisions } from './revisions.ts';
import {
  allocateService,
  deleteService,
  putService,
  rollBackService,
  scaleService,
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
import { Writer } from './writer.ts';

/** The events of an applied transaction, or the error that refused it. */
export type Outcome = { readonly events: readonly StoreEvent[] } | { readonly refused: ShoalError };

/**
 * Applies a transaction completely or not at all. `version` is the index of its log entry. Deterministic: on every
 * manager the same tables and transaction result in the same rows.
 */
export function applyTransaction(tables: Tables, transaction: Transaction, version: number): Outcome {
  if (!transaction.expects.every((expected) => holds(tables, expected)))
    return { refused: new ShoalError('OUT_OF_SEQUENCE', 'update out of sequence') };
  const writer = new Writer(tables, version, transaction.atMs);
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
  putCluster: (writer, { cluster }) => writer.put('cluster', cluster),
  putNode,
  putService,
  putNetwork,
  putSecret: (writer, { secret }) => putSecretOrConfig(writer, 'secret', secret),
  putConfig: (writer, { config }) => putSecretOrConfig(writer, 'config', config),
  putAttachment: (writer, { attachment }) => writer.put('attachment', attachment),
  allocateAttachment,
  createTask,
  allocateTask: (writer, { taskId, networks }) => allocateTask(writer, taskId, networks),
  assignTask: (writer, { taskId, nodeId }) => assignTask(writer, taskId, nodeId),
  setDesired: (writer, { taskId, desired }) => setDesired(writer, taskId, desired),
  setTaskStatus: (writer, { taskId, status }) => setTaskStatus(writer, taskId, status),
  releaseTask: (writer, { taskId }) => releaseTask(writer, taskId),
  allocateService: (writer, { serviceId, endpoint }) => allocateService(writer, serviceId, endpoint),
  setUpdateStatus: (writer, { serviceId, update }) => setUpdateStatus(writer, serviceId, update),
  rollBackService,
  scaleService,
  setRebalancing: (writer, { serviceId, on }) => setRebalancing(writer, serviceId, on),
  setJobSchedule,
  allocateNetwork,
  allocateNode: (writer, { nodeId, meshIndex }) => allocateNode(writer, nodeId, meshIndex),
  setNodeStatus,
  setManagerStatus: (writer, { nodeId, manager }) => setManagerStatus(writer, nodeId, manager),
  setNodeRole,
  setNodeSpec,
  keepRevisions,
  shiftTimes,
  delete: (writer, { table, id }) => deleteRow(writer, table, id),
};

function applyChange(writer: Writer, change: Change): void {
  const apply = APPLY[change.kind] as (writer: Writer, change: Change) => void;
  apply(writer, change);
}

function deleteRow(writer: Writer, table: ChangeOf<'delete'>['table'], id: string): void {
  if (table === 'service') deleteService(writer, id);
  else if (table === 'task') deleteTask(writer, id);
  else writer.remove(table, id);
}
