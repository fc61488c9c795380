import { ShoalError } from '#proto/base/errors.ts';
import { revisionKey } from '#proto/types/assignments.ts';
import type { Service } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import type { ChangeOf } from '../changes.ts';
import { keptSpecOf } from '../kept-spec.ts';
import { dropRevisions, keepReplaced, maybeDropRevision, putRevision } from './revisions.ts';
import { refuseTakenName } from './rows.ts';
import type { NewRow, Writer } from './writer.ts';

/** Creates or updates a service. A new spec creates a revision. Any spec wakes the service: clients wait for its tasks. */

export function putService(writer: Writer, { service: given }: ChangeOf<'putService'>): void {
  const current = writer.get('service', given.id);
  const pendingDelete = given.pendingDelete ?? current?.pendingDelete ?? false;
  const row = current
    ? awake(current)
    : { id: given.id, spec: given.spec, specVersion: writer.version, tasksMade: 0 };
  const next = withPendingDelete({ ...row, ...(given.isConfined && { isConfined: true }) }, pendingDelete);
  refuseTakenName(writer, 'service', { ...given, pendingDelete });
  if (current === undefined) create(writer, next);
  else if (sameValue(current.spec, given.spec) && !startsJob(given, current)) writer.put('service', next);
  else changeSpec(writer, current, next, given.spec);
}

/** Whether the change starts a run of a job. Every update of an unscheduled job does, even with an unchanged spec. */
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
 * Writes the service with a new spec; the current spec becomes the previous one. If the update to the current spec is
 * unfinished, `reason` is recorded as its outcome.
 */
function changeSpec(
  writer: Writer,
  current: Service,
  next: NewRow<'service'>,
  spec: ServiceSpec,
  reason?: string,
): void {
  refuseSecondSpec(writer, current);
  const { withoutRun: _, ...kept } = awake(next);
  const changed = {
    ...kept,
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

/** Returns the outcome of the update that rolled out the current spec; undefined if that spec needed no update of tasks. */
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
  const keptSpec = kept && keptSpecOf(kept);
  const spec = keptSpec ? { ...keptSpec, mode: current.spec.mode } : current.previousSpec;
  const aimed = update && { update: { ...update, targetVersion: writer.version } };
  refuseTakenName(writer, 'service', { ...current, spec });
  changeSpec(writer, current, { ...current, ...aimed }, spec, update?.message);
}

export function annotateSpec(writer: Writer, change: ChangeOf<'annotateSpec'>): void {
  const { serviceId, deployment, author, isRestart, withoutRun, update } = change;
  const service = writer.get('service', serviceId);
  if (service?.specVersion !== writer.version) return;
  writer.put('service', {
    ...service,
    ...(withoutRun && { withoutRun }),
    ...(update && { update: { ...update, targetVersion: writer.version } }),
  });
  writer.change('revision', revisionKey(serviceId, writer.version), (row) => ({
    ...row,
    ...(deployment !== undefined && { deployment }),
    ...(author !== undefined && { author }),
    ...(isRestart && { isRestart }),
  }));
}

export function allocateService(writer: Writer, { serviceId, endpoint }: ChangeOf<'allocateService'>): void {
  writer.change('service', serviceId, (service) => ({ ...service, endpoint }));
}

export function setUpdateStatus(writer: Writer, { serviceId, update }: ChangeOf<'setUpdateStatus'>): void {
  writer.change('service', serviceId, (service) => ({ ...service, update }));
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

export function setRebalancing(writer: Writer, { serviceId, on }: ChangeOf<'setRebalancing'>): void {
  const service = writer.get('service', serviceId);
  if (service === undefined || (service.rebalancing ?? false) === on) return;
  const { rebalancing: _, ...rest } = service;
  writer.put('service', on ? { ...rest, rebalancing: true } : rest);
}

export function setSeenAs(writer: Writer, { serviceId, role }: ChangeOf<'setSeenAs'>): void {
  const service = writer.get('service', serviceId);
  if (service === undefined || service.seenAs === role) return;
  const { seenAs: _, ...rest } = service;
  writer.put('service', role ? { ...rest, seenAs: role } : rest);
}

export function setAsleep(writer: Writer, { serviceId, on }: ChangeOf<'setAsleep'>): void {
  const service = writer.get('service', serviceId);
  if (service === undefined || (service.asleep ?? false) === on) return;
  writer.put('service', on ? { ...service, asleep: true } : awake(service));
}

export function setStopped(writer: Writer, { serviceId, on }: ChangeOf<'setStopped'>): void {
  const service = writer.get('service', serviceId);
  if (service === undefined || (service.stopped ?? false) === on) return;
  const { stopped: _, ...rest } = service;
  if (on) writer.put('service', { ...rest, stopped: true, ...(!isJob(rest.spec.mode) && { asleep: true }) });
  else writer.put('service', { ...awake(rest), startedAtMs: writer.atMs });
}

/** A stopped service stays asleep, so that the rotation of a secret does not start it, for example. */
function awake(service: NewRow<'service'>): NewRow<'service'> {
  const { asleep: _, ...rest } = service;
  return service.stopped ? service : rest;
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
