import { ShoalError } from '#proto/base/errors.ts';
import type { JobSchedule, Service } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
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
import { keepRevisions, maybeDropRevision, putRevision, setVerdict } from './revisions.ts';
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
  setSeenAs,
  setStopped,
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
  setSeenAs,
  setAsleep,
  setStopped,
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

/**
 * Stores a deployment. The unfinished deployments of its stack get a new version: a pass that was planned without the new
 * deployment then fails its expectation, instead of removing a secret or network that the new one needs.
 */
function putDeployment(writer: Writer, { deployment }: ChangeOf<'putDeployment'>): void {
  for (const other of writer.tables.deployments.unfinishedOf(deployment.stack))
    writer.put('deployment', other);
  const { author } = writer;
  writer.put('deployment', { ...deployment, ...(author !== undefined && { author }) });
}

function setDeploymentStatus(writer: Writer, change: ChangeOf<'setDeploymentStatus'>): void {
  writer.change('deployment', change.deploymentId, (row) => ({ ...row, status: change.status }));
}

/** Changes the runs of a scheduled job. Revisions of earlier runs are removed, unless they still have tasks. */
function setJobSchedule(writer: Writer, { serviceId, schedule }: ChangeOf<'setJobSchedule'>): void {
  const service = writer.tables.get('service', serviceId);
  if (service === undefined || sameValue(service.schedule, schedule)) return;
  const { schedule: before, ...rest } = service;
  const starts = schedule?.runs.at(-1)?.specVersion === 0;
  writer.put('service', { ...rest, ...(schedule && { schedule: withVersion(schedule, writer.version) }) });
  if (starts) putRevision(writer, { ...service, specVersion: writer.version }, service);
  for (const { specVersion } of before?.runs.slice(-1) ?? [])
    maybeDropRevision(writer, serviceId, specVersion);
}

function withVersion(schedule: JobSchedule, specVersion: number): JobSchedule {
  const runs = schedule.runs.map((run) => (run.specVersion === 0 ? { ...run, specVersion } : run));
  return { ...schedule, runs };
}

/* Changes to nodes. Each one sets only the fields that its sender is responsible for. */

/** Updates specVersion if the spec changes. Nodes stored by older releases have no specVersion and get none here. */
function putNode(writer: Writer, { node }: ChangeOf<'putNode'>): void {
  const current = writer.tables.get('node', node.id);
  const isNewSpec = current?.specVersion !== undefined && !sameValue(current.spec, node.spec);
  writer.put('node', isNewSpec ? { ...node, specVersion: writer.version } : node);
}

function allocateNode(writer: Writer, { nodeId, meshIndex }: ChangeOf<'allocateNode'>): void {
  writer.change('node', nodeId, (node) => ({ ...node, meshIndex }));
}

function setNodeStatus(writer: Writer, { nodeId, status, description }: ChangeOf<'setNodeStatus'>): void {
  writer.change('node', nodeId, (node) => ({ ...node, status, ...(description && { description }) }));
}

function setManagerStatus(writer: Writer, { nodeId, manager }: ChangeOf<'setManagerStatus'>): void {
  writer.change('node', nodeId, ({ manager: _, ...node }) =>
    manager === undefined ? node : { ...node, manager },
  );
}

function setNodeRole(
  writer: Writer,
  { nodeId, role, certificateExpiresAtMs, certificateKey }: ChangeOf<'setNodeRole'>,
): void {
  writer.change('node', nodeId, (node) => ({
    ...node,
    role,
    certificateExpiresAtMs,
    ...(certificateKey !== undefined && { certificateKey }),
  }));
}

function setNodeSpec(writer: Writer, { nodeId, spec }: ChangeOf<'setNodeSpec'>): void {
  const node = writer.tables.get('node', nodeId);
  if (node !== undefined) writer.put('node', { ...node, spec, specVersion: writer.version });
}
