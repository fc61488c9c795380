import { memoize } from '#proto/base/memoize.ts';
import { registryOf } from '#proto/types/image-name.ts';
import type { Service } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { startSameTasks } from '#proto/types/settings/task-labels.ts';
import { type ServiceSpec, type TaskSpec, withPinnedImage } from '#proto/types/specs.ts';
import { withLiveLabelsOf, withoutLiveLabels } from '#proto/types/volumes/live-labels.ts';
import { withAllowedScale } from './autoscale/allowed-scale.ts';
import { idleMsOf } from './autoscale/settings.ts';
import { normalPortsOf, normalSpecOf, normalTaskOf } from './normal-spec.ts';

/* Compares the spec that a deployment wants with the spec that a service has. */

type Existing = Pick<Service, 'spec'>;

/** Cached, because every pass during a deployment compares the same specs. */
const comparerOf = memoize(new WeakMap<ServiceSpec, (wanted: ServiceSpec) => boolean>(), (spec) =>
  memoize(new WeakMap<ServiceSpec, boolean>(), (wanted) => specToWrite({ spec }, wanted) === spec),
);

/** Whether a service already has the wanted spec, or one with the same effect. */
export function isUnchanged(service: Existing, wanted: ServiceSpec): boolean {
  return comparerOf(service.spec)(wanted);
}

/** Like `isUnchanged`, whatever the number of replicas. */
export function isUnchangedButScaled(service: Existing, wanted: ServiceSpec): boolean {
  const { mode } = service.spec;
  if (sameValue(mode, wanted.mode)) return isUnchanged(service, wanted);
  return mode.kind === wanted.mode.kind && isUnchanged(service, { ...wanted, mode });
}

/** Whether the wanted spec differs in what containers run. A change of the placement alone does not count. */
export function changesTasks({ spec }: Existing, wanted: ServiceSpec): boolean {
  return (
    !haveSameContainers(spec.task, wanted.task) ||
    !haveSamePorts(spec, wanted) ||
    !startSameTasks(spec.labels, wanted.labels)
  );
}

/**
 * Returns the spec that a deployment writes; the service's own spec if nothing changes. Parts with the same effect stay as
 * they are stored, so that no task is replaced for them. Autoscaling keeps its number of replicas.
 */
export function specToWrite(service: Existing | undefined, wanted: ServiceSpec): ServiceSpec {
  const { spec: scaled } = withAllowedScale(withTaskToProve(wanted), service?.spec);
  if (service === undefined) return scaled;
  const { spec: present } = service;
  const ports = haveSamePorts(present, wanted) ? present.endpoint?.ports : wanted.endpoint?.ports;
  const { ports: _, ...endpoint } = wanted.endpoint ?? {};
  const spec = {
    ...scaled,
    task: taskToWrite(present.task, wanted.task),
    ...((wanted.endpoint ?? ports) && { endpoint: { ...endpoint, ...(ports && { ports }) } }),
  };
  const isSame = sameValue(spec.task, present.task) && sameValue(normalSpecOf(spec), normalSpecOf(present));
  return isSame ? present : spec;
}

/** A service that scales to zero gets a task, so that the deployment sees it run. It falls asleep by itself afterwards. */
function withTaskToProve(spec: ServiceSpec): ServiceSpec {
  const { mode } = spec;
  const isStopped = mode.kind === 'replicated' && mode.replicas === 0 && idleMsOf(spec) !== undefined;
  return isStopped ? { ...spec, mode: { ...mode, replicas: 1 } } : spec;
}

/** Keeps `forceUpdate`, because another value would replace all tasks or start a scheduled job. */
function taskToWrite(present: TaskSpec, { forceUpdate: _, ...wanted }: TaskSpec): TaskSpec {
  const { forceUpdate } = present;
  const task = haveSameContainers(present, wanted)
    ? withLiveLabelsOf(withPlacementOf(present, wanted), wanted)
    : wanted;
  const { registryAuth } = wanted.container;
  return {
    ...task,
    container: { ...task.container, ...(registryAuth && { registryAuth }) },
    ...(forceUpdate !== undefined && { forceUpdate }),
  };
}

function withPlacementOf(present: TaskSpec, wanted: TaskSpec): TaskSpec {
  if (sameValue(normalTaskOf(present).placement, normalTaskOf(wanted).placement)) return present;
  const { placement: _, ...rest } = present;
  const { placement } = withPinnedImage(wanted);
  return { ...rest, ...(placement && { placement }) };
}

export function haveSameContainers(a: TaskSpec, b: TaskSpec): boolean {
  return sameValue(containersOf(a), containersOf(b));
}

/**
 * Returns the normal form without the placement. A digest identifies an image, whatever its name. Only the registry counts, too:
 * nodes fetch the image from there, and send it the credentials.
 */
function containersOf(task: TaskSpec): TaskSpec {
  const { placement: _, container, ...rest } = normalTaskOf(withoutLiveLabels(task));
  const image = container.image.replace(/^.*@/, (name) => `${registryOf(name)}@`);
  return { ...rest, container: { ...container, image } };
}

function haveSamePorts(a: ServiceSpec, b: ServiceSpec): boolean {
  return sameValue(normalPortsOf(a.endpoint?.ports), normalPortsOf(b.endpoint?.ports));
}
