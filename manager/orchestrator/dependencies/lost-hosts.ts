import type { Service, Task } from '#proto/types/objects.ts';
import { isActive } from '#scheduler/slots.ts';
import type { StoreView } from '../../store/view.ts';
import { isInFirstStart } from '../lifecycle.ts';
import { haveSameTasks } from '../task-difference.ts';
import { hasLostHost, hostsOf, settingsOfTask } from './joins.ts';
import { joinersOf } from './partners.ts';

/* A process keeps the network namespace of a host that has ended, with only its loopback interface. An import can finish there. */

/**
 * Whether a task is replaced because of its host. A first start ends first, unless a user has stopped or changed a host: the
 * change may be what the task needs to become healthy. It outlives a host that is removed, as by the rollback of a first
 * deployment.
 */
export function leavesWithHost(view: StoreView, task: Task): boolean {
  if (!hasLostHost(view, task)) return false;
  if (!isInFirstStart(view, task) || awaitsProcess(task)) return true;
  if (settingsOfTask(view, task).joinedNamespaces.includes('pid')) return true;
  return hostsOf(view, task).some((host) => isStoppedOrChanged(view, host));
}

/** A task that has missed its host says so within a second. Until then, its process may have begun. */
function awaitsProcess({ status }: Task): boolean {
  return status.error !== undefined && status.container?.pid === undefined;
}

function isStoppedOrChanged(view: StoreView, { serviceId, specVersion }: Task): boolean {
  const service = view.services.get(serviceId);
  if (service === undefined) return false;
  const [had, has] = [specVersion, service.specVersion].map((version) => view.revision(serviceId, version));
  return service.stopped === true || (had !== undefined && has !== undefined && !haveSameTasks(had, has));
}

/** Whether an active task is in the namespaces of an ended one, whose row `leavesWithHost` then needs. */
export function isStillJoined(view: StoreView, service: Service, { id }: Task): boolean {
  return joinersOf(view, service)
    .flatMap((joiner) => view.tasks.byService(joiner.id).filter(isActive))
    .some((task) => hostsOf(view, task).some((host) => host.id === id));
}

/** Returns what a user must know of a first start whose host has ended; undefined for other tasks. */
export function lostHostText(view: StoreView, service: Service, task: Task): string | undefined {
  if (!hasLostHost(view, task) || leavesWithHost(view, task)) return undefined;
  const host = settingsOfTask(view, task).joins?.service;
  return `the task of ${host} whose namespaces it shares has ended, so it has only localhost until its first start is over. If it needs the network to become healthy, wait until its log shows no import, abort a waiting deployment, and run "shoal restart ${service.spec.name} --force"`;
}
