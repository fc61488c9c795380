import type { ChangedService, Deployment } from '#proto/types/deployment.ts';
import { isJob } from '#proto/types/specs.ts';
import { filesImageAt, filesMountsOf } from '#proto/types/volumes/mounted-images.ts';
import { isLost } from '../../orchestrator/slots.ts';
import { isOnNode } from '../../orchestrator/volumes/bindings.ts';
import type { StoreView } from '../../store/view.ts';
import { busyUntilMs } from './spared.ts';
import { STOP_WAIT_MS_MAX, type Step, type StepInput, withStatus } from './step.ts';

/*
 * A migration that a rollback leaves to finish may read the project's files at any time. With the earlier ones it would do other
 * work than it began, and still exit with 0. So its directories keep the new files until it has ended.
 */

/** Marks the services whose new files other tasks must not replace yet. */
export function withFileHolders(input: StepInput, step: Step): Step {
  const { status } = step;
  if (status.stage !== 'going-back' || status.result !== undefined) return step;
  const next = withStatus(input, status);
  const changed = status.changed.map(({ holdsFiles: _, ...entry }) => {
    const holds = usesFilesUntilMs(next, entry) > input.nowMs;
    return holds ? { ...entry, holdsFiles: true } : entry;
  });
  return { ...step, status: { ...status, changed } };
}

/** Returns until when a service keeps its new spec, because its old version would get the new files; 0 if it does not. */
export function filesHeldUntilMs(input: StepInput, entry: ChangedService): number {
  const sharers = sharersOf(input.view, input.deployment, entry);
  return Math.max(0, ...sharers.map((other) => usesFilesUntilMs(input, other)));
}

/** Returns until when the tasks of a service may work with the project's files. */
function usesFilesUntilMs(input: StepInput, entry: ChangedService): number {
  const busyMs = volumesOf(input.view, entry).length === 0 ? 0 : busyUntilMs(input, entry);
  return Math.max(busyMs, jobStopsAtMs(input, entry));
}

/** Returns until when a job that the deployment stops may go on with the project's files, as in its grace period; 0 if it does not. */
export function jobStopsAtMs({ view, deployment }: StepInput, entry: ChangedService): number {
  if (entry.action !== 'run' || entry.isLeft || volumesOf(view, entry).length === 0) return 0;
  const runs = view.tasks
    .lazyByService(entry.serviceId)
    .some((task) => isOnNode(task) && !isLost(task, view.nodes));
  return runs ? Math.max(entry.atMs, deployment.status.stageSinceMs) + STOP_WAIT_MS_MAX : 0;
}

/** Returns the service for which the rollback of another one waits. */
export function fileHolderOf(
  view: StoreView,
  deployment: Deployment,
  entry: ChangedService,
): ChangedService | undefined {
  return sharersOf(view, deployment, entry).find(({ holdsFiles }) => holdsFiles);
}

/** Returns the other changed services with a volume in which the old version of a service needs other files. A job starts no task. */
function sharersOf(
  view: StoreView,
  { status }: Deployment,
  { name, before }: ChangedService,
): ChangedService[] {
  const present = view.services.byName(name)?.spec;
  if (before === undefined || present === undefined || isJob(before.mode)) return [];
  const volumes = filesMountsOf(before.task)
    .filter((mount) => filesImageAt(before.task, mount) !== filesImageAt(present.task, mount))
    .map(({ source }) => source);
  return status.changed.filter(
    (other) => other.name !== name && volumesOf(view, other).some((each) => volumes.includes(each)),
  );
}

function volumesOf(view: StoreView, { serviceId }: ChangedService): string[] {
  const service = view.services.get(serviceId);
  return service === undefined ? [] : filesMountsOf(service.spec.task).flatMap(({ source }) => source ?? []);
}
