import { MINUTE_MS } from '../../base/duration.ts';
import type { NodeId, ServiceId } from '../ids.ts';
import type { Revision } from '../objects.ts';
import { volumeSettingsOf } from '../settings/read.ts';
import type { LabelMap, Mount } from '../specs.ts';
import { fullNamesOf } from '../stacks.ts';
import { expandTemplates } from '../task-template.ts';
import { mountsNothing } from './driver-options.ts';
import { PHASES } from './phases.ts';
import type { Volume, VolumeData, VolumeFolder, VolumeOperation, VolumeStamp } from './volume.ts';

/* The rules about volumes that managers and nodes must apply alike. */

/** A mount of a named volume that is a plain folder, with its templates expanded. */
export type NamedMount = Mount & { readonly source: string };

/** Whether a mount names a volume of the driver `local` without a device. */
export function isNamedFolder(mount: Mount): mount is NamedMount {
  const { name, options = {} } = mount.volume?.driver ?? {};
  const isFolder = mountsNothing(name, options);
  // Nodes refuse a name of one letter, as Docker does. Its task must reach a node to get that error.
  return mount.type === 'volume' && (mount.source ?? '').length > 1 && isFolder;
}

/**
 * Returns the named volumes that the tasks of a slot mount. Leaves out names that depend on the node or on the task's id:
 * no later task expects their data on another node.
 */
export function namedMountsOf(
  revision: Pick<Revision, 'serviceId' | 'serviceName' | 'serviceLabels' | 'task'>,
  slot: number,
): NamedMount[] {
  return (revision.task.container.mounts ?? []).filter(isNamedFolder).flatMap((mount) => {
    const [one, other] = ['one', 'other'].map((id) => expanded(mount, revision, { id, slot }));
    return one !== undefined && one.source === other?.source ? [one] : [];
  });
}

/** Returns undefined for a template that cannot be expanded; the task's node reports that. */
function expanded(
  mount: NamedMount,
  { serviceId, serviceName, serviceLabels = {} }: Parameters<typeof namedMountsOf>[0],
  task: { readonly id: string; readonly slot: number },
): NamedMount | undefined {
  const service = { id: serviceId, name: serviceName, labels: serviceLabels };
  const node = { id: task.id, hostname: task.id, architecture: task.id, os: task.id };
  try {
    return expandTemplates({ mounts: [mount] }, { service, node, task }).mounts[0];
  } catch {
    return undefined;
  }
}

/** Whether a task that mounts the volume may run only where its data is. */
export function isBoundTo(
  { data, users }: Pick<Volume, 'data' | 'users'>,
  task: { readonly serviceId: ServiceId; readonly slot: number },
): boolean {
  const user = users.find(({ serviceId }) => serviceId === task.serviceId);
  return data !== undefined && user?.isBound === true && (user.slot ?? task.slot) === task.slot;
}

/** Whether several tasks of a service may write to the volume at the same time. */
export function overlapsOn(
  { users }: Pick<Volume, 'users'>,
  task: { readonly serviceId: ServiceId },
): boolean {
  return users.some(({ serviceId, overlaps }) => overlaps && serviceId === task.serviceId);
}

/** Returns the nodes that have the volume's data, a copy or a log, work on its operation, or are asked for copies. */
export function nodesOf({
  data,
  standby,
  operation,
  copies,
  log,
}: Pick<Volume, 'data' | 'standby' | 'operation' | 'copies' | 'log'>): NodeId[] {
  const all = [data, standby, operation, operation?.standby, ...copies, log?.chain, ...(log?.copies ?? [])];
  return [...new Set([...all, ...(data?.copyCheck?.witnesses ?? [])].flatMap((each) => each?.nodeId ?? []))];
}

/** Whether tasks and copies wait until other nodes and the repository have shown that they have nothing newer. */
export function awaitsWitnesses(data: VolumeData | undefined): boolean {
  return data?.copyCheck?.witnesses.some(({ count }) => count === undefined) ?? false;
}

export function isWitness(data: VolumeData | undefined, id: NodeId): boolean {
  return data?.copyCheck?.witnesses.some(({ nodeId }) => nodeId === id) ?? false;
}

/** Whether an operation needs the volume's tasks stopped. */
export function holdsTasks(operation: Pick<VolumeOperation, 'step'> | undefined): boolean {
  return operation !== undefined && PHASES[operation.step].holdsTasks === true;
}

/** Returns a volume's operation, unless that only renews the standby copy: that is routine, and yields to all others. */
export function majorOperationOf<Operation extends Pick<VolumeOperation, 'kind'>>(
  volume: { readonly operation?: Operation } | undefined,
): Operation | undefined {
  return volume?.operation?.kind === 'standby' ? undefined : volume?.operation;
}

/** Returns how often the standby copy is renewed; undefined for a volume without one. `settings` are those of `withSwarmDefaults`. */
export function standbyIntervalOf(settings: LabelMap): number | undefined {
  const { standbyEveryMs, onNodeLoss } = volumeSettingsOf({ labels: settings });
  return (standbyEveryMs ?? (onNodeLoss === 'standby' && MINUTE_MS)) || undefined;
}

/** Returns the node that may renew the lease of a volume; undefined from the start of a failover on. */
export function leaseHolderOf(
  volume: (Pick<Volume, 'data'> & { readonly operation?: Pick<VolumeOperation, 'kind'> }) | undefined,
): NodeId | undefined {
  return volume?.operation?.kind === 'failover' ? undefined : volume?.data?.nodeId;
}

/** A task in which the commands of a volume's backups and restores could run. */
interface CommandCandidate {
  readonly revision: Pick<Revision, 'serviceName' | 'serviceLabels' | 'task'>;
  readonly name: string;
  readonly writes: boolean;
}

/**
 * Returns the task in which the commands of backups and restores run: one of the service that the volume's label names.
 * Without that label, prefers a service whose mount has a command, then a writer, then the first by name.
 */
export function commandTaskOf<Candidate extends CommandCandidate>(
  settings: LabelMap,
  candidates: readonly Candidate[],
): Candidate | undefined {
  const declares = ({ revision }: Candidate): boolean =>
    (revision.task.container.mounts ?? []).some((mount) => {
      const { backupCommand, restoreCommand } = volumeSettingsOf(mount.volume);
      return Boolean(backupCommand ?? restoreCommand);
    });
  const rankOf = (each: Candidate): number => 2 * Number(declares(each)) + Number(each.writes);
  const { commandService } = volumeSettingsOf({ labels: settings });
  return candidates
    .filter(
      ({ revision }) =>
        !commandService || fullNamesOf(commandService, revision.serviceLabels).includes(revision.serviceName),
    )
    .sort((a, b) => rankOf(b) - rankOf(a) || a.name.localeCompare(b.name))[0];
}

export function isSameStamp(a: VolumeStamp | undefined, b: VolumeStamp | undefined): boolean {
  return a !== undefined && a.uid === b?.uid && a.generation === b.generation;
}

/** Returns the folder with a volume's data as its node has reported it; undefined if the node has reported none. */
export function dataFolderOf({ data, copies }: Pick<Volume, 'data' | 'copies'>): VolumeFolder | undefined {
  const folder = copies.find(({ nodeId }) => nodeId === data?.nodeId)?.folder;
  return isSameStamp(data?.stamp, folder?.stamp) ? folder : undefined;
}
