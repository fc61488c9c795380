import { isHookOf } from '#proto/types/pre-start.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { isDerivedVolume } from '../../orchestrator/volumes/derived.ts';
import { pathOf } from './lasting-volumes.ts';

/**
 * Gives a `pre_start` hook the anonymous volumes of its service, and those of the service's image. The hook has slot 1, so it gets
 * those of the first replica, as with Compose.
 */
export function withVolumesOfService(spec: ServiceSpec, all: readonly ServiceSpec[]): ServiceSpec {
  const service = all.find((each) => isHookOf(spec.name, each));
  const { mounts = [] } = spec.task.container;
  const added = (service?.task.container.mounts ?? []).filter(
    (mount) => service && isDerivedVolume(service, mount) && !mounts.map(pathOf).includes(pathOf(mount)),
  );
  if (added.length === 0) return spec;
  return {
    ...spec,
    task: { ...spec.task, container: { ...spec.task.container, mounts: [...mounts, ...added] } },
  };
}
