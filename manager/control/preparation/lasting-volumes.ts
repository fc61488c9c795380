import { posix } from 'node:path';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import { isJob, type Mount, type ServiceSpec, type UpdateConfig } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { mountsNothing } from '#proto/types/volumes/driver-options.ts';
import { derivedVolumeName, isDerivedVolume } from '../../orchestrator/volumes/derived.ts';
import { imageOf } from './image-volumes.ts';
import type { SpecsRequest } from './request.ts';

/* Compose hands a container's anonymous volumes to its successor. Here they get names, and so are followed like any other. */

/** Returns the paths at which a task of the spec gets a writable volume without a name, unless that is marked as scratch. */
export function unnamedPathsOf(spec: ServiceSpec, declared: readonly string[]): string[] {
  const { mounts = [], secrets = [], configs = [] } = spec.task.container;
  const files = [...secrets, ...configs].flatMap(({ target }) => target?.name ?? []);
  const taken = new Set([...mounts.map(pathOf), ...files]);
  return [...mounts.filter(isUnnamed).map(pathOf), ...declared.filter((path) => !taken.has(path))].sort();
}

/** Returns the paths of the volumes that an earlier preparation has named. */
export function derivedPathsOf(spec: ServiceSpec | undefined): string[] {
  return spec?.task.container.mounts?.filter((mount) => isDerivedVolume(spec, mount)).map(pathOf) ?? [];
}

/** Returns the paths whose data a wanted service should keep. While its image is unknown, those that it has stay. */
export function lastingPathsOf(request: SpecsRequest, spec: ServiceSpec, running?: ServiceSpec): string[] {
  return unnamedPathsOf(spec, request.imageVolumes?.get(imageOf(spec))?.paths ?? derivedPathsOf(running));
}

/** Returns the spec with named volumes at these paths. It then stops first, unless its owner has asked for start-first. */
export function withLastingVolumes(
  { stack, startsFirst }: SpecsRequest,
  spec: ServiceSpec,
  paths: readonly string[],
): ServiceSpec {
  if (paths.length === 0 || isJob(spec.mode)) return spec;
  const { update, rollback, task } = spec;
  const { mounts = [] } = task.container;
  const overlaps = update?.order === 'start-first' && startsFirst?.includes(spec.name) === true;
  const named = paths.map((target): Mount => {
    const { volume, ...own } = mounts.find((mount) => pathOf(mount) === target) ?? { type: 'volume' };
    const labels = {
      ...(overlaps && { [VOLUME_SETTINGS.allowsOverlap.label]: 'true' }),
      ...volume?.labels,
      ...(stack !== '' && { [STACK_LABEL]: stack }),
    };
    const options = { ...volume, ...(Object.keys(labels).length > 0 && { labels }) };
    const source = derivedVolumeName(spec, target);
    return { ...own, target, source, ...(Object.keys(options).length > 0 && { volume: options }) };
  });
  const others = mounts.filter((mount) => !paths.includes(pathOf(mount)));
  const withMounts = {
    ...spec,
    task: { ...task, container: { ...task.container, mounts: [...others, ...named] } },
  };
  if (named.every(allowsOverlap)) return withMounts;
  return {
    ...withMounts,
    ...(update && { update: stoppingFirst(update) }),
    ...(rollback && { rollback: stoppingFirst(rollback) }),
  };
}

/** Returns the option of `service update` that lets each task start with an empty volume at a path. */
export function scratchMountOption(path: string): string {
  return `--mount-add type=volume,dst=${path},volume-label=${VOLUME_SETTINGS.follows.label}=false`;
}

export function allowsOverlap({ volume }: Mount): boolean {
  return volumeSettingsOf(volume).allowsOverlap;
}

export function pathOf({ target }: Mount): string {
  return target.startsWith('/') ? posix.resolve(target) : target;
}

function isUnnamed({ type, source, readOnly, volume }: Mount): boolean {
  // Docker's client sends an empty driver with any option of a volume.
  const isFolder = mountsNothing(volume?.driver?.name, volume?.driver?.options ?? {});
  return type === 'volume' && !source && !readOnly && isFolder && volumeSettingsOf(volume).follows;
}

function stoppingFirst(config: UpdateConfig): UpdateConfig {
  return { ...config, order: 'stop-first' };
}
