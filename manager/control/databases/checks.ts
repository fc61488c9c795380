import { invalid } from '#proto/base/errors.ts';
import { replicasMaxOf } from '#proto/types/dangers.ts';
import type { Service } from '#proto/types/objects.ts';
import { volumeSettingsOf, withSwarmDefaults } from '#proto/types/settings/read.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import {
  isWrittenVolume,
  type LabelMap,
  type Mount,
  networkIdsOf,
  type ServiceSpec,
} from '#proto/types/specs.ts';
import { isArchived } from '#proto/types/volumes/log-archive.ts';
import { isNamedFolder, standbyIntervalOf } from '#proto/types/volumes/rules.ts';
import { isOverlay } from '../../orchestrator/endpoints.ts';
import { isStep } from '../../orchestrator/roles.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import { badOptionOf, looksLikePostgres } from './postgres.ts';

/* Checks the specs whose volumes have the label `shoal.volume.database`, or could use it. */

const { database: DATABASE, follows: FOLLOWS, allowsOverlap: OVERLAP } = VOLUME_SETTINGS;

type Subject = Pick<Service, 'spec' | 'seenAs'>;

/** Throws INVALID_ARGUMENT if Shoal could not follow the log of a database whose volume the service writes to. */
export function checkDatabases(view: StoreView, spec: ServiceSpec, others: () => readonly Subject[]): void {
  const seenAs = view.services.byName(spec.name)?.seenAs;
  const mounts = writtenMountsOf({ spec, ...(seenAs && { seenAs }) });
  for (const mount of mounts.filter((each) => isDatabase(view, each))) {
    const reason =
      whyNotFollowed(spec, mount) ??
      whyNoBase(mount) ??
      whySeveralServers(spec, mount, others()) ??
      whyUnreachable(view, spec);
    const option = badOptionOf(spec.task.container, standbyIntervalOf(settingsOf(view, mount)) !== undefined);
    const found =
      reason ?? (option && `the command of service ${spec.name} sets ${option}: remove that option`);
    if (found !== undefined)
      throw invalid(`volume ${mount.source ?? mount.target} has the label ${DATABASE.label}, but ${found}`);
  }
}

/** Steps may prepare the files, but are never the server. */
function writtenMountsOf(service: Subject): Mount[] {
  const mounts = service.spec.task.container.mounts?.filter(
    ({ type, readOnly }) => type === 'volume' && !readOnly,
  );
  return mounts?.length && !isStep(service) ? mounts : [];
}

/** A mount without labels gets those of its volume. */
function isDatabase(view: StoreView, { source = '', volume }: Mount): boolean {
  const hasLabels = Object.keys(volume?.labels ?? {}).length > 0;
  return volumeSettingsOf(hasLabels ? volume : view.volumes.get(source)).database !== undefined;
}

function settingsOf(view: StoreView, { volume }: Mount): LabelMap {
  return withSwarmDefaults(volume?.labels, wholeOf(view).cluster?.spec.labels);
}

function whyNotFollowed(spec: ServiceSpec, mount: Mount): string | undefined {
  const { follows, allowsOverlap } = volumeSettingsOf(mount.volume);
  if (!isNamedFolder(mount) || !follows)
    return `Shoal does not manage its data: use a named volume of the driver local, without ${FOLLOWS.label}=false`;
  if (allowsOverlap) return `${OVERLAP.label}=true would let two servers write to it: remove that label`;
  const isSingle =
    spec.mode.kind === 'replicated' && (replicasMaxOf(spec) <= 1 || mount.source.includes('{{'));
  return isSingle ? undefined : `service ${spec.name} may run several tasks with it: give it one replica`;
}

/** A log continues only a backup that has all files of one moment. */
function whyNoBase({ volume }: Mount): string | undefined {
  const { backupMode, backupCommand, restoreCommand, backupExcludes } = VOLUME_SETTINGS;
  const given = [backupCommand, restoreCommand, backupExcludes].flatMap(({ label }) =>
    volume?.labels?.[label] ? label : [],
  );
  const labels =
    volumeSettingsOf(volume).backupMode === 'live' ? [`${backupMode.label}=live`, ...given] : given;
  if (labels.length === 0) return undefined;
  return `its log continues only backups of all files from one moment, and no dumps: remove ${labels.join(', ')}`;
}

function whySeveralServers(
  spec: ServiceSpec,
  { source }: Mount,
  others: readonly Subject[],
): string | undefined {
  const other = others.find(
    (each) => each.spec.name !== spec.name && writtenMountsOf(each).some((mount) => mount.source === source),
  );
  return (
    other &&
    `both ${spec.name} and ${other.spec.name} write to it: mount it read-only where it is not the database server's, or make that service a job`
  );
}

function whyUnreachable({ networks }: StoreView, spec: ServiceSpec): string | undefined {
  const hasOverlay = networkIdsOf(spec.task)
    .flatMap((id) => networks.get(id) ?? [])
    .some(isOverlay);
  return hasOverlay
    ? undefined
    : `service ${spec.name} has no overlay network, through which its log could be followed: attach it to one`;
}

/** Suggests the label where it would help, and says where it has no effect. */
export function databaseWarnings(view: StoreView, spec: ServiceSpec, mount: Mount): string[] {
  if (!isWrittenVolume(mount) || isStep({ spec })) return [];
  const labels = settingsOf(view, mount);
  const { database, backupSchedule = 'never', backupCommand } = volumeSettingsOf({ labels });
  const hasStandby = standbyIntervalOf(labels) !== undefined;
  if (database !== undefined)
    return hasStandby || isArchived(labels)
      ? []
      : [
          `volume ${mount.source}: ${DATABASE.label} has no effect until the volume has a standby copy or backups`,
        ];
  const hasBackups = backupSchedule !== 'never' && backupCommand === undefined;
  if (!looksLikePostgres(mount) || replicasMaxOf(spec) > 1 || !(hasStandby || hasBackups)) return [];
  const gain = hasStandby ? 'a failover loses no transaction' : 'a restore can return to any second';
  return [
    `volume ${mount.source} seems to hold PostgreSQL: with the label ${DATABASE.label}=postgres, ${gain}`,
  ];
}
