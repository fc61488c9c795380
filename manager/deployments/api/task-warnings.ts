import type { ChangedService, Deployment } from '#proto/types/deployment.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import { portNameOf, watchedPortsOf } from '#proto/types/lifecycle.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { TaskState } from '#proto/types/states.ts';
import { joinersOf } from '../../orchestrator/dependencies/partners.ts';
import { cutAdviceOf, cutStartsOf } from '../../orchestrator/first-starts/records.ts';
import { roomText } from '../../orchestrator/rollout/room.ts';
import { ServiceState } from '../../orchestrator/service-state.ts';
import { deploymentsSinceSuccess, servicesOfStack } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';

/* The warnings with which a deployment ends. */

export function taskWarningsOf(view: StoreView, deployment: Deployment): string[] {
  const { stack, number, status } = deployment;
  // What failed deployments have done to data shows only when a later one succeeds with it.
  const attempts = [...deploymentsSinceSuccess(view, stack, number), deployment];
  const ofChanged = status.changed.flatMap((entry) => {
    const service = view.services.get(entry.serviceId);
    const remarks = service && status.result === 'succeeded' ? remarksOn(view, service) : [];
    const wanted = deployment.spec.services.find(({ name }) => name === entry.name);
    const isHeldBack = wanted !== undefined && cutStartsOf(view, wanted).length > 0;
    const warnings = isHeldBack ? remarks : [...remarks, cutWarning(deployment, entry, attempts)];
    return warnings.flatMap((warning) => (warning ? `${entry.name}: ${warning}` : []));
  });
  const ofStack =
    status.result === 'succeeded' ? roomWarningsOf(view, deployment) : cutStartWarnings(view, deployment);
  return [...ofChanged, ...portsLeftClosed(view, deployment), ...ofStack];
}

/** A failure names one cause. Other first starts may have been cut short, also by the rollback. */
function cutStartWarnings(view: StoreView, { spec, status }: Deployment): string[] {
  const all = spec.services.flatMap((each) => cutStartsOf(view, each)).map((cut) => cutAdviceOf(view, cut));
  return [...new Set(all)].filter((text) => text !== status.failure?.message);
}

/** Returns a warning for each wanted service with replicas that find no node. */
export function roomWarningsOf(view: StoreView, { spec }: Deployment): string[] {
  return spec.services.flatMap(({ name }) => {
    const service = view.services.byName(name);
    const text = service && roomText(new ServiceState(view, service));
    return text ? `${name}: ${text}` : [];
  });
}

/** A removed sidecar may have served a port of an unchanged service. A changed sidecar has been held to the ports. */
function portsLeftClosed(view: StoreView, { stack, status }: Deployment): string[] {
  if (status.result !== 'succeeded' || !status.changed.some(({ action }) => action === 'remove')) return [];
  const isChanged = ({ id }: Service): boolean => status.changed.some(({ serviceId }) => serviceId === id);
  return servicesOfStack(view, stack)
    .filter((service) => ![service, ...joinersOf(view, service)].some(isChanged))
    .flatMap((service) => {
      const task = wellTaskOf(view, service);
      const warning = task && closedPortsWarning(view, task);
      return warning ? `${service.spec.name}: ${warning}` : [];
    });
}

/** Returns a current task that runs or has succeeded. It stands for its service. */
function wellTaskOf(view: StoreView, service: Service): Task | undefined {
  const isWell = ({ state, specVersion }: LazyTask): boolean =>
    specVersion === service.specVersion && (state === TaskState.Running || state === TaskState.Complete);
  return view.tasks.lazyByService(service.id).find(isWell)?.task;
}

/** Such a task has only warnings in its `error`. */
function remarksOn(view: StoreView, service: Service): (string | undefined)[] {
  const task = wellTaskOf(view, service);
  return task ? [task.status.error?.replace(/^WARNING: /, ''), closedPortsWarning(view, task)] : [];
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

/** If the same program succeeds at a later attempt, it may have skipped the rest of its work. */
function cutWarning(
  deployment: Deployment,
  { name }: ChangedService,
  attempts: readonly Deployment[],
): string | undefined {
  const programIn = ({ spec }: Deployment): unknown[] => {
    const { image, command, args, env } =
      spec.services.find((each) => each.name === name)?.task.container ?? {};
    return [image, command, args, env];
  };
  const cut = attempts.findLast(({ status }) =>
    status.changed.some((entry) => entry.name === name && entry.isCutShort),
  );
  if (cut === undefined || !sameValue(programIn(cut), programIn(deployment))) return undefined;
  return `deployment ${cut.number} stopped its task before it was ever healthy or had finished. If "shoal logs ${name}" shows an import or a migration, check the data: a later start may succeed with half of it. Remove what it has written, and allow more time with the label shoal.update.deadline and the health check's start_period`;
}
