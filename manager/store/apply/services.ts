import { ShoalError } from '#proto/base/errors.ts';
import { revisionKey } from '#proto/types/assignments.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Endpoint, Service, UpdateStatus } from '#proto/types/objects.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import type { ChangeOf } from '../changes.ts';
import { specOf } from '../kept-spec.ts';
import { sameValue } from '../same.ts';
import { dropRevisions, keepReplaced, maybeDropRevision, putRevision } from './revisions.ts';
import { refuseTakenName } from './unique-names.ts';
import type { NewRow, Writer } from './writer.ts';

/** Changes to services. A new spec creates a revision. */

export function putService(writer: Writer, { service: given }: ChangeOf<'putService'>): void {
  const current = writer.get('service', given.id);
  const pendingDelete = given.pendingDelete ?? current?.pendingDelete ?? false;
  const next = withPendingDelete(
    current ?? { id: given.id, spec: given.spec, specVersion: writer.version, tasksMade: 0 },
    pendingDelete,
  );
  if (!pendingDelete) refuseTakenName(writer, 'service', given.id, given.spec.name);
  if (current === undefined) create(writer, next);
  else if (sameValue(current.spec, given.spec) && !startsJob(given, current)) writer.put('service', next);
  else changeSpec(writer, current, next, given.spec);
}

/**
 * Whether the change starts a run of a job: every update does, also one that changes nothing, unless the job runs at
 * scheduled times.
 */
function startsJob(
  { spec, pendingDelete }: ChangeOf<'putService'>['service'],
  { schedule }: Service,
): boolean {
  return isJob(spec.mode) && schedule === undefined && !pendingDelete;
}

function withPendingDelete(service: NewRow<'service'>, pendingDelete: boolean): NewRow<'service'> {
  const { pendingDelete: _, ...rest } = service;
  return pendingDelete ? { ...rest, pendingDelete } : rest;
}

function create(writer: Writer, service: NewRow<'service'>): void {
  writer.put('service', service);
  putRevision(writer, service);
}

/**
 * Writes the service with a new spec; the current spec becomes the previous one. `reason` is why an unfinished update to
 * the current one ends.
 */
function changeSpec(
  writer: Writer,
  current: Service,
  next: NewRow<'service'>,
  spec: ServiceSpec,
  reason?: string,
): void {
  refuseSecondSpec(writer, current);
  const changed = {
    ...next,
    spec,
    specVersion: writer.version,
    previousSpec: current.spec,
    previousSpecVersion: current.specVersion,
  };
  writer.put('service', changed);
  putRevision(writer, changed, current);
  if (!sameValue(current.spec, spec)) keepReplaced(writer, current, outcomeOf(current, reason));
  if (current.previousSpecVersion !== undefined)
    maybeDropRevision(writer, current.id, current.previousSpecVersion);
}

/** Returns the last message of the update to the current spec; undefined if its tasks were not updated. */
function outcomeOf({ update, specVersion }: Service, reason: string | undefined): string | undefined {
  if (update?.targetVersion !== specVersion) return undefined;
  return update.completedAtMs === undefined ? (reason ?? update.message) : update.message;
}

/** A revision is identified by its version, so a spec can change only once in each log entry. */
function refuseSecondSpec(writer: Writer, current: Service): void {
  if (current.specVersion === writer.version)
    throw new ShoalError('OUT_OF_SEQUENCE', 'update out of sequence');
}

export function rollBackService(writer: Writer, change: ChangeOf<'rollBackService'>): void {
  const { serviceId: id, update, specVersion } = change;
  const current = writer.get('service', id);
  if (current?.previousSpec === undefined) return;
  const kept = specVersion && writer.get('revision', revisionKey(id, specVersion));
  const keptSpec = kept && specOf(kept);
  const spec = keptSpec ? { ...keptSpec, mode: current.spec.mode } : current.previousSpec;
  const aimed = update && { update: { ...update, targetVersion: writer.version } };
  if (!current.pendingDelete) refuseTakenName(writer, 'service', id, spec.name);
  changeSpec(writer, current, { ...current, ...aimed }, spec, update?.message);
}

export function allocateService(writer: Writer, id: ServiceId, endpoint: Endpoint): void {
  const service = writer.get('service', id);
  if (service !== undefined && !sameValue(service.endpoint, endpoint))
    writer.put('service', { ...service, endpoint });
}

export function setUpdateStatus(writer: Writer, id: ServiceId, update: UpdateStatus): void {
  const service = writer.get('service', id);
  if (service !== undefined && !sameValue(service.update, update))
    writer.put('service', { ...service, update });
}

export function scaleService(writer: Writer, change: ChangeOf<'scaleService'>): void {
  const { serviceId, replicas, reason } = change;
  const service = writer.get('service', serviceId);
  if (service?.spec.mode.kind !== 'replicated' || service.spec.mode.replicas === replicas) return;
  const { spec, previousSpec } = service;
  writer.put('service', {
    ...service,
    spec: withReplicas(spec, replicas),
    ...(previousSpec && { previousSpec: withReplicas(previousSpec, replicas) }),
    scaling: { atMs: writer.atMs, from: service.spec.mode.replicas, to: replicas, reason },
  });
}

function withReplicas(spec: ServiceSpec, replicas: number): ServiceSpec {
  return spec.mode.kind === 'replicated' ? { ...spec, mode: { ...spec.mode, replicas } } : spec;
}

export function setRebalancing(writer: Writer, id: ServiceId, on: boolean): void {
  const service = writer.get('service', id);
  if (service === undefined || (service.rebalancing ?? false) === on) return;
  const { rebalancing: _, ...rest } = service;
  writer.put('service', on ? { ...rest, rebalancing: true } : rest);
}

export function deleteService(writer: Writer, id: string): void {
  const service = writer.get('service', id);
  if (service === undefined) return;
  if (writer.tables.tasks.serviceTaskCount(service.id) > 0) {
    if (!service.pendingDelete) writer.put('service', { ...service, pendingDelete: true });
    return;
  }
  writer.remove('service', id);
  dropRevisions(writer, service.id);
}
