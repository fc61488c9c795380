import type { DangerKind } from './acceptance.ts';
import { settingsOf, volumeSettingsOf } from './settings/read.ts';
import { isWrittenVolume, type Mount, type ServiceSpec } from './specs.ts';
import { hostFoldersIn } from './volumes/host-folders.ts';

/* The rules about dangers that managers and clients must apply alike. */

/** Whether a service's label accepts a danger for good. */
export function acceptsByLabel(spec: Pick<ServiceSpec, 'labels'>, kind: DangerKind): boolean {
  return settingsOf(spec).accepts?.some((each) => each === kind) === true;
}

/** Returns the mounts in which a service writes files that are meant to outlast its tasks. */
export function dataMountsOf({ task }: Pick<ServiceSpec, 'task'>): Mount[] {
  return (task.container.mounts ?? []).filter((mount) =>
    mount.type === 'bind'
      ? hostFoldersIn([mount]).some(({ writes }) => writes)
      : isWrittenVolume(mount) && volumeSettingsOf(mount.volume).follows,
  );
}

/** Returns the volumes and host paths to which only one task may write. */
export function exclusiveDataOf(spec: Pick<ServiceSpec, 'task'>): string[] {
  return dataMountsOf(spec).flatMap(({ source = '', volume }) =>
    volumeSettingsOf(volume).allowsOverlap || /\.Task\.(Slot|ID|Name)/.test(source) ? [] : source,
  );
}

export function replicasMaxOf(spec: ServiceSpec): number {
  return spec.mode.kind === 'replicated'
    ? Math.max(spec.mode.replicas, settingsOf(spec).replicasMax ?? 0)
    : 0;
}

/**
 * Describes the danger if a change gives a service's data a second writer, at once or by autoscaling. A lock file does not protect
 * PostgreSQL from that, because it has the same process id in each container. Without replicas, the previous spec counts.
 */
export function secondWriterText(
  {
    spec,
    previousSpec = spec,
  }: { readonly spec: ServiceSpec; readonly previousSpec?: ServiceSpec | undefined },
  after: ServiceSpec,
): string | undefined {
  const [from, to] = [replicasMaxOf(spec) || replicasMaxOf(previousSpec), replicasMaxOf(after)];
  const shared = exclusiveDataOf(after).filter((source) => exclusiveDataOf(spec).includes(source));
  if (to < 2 || from > 1 || shared.length === 0) return undefined;
  return `${to} replicas of ${after.name} would write to ${shared.join(', ')}. That suits uploaded files, but corrupts a database`;
}
