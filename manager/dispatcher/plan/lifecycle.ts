import type { AssignedTask } from '#proto/types/assignments.ts';
import { portNameOf, publishedNameOf, publishedNamesOf, watchedPortsOf } from '#proto/types/lifecycle.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { followsCompose, settingsOf } from '#proto/types/settings/read.ts';
import { isJob, type PortConfig } from '#proto/types/specs.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';
import { compareAge } from '#scheduler/slots.ts';
import {
  hasLateJoiner,
  hasStoppedJoiner,
  isLastJoiner,
  networkHostOf,
} from '../../orchestrator/dependencies/joins.ts';
import { isSamePort } from '../../orchestrator/endpoints.ts';
import { mayBeFilling, placesOf, startsNewVersion } from '../../orchestrator/first-starts/records.ts';
import {
  hasComposeLifecycle,
  isFirstWithData,
  predecessorsOf,
  replacesHealthy,
  unhealthyMsMaxOf,
} from '../../orchestrator/lifecycle.ts';
import { normalTaskOf } from '../../orchestrator/normal-spec.ts';
import { isServer, lacksRestart } from '../../orchestrator/roles.ts';
import { stackOf } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';

/* Tells a node how to judge the start and the health of a task. Pure. */

/** With other data the task is not checked early: a database answers its health check while it still initialises. */
export function predecessorOf(view: StoreView, task: Task): Pick<AssignedTask, 'replacesHealthy'> {
  return task.status.state < TaskState.Running && replacesHealthy(view, task)
    ? { replacesHealthy: true }
    : {};
}

export function lifecycleOf(view: StoreView, task: Task): Pick<AssignedTask, 'lifecycle'> {
  const service = view.services.get(task.serviceId);
  if (service === undefined || isTerminal(task.status.state)) return {};
  const unhealthyMsMax = unhealthyMsMaxOf(view, service);
  const { runsOnce, loopbackPorts } = settingsOf(service.spec);
  if (unhealthyMsMax === 0 && !runsOnce && !hasComposeLifecycle(view, service)) return {};
  const isNotRestarted = lacksRestart(service, view.revision(service.id, task.specVersion)?.task);
  const starts = task.status.state < TaskState.Running;
  const isNewVersion = starts && placesOf(view, task).some((place) => startsNewVersion(view, task, place));
  const mustListen = starts && followsCompose(service.spec) && !hasLateJoiner(view, service);
  const requiredPorts = mustListen
    ? [
        ...new Set([
          ...requiredPortsOf(view, task),
          ...takenPortsOf(view, service, task),
          ...portsLeftByHost(view, service, task),
        ]),
      ]
    : [];
  return {
    lifecycle: {
      ...(unhealthyMsMax !== false && { unhealthyMsMax }),
      ...((starts ? isFirstWithData(view, task) : mayBeFilling(view, task)) && { isFirstStart: true }),
      ...(isNewVersion && {
        isNewVersion: true,
      }),
      ...(requiredPorts.length > 0 && { requiredPorts }),
      ...((runsOnce || isNotRestarted) && { runsOnce: true }),
      ...(isNotRestarted && { isNotRestarted }),
      ...(mayListen(service) && { mayListen: true }),
      ...(loopbackPorts && {
        loopbackPorts: loopbackPorts.map(({ protocol, targetPort, publishMode }) => ({
          protocol,
          targetPort,
          publishMode,
        })),
      }),
    },
  };
}

function mayListen(service: Service): boolean {
  return followsCompose(service.spec) && !isJob(service.spec.mode) && !isServer(service);
}

/** Returns the task's ports that answered under the version before: by the container's number, or by the published one. */
function requiredPortsOf(view: StoreView, task: Task): string[] {
  const ports = portsOf(view, task);
  const predecessors = ports.length === 0 ? [] : predecessorsOf(view, task).sort(compareAge);
  const before = predecessors.at(-1);
  if (before === undefined || before.specVersion === task.specVersion) return [];
  const open = portsOf(view, before).filter((port) => before.status.openPorts?.includes(portNameOf(port)));
  const closed = portsClosedEarlier(view, task, predecessors);
  return ports
    .filter((port) => open.some((old) => portNameOf(old) === portNameOf(port) || isSamePort(old, port)))
    .filter((port) => !closed.some((old) => sameValue(old, port)))
    .map(portNameOf);
}

/** Returns the ports that the task's program left closed when it last ran. A rollback to it must not wait for them. */
function portsClosedEarlier(view: StoreView, task: Task, oldestFirst: readonly Task[]): PortConfig[] {
  const programOf = ({ serviceId, specVersion }: Task): unknown => {
    const revision = view.revision(serviceId, specVersion);
    return revision && normalTaskOf(revision.task).container;
  };
  const program = programOf(task);
  const earlier = oldestFirst.findLast((each) => sameValue(programOf(each), program));
  const open = earlier?.status.openPorts;
  if (earlier === undefined || open === undefined) return [];
  return portsOf(view, earlier).filter((port) => !open.includes(portNameOf(port)));
}

function portsOf(view: StoreView, { serviceId, specVersion }: Task): PortConfig[] {
  return watchedPortsOf(view.revision(serviceId, specVersion) ?? { serviceLabels: {} });
}

/** Returns the ports on which another program has listened until the present deployment, as before a renaming. */
function takenPortsOf(view: StoreView, service: Service, task: Task): string[] {
  return view.deployments.unfinishedOf(stackOf(service) ?? '').flatMap(({ status }) => {
    const entry = status.changed.find(({ serviceId }) => serviceId === service.id);
    if (entry === undefined || status.stage === 'going-back') return [];
    const had = publishedNamesOf(entry.before);
    const added = portsOf(view, task).filter((port) => !had.includes(publishedNameOf(port)));
    return [...added, ...(isJob(service.spec.mode) ? [] : hostPortsOf(view, task))]
      .filter((port) => status.movedPorts?.includes(publishedNameOf(port)))
      .map(portNameOf);
  });
}

/** Returns the ports for which a deployment's new task could not wait, because this sidecar waits for that task's health. */
function portsLeftByHost(view: StoreView, service: Service, sidecar: Task): string[] {
  const task = networkHostOf(view, sidecar);
  const host = task && view.services.get(task.serviceId);
  if (!task || !host || !isLastJoiner(view, host, service) || hasStoppedJoiner(view, host.id)) return [];
  const isNew = view.deployments
    .unfinishedOf(stackOf(host) ?? '')
    .some(
      ({ status }) =>
        status.stage !== 'going-back' && status.changed.some(({ serviceId }) => serviceId === host.id),
    );
  return isNew ? [...requiredPortsOf(view, task), ...takenPortsOf(view, host, task)] : [];
}

/** Returns the ports of the task whose network a sidecar shares. A host that is still starting waits for them itself. */
function hostPortsOf(view: StoreView, sidecar: Task): PortConfig[] {
  const host = networkHostOf(view, sidecar);
  if (host?.status.state !== TaskState.Running || hasStoppedJoiner(view, host.serviceId)) return [];
  return portsOf(view, host);
}

/** Whether the running tasks of a service get other rules. */
export function changesLifecycle(previous: Service | undefined, row: Service | undefined): boolean {
  const [before, after] = [previous, row].map((service) => {
    const { unhealthyMsMax, runsOnce, byRole, loopbackPorts } = settingsOf(service?.spec);
    const isOfCompose = followsCompose(service?.spec);
    return {
      unhealthyMsMax,
      runsOnce,
      byRole,
      loopbackPorts,
      isOfCompose,
      mayListen: service && mayListen(service),
    };
  });
  return !sameValue(before, after);
}
