import type { Deployment } from '#proto/types/deployment.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import { portNameOf, watchedPortsOf } from '#proto/types/lifecycle.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { TaskState } from '#proto/types/states.ts';
import { keepsData } from '../../orchestrator/lifecycle.ts';
import type { StoreView } from '../../store/view.ts';

/* The warnings with which a successful deployment ends. */

/** A task that runs or has succeeded has only warnings in its `error`. One task stands for each service. */
export function taskWarningsOf(view: StoreView, { status }: Deployment): string[] {
  return status.changed.flatMap(({ name, action }) => {
    const service = view.services.byName(name);
    const isWell = ({ state, specVersion }: LazyTask): boolean =>
      specVersion === service?.specVersion && (state === TaskState.Running || state === TaskState.Complete);
    const task = service && view.tasks.lazyByService(service.id).find(isWell)?.task;
    const warnings = task
      ? [
          task.status.error?.replace(/^WARNING: /, ''),
          closedPortsWarning(view, task),
          action === 'create' && crashWarning(view, service, task),
        ]
      : [];
    return warnings.flatMap((warning) => (warning ? `${name}: ${warning}` : []));
  });
}

function closedPortsWarning(view: StoreView, { serviceId, specVersion, status }: Task): string | undefined {
  const revision = view.revision(serviceId, specVersion);
  if (revision === undefined || status.openPorts === undefined || status.state !== TaskState.Running)
    return undefined;
  const closed = new Set(watchedPortsOf(revision).map(portNameOf)).difference(new Set(status.openPorts));
  return closed.size === 0
    ? undefined
    : `nothing listens on port ${[...closed].join(', ')} yet. If that lasts, compare "ports" with "shoal logs ${revision.serviceName}"`;
}

/** A service with dependencies often exits until they answer, before it has written anything. */
function crashWarning(view: StoreView, service: Service, task: Task): string | undefined {
  const hasCrashed =
    task.attempt && view.tasks.lazyByService(service.id).some(({ state }) => state === TaskState.Failed);
  if (!hasCrashed || !keepsData(view, service) || settingsOf(service.spec).dependsOn) return undefined;
  return `it crashed in its first start, so its data may be incomplete. If "shoal logs ${service.spec.name}" shows a failed import, correct that, and begin again with "shoal volume reset"`;
}
