import { revisionKey } from '#proto/types/assignments.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { taskVersionOf } from '#proto/types/job-schedule.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Revision, Service, ServiceSettings } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { isTerminal } from '#proto/types/states.ts';
import { isOlder, releaseOf } from '#proto/types/version.ts';
import type { ChangeOf } from '../changes.ts';
import { haveSameContainer } from '../kept-spec.ts';
import type { NewRow, Writer } from './writer.ts';

/* Revisions of services: one for each accepted spec. Tasks refer to them, and replaced ones are kept for rollbacks. */

/** Earlier specs kept for one service. With the current spec, that makes 20. */
const REPLACED_MAX = 19;
/** Limit on the total JSON size of a service's earlier specs. A typical spec has 1 to 3 KiB, a large one up to 1.5 MiB. */
const REPLACED_BYTES_MAX = 1024 * 1024;

/**
 * Longest pause between two service changes that count as one stack deployment. `docker stack deploy` updates the services
 * one by one and queries registries in between.
 */
const DEPLOYMENT_PAUSE_MS_MAX = 60_000;

/** Enables the revision history: from now on, replaced specs are kept. */
export function keepRevisions(writer: Writer): void {
  for (const cluster of writer.tables.clusters.all())
    if (!cluster.keepsRevisions) writer.put('cluster', { ...cluster, keepsRevisions: true });
}

function keepsRevisions({ tables }: Writer): boolean {
  return tables.cluster?.keepsRevisions ?? false;
}

/** Adds the revision of the service's current spec. `replaced` is the service before the change. */
export function putRevision(
  writer: Writer,
  { id, spec, specVersion }: NewRow<'service'>,
  replaced?: Service,
): void {
  writer.put('revision', {
    serviceId: id,
    specVersion,
    task: spec.task,
    serviceName: spec.name,
    ...(spec.labels === undefined ? {} : { serviceLabels: spec.labels }),
    ...(spec.endpoint?.ports === undefined ? {} : { ports: spec.endpoint.ports }),
    ...(writer.author !== undefined && { author: writer.author }),
    ...(keepsRevisions(writer) && {
      number: nextNumber(writer, spec, replaced),
      ...maybeDeployment(writer, id, spec),
    }),
  });
}

export function setVerdict(
  writer: Writer,
  { serviceId, specVersion, verdict }: ChangeOf<'setVerdict'>,
): void {
  const row = writer.get('revision', revisionKey(serviceId, specVersion));
  if (row !== undefined) writer.putUndated('revision', { ...row, verdict });
}

/** Returns the revision number that users see. A new run of a job has the same spec, so it keeps the number. */
function nextNumber({ tables }: Writer, spec: ServiceSpec, replaced: Service | undefined): number {
  if (replaced === undefined) return 1;
  const { number = 1 } = tables.get('revision', keyOf(replaced)) ?? {};
  return sameValue(replaced.spec, spec) ? number : number + 1;
}

/**
 * Returns the number of the stack's deployment that a new spec belongs to. A new deployment begins if the last one has
 * ended, has already changed this service, or is a stored one, whose controller numbers its revisions itself.
 */
function maybeDeployment(
  { tables, atMs }: Writer,
  id: ServiceId,
  spec: ServiceSpec,
): { deployment?: number } {
  const stack = spec.labels?.[STACK_LABEL];
  if (stack === undefined) return {};
  const newest = tables.services
    .byPrefix(`${stack}_`)
    .filter((service) => service.spec.labels?.[STACK_LABEL] === stack)
    .flatMap((service) => tables.revisionsOf(service.id).at(-1) ?? []);
  const last = Math.max(0, ...newest.map(({ deployment = 0 }) => deployment));
  const stored = tables.deployments.byStack(stack).at(-1)?.number;
  if (stored !== undefined && stored >= last) return { deployment: stored + 1 };
  const its = newest.filter(({ deployment }) => deployment === last);
  const hasEnded = its.every(({ createdAtMs }) => atMs - createdAtMs > DEPLOYMENT_PAUSE_MS_MAX);
  const isRepeated = its.some(({ serviceId }) => serviceId === id);
  return { deployment: hasEnded || isRepeated ? last + 1 : last };
}

