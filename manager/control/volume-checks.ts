import { refused } from '#proto/base/errors.ts';
import { acceptsByLabel, replicasMaxOf, secondWriterText } from '#proto/types/dangers.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { checkSettings } from '#proto/types/settings/check.ts';
import { PLACE_SETTINGS } from '#proto/types/settings/place-table.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import { isJob, type Mount, type ServiceSpec } from '#proto/types/specs.ts';
import { isLocalDriver } from '#proto/types/volumes/driver-options.ts';
import { whyRestoreIgnoresErrors } from '#proto/types/volumes/restore-command.ts';
import { isNamedFolder, type NamedMount, namedMountsOf } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { parseBackupSchedule } from '../orchestrator/volumes/operations/backup-schedule.ts';
import { whySharedNetwork } from '../orchestrator/volumes/operations/failover.ts';
import type { StoreView } from '../store/view.ts';
import { databaseWarnings } from './databases/checks.ts';

/** Limit on the warnings about volumes in one reply. */
const WARNINGS_MAX = 20;

const NOT_FOLLOWED = `${VOLUME_SETTINGS.follows.label}=false`;

export const SECOND_WRITER_WAY = `give the service the label ${SERVICE_SETTINGS.accepts.label}=second-writer, with "docker service update --label-add" or under deploy.labels`;

/** Throws INVALID_ARGUMENT for an invalid setting among a mount's labels. A value with a template differs by task, so it passes. */
export function checkVolumeLabels({ volume }: Mount): void {
  const plain = Object.entries(volume?.labels ?? {}).filter(([, value]) => !value.includes('{{'));
  const labels = Object.fromEntries(plain);
  checkSettings('volume', labels);
  parseBackupSchedule(labels);
}

/** Returns a warning for each volume of a service whose data will not behave as its spec suggests. */
export function volumeWarnings(view: StoreView, id: ServiceId, spec: ServiceSpec): string[] {
  const mounts = (spec.task.container.mounts ?? []).filter(({ type }) => type === 'volume');
  if (mounts.length === 0 || isJob(spec.mode)) return [];
  const warnings = mounts.flatMap((mount) =>
    isNamedFolder(mount)
      ? [
          ...namedWarnings(view, id, spec, mount),
          ...dumpWarnings(mount),
          ...databaseWarnings(view, spec, mount),
        ]
      : anonymousWarnings(spec, mount),
  );
  return [...new Set(warnings)].slice(0, WARNINGS_MAX);
}

/** Throws FAILED_PRECONDITION if a change gives a service's data a second writer, and its label does not accept that. */
export function refuseSecondWriter(service: Service, after: ServiceSpec): void {
  const text = acceptsByLabel(after, 'second-writer') ? undefined : secondWriterText(service, after);
  if (text !== undefined) throw refused(`${text}. If you mean it, ${SECOND_WRITER_WAY}`);
}

function dumpWarnings({ source, volume }: NamedMount): string[] {
  const reason = whyRestoreIgnoresErrors(volume?.labels);
  return reason === undefined ? [] : [`volume ${source}: ${reason}`];
}

/** The preparation gives a name to the anonymous volumes that are plain directories. */
function anonymousWarnings({ name, mode }: ServiceSpec, { source, target, volume = {} }: Mount): string[] {
  if (source || isLocalDriver(volume.driver?.name) || !volumeSettingsOf(volume).follows) return [];
  const example = mode.kind === 'replicated' && mode.replicas > 1 ? 'data-{{.Task.Slot}}' : 'data';
  return [
    `service ${name}: the plugin's volume at ${target} is anonymous, so every update or restart replaces it by an empty one. To keep its data, give it a name, such as ${example}; for scratch files, give it the label ${NOT_FOLLOWED}`,
  ];
}

function namedWarnings(view: StoreView, id: ServiceId, spec: ServiceSpec, mount: NamedMount): string[] {
  const [first, second] = [1, 2].map((slot) => expandedMount(id, spec, mount, slot));
  if (spec.mode.kind !== 'replicated' || first === undefined) return [];
  const row = view.volumes.get(first.source);
  const { follows, allowsOverlap, onNodeLoss } = volumeSettingsOf({ labels: labelsOf(first, row) });
  if (!follows || row?.copies.some(({ folder }) => folder?.hasDriver)) return [];
  const isPerSlot = first.source !== second?.source;
  const hasSeveral = replicasMaxOf(spec) > 1;
  const isFollowed = isPerSlot || spec.mode.replicas <= 1 || row?.data !== undefined;
  const subject = `service ${spec.name}`;
  const warnings: string[] = [];
  // The plan of the deployment that sets this label says what the replicas share.
  const isMarked = spec.labels?.[PLACE_SETTINGS.sharesVolumes.label] !== undefined;
  if (hasSeveral && !isPerSlot && isMarked) return [];
  if (hasSeveral && !isPerSlot) warnings.push(`${subject}: ${sharedName(mount.source)}`);
  if (isFollowed && !mount.readOnly && !allowsOverlap && startsFirst(spec))
    warnings.push(`${subject}: ${stopsFirst(mount.source)}`);
  const open = onNodeLoss === 'standby' ? whySharedNetwork(view, spec) : undefined;
  if (open !== undefined)
    warnings.push(
      `${open}, so its old task could not be fenced off from the network: volume ${mount.source} fails over only by "shoal volume failover"`,
    );
  return warnings;
}

function expandedMount(
  serviceId: ServiceId,
  spec: ServiceSpec,
  mount: Mount,
  slot: number,
): NamedMount | undefined {
  const task = { container: { ...spec.task.container, mounts: [mount] } };
  return namedMountsOf(
    { serviceId, serviceName: spec.name, serviceLabels: spec.labels ?? {}, task },
    slot,
  )[0];
}

/** A mount without labels, such as that of an external volume in a stack file, gets those of the volume. */
function labelsOf({ volume }: Mount, row: Volume | undefined): Volume['labels'] {
  if (Object.keys(volume?.labels ?? {}).length > 0) return volume?.labels;
  return row?.copies.find(({ folder }) => folder?.labels)?.folder?.labels;
}

function startsFirst({ update, rollback }: ServiceSpec): boolean {
  return update?.order === 'start-first' || rollback?.order === 'start-first';
}

function sharedName(name: string): string {
  return `its replicas do not share the data of volume ${name}: each node has a directory of its own, and a task that moves finds another. For one volume per replica that follows it, write the name as ${name}-{{.Task.Slot}}; for shared data, use a driver such as NFS; for a cache, give the volume the label ${NOT_FOLLOWED}`;
}

function stopsFirst(name: string): string {
  return `the order start-first is overridden: the old task stops first, because two tasks must not write to volume ${name} at once. Write stop-first; or, if both may write, give the volume the label ${VOLUME_SETTINGS.allowsOverlap.label}=true`;
}
