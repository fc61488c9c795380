import { publishedPortsOf } from '#proto/types/lifecycle.ts';
import type { Service } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { hostServiceOf } from '../../orchestrator/dependencies/joins.ts';
import { isSamePort } from '../../orchestrator/endpoints.ts';
import type { ServiceState } from '../../orchestrator/service-state.ts';
import { leavingServices } from '../../orchestrator/stacks.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';
import { stoppingUntilMs, type TransitionInput } from './transition.ts';

/* A sidecar runs in the network namespace of another service, its host, and may be the program that listens on the host's ports. */

/** Returns the service that owns the network namespace which a sidecar joins; undefined for other specs. */
export function networkServiceOf(view: StoreView, spec: ServiceSpec): Service | undefined {
  const hosts = new Set<Service>();
  for (let host = directHostOf(view, spec); host && !hosts.has(host); host = directHostOf(view, host.spec))
    hosts.add(host);
  return [...hosts].at(-1);
}

function directHostOf(view: StoreView, spec: ServiceSpec): Service | undefined {
  const settings = settingsOf(spec);
  const isSidecar = !isJob(spec.mode) && settings.joinedNamespaces.includes('network');
  return isSidecar ? hostServiceOf(view, settings) : undefined;
}

/** A rollback has none, because the old version of a sidecar may have left a port closed. */
export function hostsOfChangedSidecars({ view, deployment }: TransitionInput): Service[] {
  if (deployment.spec.restores !== undefined || view.services.joining.size === 0) return [];
  const changed = deployment.spec.services.flatMap((spec) => {
    const service = view.services.byName(spec.name);
    return service && changesTasks(service, spec) ? [service] : [];
  });
  return [...changed, ...leavingServices(view, deployment)].flatMap(
    ({ spec }) => networkServiceOf(view, spec) ?? [],
  );
}

/** Whether a new sidecar may be a leaving one under another name. It could not open the same ports beside that one. */
export function replacesSidecar(view: StoreView, leaving: Service, spec: ServiceSpec): boolean {
  const host = view.services.byName(spec.name) === undefined ? networkServiceOf(view, spec) : undefined;
  return host !== undefined && host.id === networkServiceOf(view, leaving.spec)?.id;
}

/** Whether a new sidecar waits until the tasks of removed services have ended, which may still hold its ports. */
export function awaitsRemoval(input: TransitionInput, wanted: ServiceSpec): boolean {
  const { view, deployment, nowMs } = input;
  if (view.services.byName(wanted.name) || networkServiceOf(view, wanted) === undefined) return false;
  const isReplacement = leavingServices(view, deployment).some((each) => replacesSidecar(view, each, wanted));
  return isReplacement || stoppingUntilMs(input) > nowMs;
}

/**
 * Whether a starting task of a host may wait for a port that only the wanted spec of its sidecar opens: the sidecar is new, or a
 * published port has another target. The sidecar then must not wait until that task is ready.
 */
export function mayAwaitSidecar(
  host: ServiceState,
  before: ServiceSpec | undefined,
  sidecar: ServiceSpec,
): boolean {
  const { view, service } = host;
  const oldPorts = publishedPortsOf(before);
  if (oldPorts.length === 0 || directHostOf(view, sidecar)?.id !== service.id) return false;
  const isStarting = host.tasks.some(
    (task) => task.state === TaskState.Starting && !isAskedToStop(task) && !host.isOutdated(task),
  );
  const hasNewTarget = publishedPortsOf(service.spec).some((port) =>
    oldPorts.some((old) => isSamePort(old, port) && old.targetPort !== port.targetPort),
  );
  return isStarting && (view.services.byName(sidecar.name) === undefined || hasNewTarget);
}
