import type { NodeId, ServiceId } from '../ids.ts';
import type { Revision } from '../objects.ts';
import type { Mount } from '../specs.ts';
import { expandTemplates } from '../task-template.ts';
import type { Volume, VolumeFolder, VolumeOperation, VolumeStamp } from './volume.ts';

/* The rules about volumes that managers and nodes must apply alike. */

/** A mount of a named volume that is a plain folder, with its templates expanded. */
export type NamedMount = Mount & { readonly source: string };

/** Whether a mount names a volume of the driver `local` without a device. */
export function isNamedFolder(mount: Mount): mount is NamedMount {
  const { name, options = {} } = mount.volume?.driver ?? {};
  const isFolder = (name || 'local') === 'local' && Object.keys(options).length === 0;
  return mount.type === 'volume' && Boolean(mount.source) && isFolder;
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

/** Returns the nodes that have the volume's data or a copy, or work on its operation. */
export function nodesOf({
  data,
  operation,
  copies,
}: Pick<Volume, 'data' | 'operation' | 'copies'>): NodeId[] {
  return [...new Set([data, operation, ...copies].flatMap((each) => each?.nodeId ?? []))];
}

/** Whether an operation needs the volume's tasks stopped. */
export function holdsTasks(operation: Pick<VolumeOperation, 'step' | 'sparesData'> | undefined): boolean {
  return (operation?.step === 'stop' || operation?.step === 'finish') && !operation.sparesData;
}

export function isSameStamp(a: VolumeStamp | undefined, b: VolumeStamp | undefined): boolean {
  return a !== undefined && a.uid === b?.uid && a.generation === b.generation;
}

/** Returns the folder with a volume's data as its node has reported it; undefined if the node has reported none. */
export function dataFolderOf({ data, copies }: Pick<Volume, 'data' | 'copies'>): VolumeFolder | undefined {
  const folder = copies.find(({ nodeId }) => nodeId === data?.nodeId)?.folder;
  return isSameStamp(data?.stamp, folder?.stamp) ? folder : undefined;
}
