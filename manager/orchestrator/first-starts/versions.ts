import type { Service, Task } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { ranWell } from '#proto/types/verdict.ts';
import type { StoreView } from '../../store/view.ts';
import { normalTaskOf } from '../normal-spec.ts';

/* Tells whether a version of a service is new to its data. Only a new one can import into data that is in use. */

export type Version = Pick<ServiceSpec, 'name' | 'task'>;

/**
 * Whether a version has passed a rollout, or has had a healthy task with the data. The version to which a deployment under way would
 * roll back counts too, because its service may be gone with its history.
 */
export function hasRunWell(view: StoreView, version: Version, hasData: (task: Task) => boolean): boolean {
  const program = programOf(version);
  const isSame = (other: Pick<Version, 'task'>): boolean => sameValue(programOf(other), program);
  const service = view.services.byName(version.name);
  if (service !== undefined && isInHistory(view, service, isSame, hasData)) return true;
  return [...view.deployments.unfinished.all()].some(({ status }) =>
    status.changed.some(({ before }) => before?.name === version.name && isSame(before)),
  );
}

function isInHistory(
  view: StoreView,
  { id }: Service,
  isSame: (other: Pick<Version, 'task'>) => boolean,
  hasData: (task: Task) => boolean,
): boolean {
  const revisions = view.revisionsOf(id);
  if (revisions.findLast((revision) => ranWell(revision.verdict) && isSame(revision))) return true;
  const versions = new Set(revisions.filter(isSame).map(({ specVersion }) => specVersion));
  return view.tasks
    .lazyByService(id)
    .filter(({ specVersion, state }) => versions.has(specVersion) && state >= TaskState.Running)
    .some(({ task }) => wasHealthy(task) && hasData(task));
}

/** An entrypoint may go on after the kernel has killed its import. */
export function wasHealthy({ status }: Task): boolean {
  return status.startedAtMs !== undefined && status.oomKill === undefined;
}

/** Returns the settings that decide what a container does to its data. Secrets are left out, so that a rotation is never held up. */
function programOf({ task }: Pick<Version, 'task'>): unknown {
  const { image, command, args, env, mounts, configs } = normalTaskOf(task).container;
  return [image, command, args, env, mounts, configs];
}
