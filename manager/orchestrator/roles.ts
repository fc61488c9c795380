import { RESTART_DEFAULTS } from '#proto/types/defaults.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { Role, Service } from '#proto/types/objects.ts';
import { followsCompose, settingsOf } from '#proto/types/settings/read.ts';
import { isJob, type RestartPolicy, type ServiceSpec, type TaskSpec } from '#proto/types/specs.ts';

/* The one definition of steps, servers and workers, from what a spec declares and what nodes have observed. */

type Subject = Pick<Service, 'spec' | 'seenAs'>;

export function roleOf(service: Subject): Role {
  if (isDeclaredStep(service)) return 'step';
  if (isServer(service)) return 'server';
  return service.seenAs === 'step' && mayEnd(service) ? 'step' : 'worker';
}

export function isStep(service: Subject): boolean {
  return roleOf(service) === 'step';
}

function isDeclaredStep(service: Subject): boolean {
  const { spec } = service;
  return (
    isJob(spec.mode) ||
    (followsCompose(spec) && spec.task.restart?.condition === 'none' && !isServer(service))
  );
}

export function isServer({ spec, seenAs }: Subject): boolean {
  return seenAs === 'server' || hasPortOrRoute(spec);
}

export function hasPortOrRoute(spec: ServiceSpec): boolean {
  return Boolean(spec.endpoint?.ports?.length || settingsOf(spec).loopbackPorts || routesOf(spec).length);
}

/** Whether a task that exits with 0 is not restarted. */
export function mayEnd(service: Subject): boolean {
  const { spec } = service;
  return isJob(spec.mode) || restartPolicyOf(service).condition !== 'any' || settingsOf(spec).runsOnce;
}

/** Returns the policy of a service's tasks; by default, of those with its current spec. */
export function restartPolicyOf(
  service: Subject,
  task: TaskSpec = service.spec.task,
): Required<RestartPolicy> {
  const policy = { ...RESTART_DEFAULTS, ...task.restart };
  return lacksRestart(service, task) ? { ...policy, condition: 'none' } : policy;
}

/** Whether the tasks of a service stay ended, because its file has no `restart` and it is no server. */
export function lacksRestart(service: Subject, { restart }: TaskSpec = service.spec.task): boolean {
  return restart?.condition === undefined && isByRole(service.spec, 'restart') && !isServer(service);
}

export function isByRole(spec: ServiceSpec, what: 'restart' | 'order'): boolean {
  return settingsOf(spec).byRole?.includes(what) === true;
}