function keyOf({ id, specVersion }: Pick<Service, 'id' | 'specVersion'>): string {
  return revisionKey(id, specVersion);
}

/**
 * Adds a service's spec to the history when a new spec replaces it. `outcome` is the last status message of the update that
 * rolled out the replaced spec. Drops the oldest kept specs beyond the limits.
 */
export function keepReplaced(writer: Writer, service: Service, outcome: string | undefined): void {
  const revision = writer.tables.get('revision', keyOf(service));
  if (!keepsRevisions(writer) || revision === undefined) return;
  writer.put('revision', {
    ...revision,
    number: revision.number ?? 1,
    settings: settingsOf(service.spec),
    ...(outcome !== undefined && { outcome }),
  });
  dropOldest(writer, service.id);
}

function settingsOf({
  name: _name,
  labels: _labels,
  task: _task,
  ...settings
}: ServiceSpec): ServiceSettings {
  return settings;
}

/**
 * Drops the kept specs beyond the limits, except the one to which a failed update would roll back. The limits affect the
 * replicated state, so they must be equal in all releases.
 */
function dropOldest(writer: Writer, id: ServiceId): void {
  const kept = writer.tables.revisionsOf(id).filter(({ settings }) => settings !== undefined);
  const stableVersion = writer.tables.get('service', id)?.update?.stableVersion;
  let bytes = 0;
  for (const [index, revision] of kept.reverse().entries()) {
    bytes += JSON.stringify([revision.task, revision.settings]).length;
    if (index < REPLACED_MAX && bytes <= REPLACED_BYTES_MAX) continue;
    if (revision.specVersion === stableVersion) continue;
    const { settings: _settings, outcome: _outcome, ...rest } = revision;
    writer.put('revision', rest);
    maybeDropRevision(writer, id, revision.specVersion);
  }
}

/** Removes a revision unless it is kept for rollbacks, its service or a task refers to it, or a task takes its labels from it. */
export function maybeDropRevision(writer: Writer, serviceId: ServiceId, specVersion: number): void {
  const service = writer.tables.get('service', serviceId);
  if (service?.specVersion === specVersion || service?.previousSpecVersion === specVersion) return;
  if (service !== undefined && taskVersionOf(service) === specVersion) return;
  const key = revisionKey(serviceId, specVersion);
  const revision = writer.tables.get('revision', key);
  if (revision === undefined || revision.settings !== undefined) return;
  if (writer.tables.tasks.revisionTaskCount(serviceId, specVersion) > 0) return;
  const alike = writer.tables
    .revisionsOf(serviceId)
    .filter(({ task }) => haveSameContainer(task, revision.task));
  if (labelsOlderTasks(writer, revision, alike)) return;
  writer.remove('revision', key);
  for (const later of alike)
    if (later.specVersion > specVersion) maybeDropRevision(writer, serviceId, later.specVersion);
}

/**
 * Whether a revision is the newest of those with one container, while tasks of an earlier one still run. Their routes and
 * `pre_stop` hooks follow its labels. Managers before 0.7.0 drop it, and all managers must have the same rows.
 */
function labelsOlderTasks({ tables }: Writer, revision: Revision, alike: readonly Revision[]): boolean {
  if (alike.length < 2 || alike.at(-1)?.specVersion !== revision.specVersion) return false;
  const runs = ({ specVersion, state }: LazyTask): boolean =>
    !isTerminal(state) && alike.some((each) => each.specVersion === specVersion);
  return tables.tasks.lazyByService(revision.serviceId).some(runs) && haveAllRelease(tables, '0.7.0');
}

/** Unlike `managersRun`, requires that the managers have said so: stored logs must give the state that they gave then. */
function haveAllRelease({ nodes }: Writer['tables'], release: string): boolean {
  const releases = [...nodes.managers.all()].map(({ description }) =>
    releaseOf(description?.engine.version ?? ''),
  );
  return releases.length > 0 && releases.every((each) => each !== undefined && !isOlder(each, release));
}

/** Removes all revisions of a service that has no tasks. */
export function dropRevisions(writer: Writer, id: ServiceId): void {
  for (const { specVersion } of writer.tables.revisionsOf(id))
    writer.remove('revision', revisionKey(id, specVersion));
}
