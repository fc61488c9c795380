import { invalid } from '../base/errors.ts';
import { settingsOf, volumeSettingsOf } from './settings/read.ts';
import { SERVICE_SETTINGS } from './settings/table.ts';
import { isWrittenVolume, type LabelMap, type Mount, type ServiceSpec } from './specs.ts';
import { hostFoldersIn } from './volumes/host-folders.ts';

/* A danger is a side effect of a request that can lose or expose data. The managers refuse a request that does not name it. */

const DANGER_KINDS = [
  'second-writer',
  'data-left',
  'removal',
  'old-data',
  'moved-tag',
  'database-port',
  'open-route',
  'rotated-value',
] as const;
export type DangerKind = (typeof DANGER_KINDS)[number];

/** Returns the words by which a request accepts a danger. `name` is that in the Compose file. */
export function acceptanceOf(kind: DangerKind, name: string): string {
  return `${kind}:${name}`;
}

/** Returns the acceptances in lists that are separated by commas. Throws INVALID_ARGUMENT for another form. */
export function parseAcceptances(lists: readonly string[]): string[] {
  const acceptances = lists.flatMap((list) => list.split(',')).map((each) => each.trim());
  const wrong = acceptances.find(
    (each) => !DANGER_KINDS.some((kind) => each.startsWith(`${kind}:`) && !each.endsWith(':')),
  );
  if (wrong === undefined) return acceptances;
  throw invalid(
    `cannot accept ${JSON.stringify(wrong)}: expected DANGER:NAME as the plan shows it, such as second-writer:db. The dangers are ${DANGER_KINDS.join(', ')}`,
  );
}

/** Whether a service's label accepts a danger for good. */
export function acceptsByLabel(spec: Pick<ServiceSpec, 'labels'>, kind: DangerKind): boolean {
  return settingsOf(spec).accepts?.some((each) => each === kind) === true;
}

export function withSecondWriterAccepted(labels: LabelMap = {}): LabelMap {
  const kinds = new Set([...(settingsOf({ labels }).accepts ?? []), 'second-writer']);
  return { ...labels, [SERVICE_SETTINGS.accepts.label]: [...kinds].join() };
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
