import { ShoalError } from '#proto/base/errors.ts';
import { mayTake } from '#proto/http/access.ts';
import type { NameKind } from '#proto/http/ownership.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { projectOf, projectOfName } from '#proto/types/access/owners.ts';
import { projectIdOf } from '#proto/types/access/project-id.ts';
import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { Service } from '#proto/types/objects.ts';
import { entryViolations, refuseViolations } from '../../orchestrator/policy/violations.ts';
import { whyReadOnly } from '../../projects/judge.ts';
import { isUnclaimed } from '../../projects/volume-names.ts';
import type { StoreView } from '../../store/view.ts';

/* The decisions behind `Ownership`, which the routes of one node ask for. */

/** Returns the project of each name; '' unless the object exists and the caller may view it. */
export function visibleProjectsOf(
  view: StoreView,
  caller: Caller,
  kind: NameKind,
  names: readonly string[],
): string[] {
  if (kind === 'project')
    return names.map((name) => (mayTake(caller, 'view', name) ? projectIdOf(view, name) : ''));
  return names.map(
    (name) => projectsUsing(view, kind, name).find((project) => mayTake(caller, 'view', project)) ?? '',
  );
}

function projectsUsing(view: StoreView, kind: Exclude<NameKind, 'project'>, name: string): string[] {
  const of = (...services: (Service | undefined)[]): string[] =>
    services.flatMap((service) => (service ? [projectOf(view, 'service', service)] : []));
  switch (kind) {
    case 'service id':
      return of(view.services.get(name as ServiceId));
    case 'service name':
      return of(view.services.byName(name));
    case 'host':
      return of(...[...view.services.withRoutes.all()].filter((service) => servesHost(service, name)));
    case 'volume':
      return isRecorded(view, name) ? [projectOfName(view, 'volume', name)] : [];
  }
}

function servesHost({ spec }: Service, host: string): boolean {
  return routesOf(spec).some(({ hosts }) => hosts.includes(host));
}

/** Other volumes of a node belong to plain containers, or are anonymous ones of any project's tasks. */
function isRecorded(view: StoreView, name: string): boolean {
  return view.volumes.get(name) !== undefined || !isUnclaimed(view, name);
}

/** Throws FORBIDDEN if the task's spec, or the one that its service has now, is outside the policy of its project. */
export function checkEntry(view: StoreView, caller: Caller, taskId: string): void {
  const task = view.tasks.get(taskId as TaskId);
  const service = task && view.services.get(task.serviceId);
  const revision = task && view.revision(task.serviceId, task.specVersion);
  const project = service && projectOf(view, 'service', service);
  if (!service || !revision || !project || !mayTake(caller, 'exec', project))
    throw new ShoalError('NOT_FOUND', `task ${taskId} not found`);
  const own = { ...service.spec, task: revision.task, labels: revision.serviceLabels ?? {} };
  const node = task.nodeId && view.nodes.get(task.nodeId);
  const subject = { view, project, caller };
  const violations = [own, service.spec].flatMap((spec) => [
    ...entryViolations(subject, spec, node),
    ...whyReadOnly(subject, spec),
  ]);
  refuseViolations(project, `commands and files in the tasks of service ${service.spec.name}`, violations);
}
