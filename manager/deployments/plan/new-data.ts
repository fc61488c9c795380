import type { ChangedService } from '#proto/types/deployment.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { listens } from '../../orchestrator/first-starts/judge.ts';
import { isFirstWithData, keepsData, writtenDataOf } from '../../orchestrator/lifecycle.ts';
import { presentService } from '../../orchestrator/plan-difference.ts';
import { isStep } from '../../orchestrator/roles.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import { withPrerequisites } from '../../orchestrator/steps.ts';
import { hindersRollback } from './conflicts.ts';
import { newService, stopsTasks, workingTasksOf, workMsMaxOf } from './spared.ts';
import type { TransitionInput } from './transition.ts';

/* Decides which services a rollback leaves in their new version, because they may be filling new data. */

/**
 * Whether a service may be filling a volume or directory that the stack did not have. A passed health check does not prove the opposite:
 * `pg_isready` accepts the temporary server of an import. An open port does, so such a service yields to an old version.
 */
export function mayFillData(input: TransitionInput, entry: ChangedService): boolean {
  const { view, deployment } = input;
  const service = presentService(view, entry.serviceId);
  if (service === undefined || !keepsData(view, service)) return false;
  const oldSpecs = oldSpecsOf(input);
  const oldData = oldSpecs.flatMap(writtenDataOf);
  const oldSlots = entry.before?.mode.kind === 'replicated' ? entry.before.mode.replicas : undefined;
  const hasNewData = ({ slot }: Task): boolean =>
    writtenDataOf(service.spec).some(
      (name) => !oldData.includes(name) || (name.includes('{{') && slot > (oldSlots ?? slot)),
    );
  const yields =
    entry.before !== undefined ||
    (routesOf(service.spec).length > 0 && oldSpecs.some((spec) => routesOf(spec).length > 0)) ||
    deployment.status.changed.some(({ before }) => before && hindersRollback(input, service, before));
  return workingTasksOf(input, service).some(
    (task) => hasNewData(task) && isFirstWithData(view, task) && !(yields && listens(task)),
  );
}

/** Returns the specs that the stack had before the deployment. */
function oldSpecsOf({ view, deployment: { stack, status } }: TransitionInput): ServiceSpec[] {
  const written = status.changed.filter(({ action }) => action !== 'restart');
  const others = servicesOfStack(view, stack).filter(
    ({ spec }) => !written.some(({ name }) => name === spec.name),
  );
  return [...written.flatMap(({ before }) => before ?? []), ...others.map(({ spec }) => spec)];
}

/** Returns the entry of a service whose new tasks are stopped now, marked if that may leave data half written. */
export function markedIfCutShort(
  input: TransitionInput,
  entry: ChangedService,
  service: Service,
): ChangedService {
  const { view, deployment } = input;
  const { failure } = deployment.status;
  const failed =
    failure?.service === entry.name && failure.task ? view.tasks.get(failure.task.id)?.status : undefined;
  // Its node or its update may have stopped the failed task already.
  const wasStarting =
    failed !== undefined &&
    failed.startedAtMs === undefined &&
    (failed.fault === 'unhealthy' || failed.state === TaskState.Starting);
  const works = (task: Task): boolean =>
    task.status.state >= TaskState.Starting && workMsMaxOf(view, service, task) > 0;
  const isCutShort =
    (wasStarting && keepsData(view, service)) ||
    (stopsTasks(entry, service) && workingTasksOf(input, service).some(works));
  return isCutShort ? { ...entry, isCutShort } : entry;
}

/** Returns the services that a rollback does not remove: those with new data, the steps that load it, and what they all need. */
export function stayingServices(input: TransitionInput): ReadonlySet<string> {
  const { view, deployment } = input;
  const { changed, failure } = deployment.status;
  const kept = changed
    .filter((entry) => entry.isKept || (newService(input, entry) && mayFillData(input, entry)))
    .flatMap(({ serviceId }) => presentService(view, serviceId) ?? []);
  const steps = changed
    .flatMap((entry) => newService(input, entry) ?? [])
    .filter((service) => isStep(service) && workingTasksOf(input, service).length > 0)
    .filter((service) => !withPrerequisites(view, [service]).isDisjointFrom(new Set(kept)));
  const staying = [...withPrerequisites(view, [...kept, ...steps])].filter(
    (service) => service.spec.name !== failure?.service || kept.includes(service),
  );
  return new Set(staying.map(({ spec }) => spec.name));
}
