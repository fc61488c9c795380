import { AUTOMATIC } from '#proto/types/access/audit.ts';
import type { ChangedService } from '#proto/types/deployment.ts';
import { isScheduled } from '#proto/types/job-schedule.ts';
import type { Service } from '#proto/types/objects.ts';
import { isJob, type Mount, type ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { filesImageAt } from '#proto/types/volumes/mounted-images.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import { specWriteChanges } from '../../orchestrator/updates/spec-writes.ts';
import { rollbackStatus } from './going-back.ts';
import type { Step, StepInput } from './step.ts';
import { withEntries } from './writes.ts';

/*
 * A directory of the project gets its files when a task starts. If a rollback starts none, as after a failed migration, the old
 * tasks would go on with the new files.
 */

/** Restarts a service that the deployment was going to replace anyway, if one of its directories still has the new files. */
export function restartForEarlierFiles(input: StepInput): Step | undefined {
  const { view, deployment, nowMs } = input;
  const service = servicesOfStack(view, deployment.stack).find(
    (each) =>
      mayRestart(input, each) &&
      each.spec.task.container.mounts?.some(
        (mount) => gotNewFiles(input, each, mount) && !gotEarlierFiles(input, mount),
      ),
  );
  if (service === undefined) return undefined;
  const { id: serviceId, spec } = service;
  const forced = { ...spec, task: { ...spec.task, forceUpdate: (spec.task.forceUpdate ?? 0) + 1 } };
  const update = rollbackStatus(input, service, spec);
  const entry: ChangedService = { name: spec.name, serviceId, action: 'update', atMs: nowMs, before: spec };
  return {
    status: { ...deployment.status, changed: withEntries(deployment.status.changed, [entry]) },
    changes: specWriteChanges(serviceId, forced, {
      deployment: deployment.number,
      author: AUTOMATIC,
      update,
    }),
  };
}

/** Each service is restarted at most once. */
function mayRestart(input: StepInput, { id, spec, stopped }: Service): boolean {
  const { before = spec, isLeft, wasStopped } = entryOf(input, spec.name) ?? {};
  if (isJob(spec.mode) || stopped || wasStopped || isLeft) return false;
  const runs = input.view.tasks.byService(id).some(({ status }) => status.state === TaskState.Running);
  return runs && before.task.forceUpdate === spec.task.forceUpdate;
}

function gotNewFiles(input: StepInput, { spec }: Service, mount: Mount): boolean {
  const { services } = input.deployment.spec;
  const wanted = services.find(({ name }) => name === spec.name);
  const image = wanted && filesImageAt(wanted.task, mount);
  if (image === undefined || image === filesImageAt(spec.task, mount)) return false;
  return services.some((each) => filesImageAt(each.task, mount) === image && hasStarted(input, each));
}

function hasStarted(input: StepInput, wanted: ServiceSpec): boolean {
  const entry = entryOf(input, wanted.name);
  if (entry === undefined || entry.isPending || isScheduled(wanted)) return false;
  return entry.action !== 'update' || !isJob(wanted.mode);
}

function gotEarlierFiles(input: StepInput, mount: Mount): boolean {
  const { view, deployment } = input;
  return servicesOfStack(view, deployment.stack)
    .filter(({ spec }) => filesImageAt(spec.task, mount) !== undefined && !entryOf(input, spec.name)?.isLeft)
    .flatMap(({ id }) => view.tasks.byService(id))
    .some(
      ({ createdAtMs, status }) =>
        createdAtMs >= deployment.status.stageSinceMs && status.state === TaskState.Running,
    );
}

function entryOf({ deployment }: StepInput, name: string): ChangedService | undefined {
  return deployment.status.changed.find((entry) => entry.name === name);
}
