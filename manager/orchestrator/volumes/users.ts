import type { NodeId } from '#proto/types/ids.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { isJob } from '#proto/types/specs.ts';
import type { Volume, VolumeData, VolumeUser } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../store/view.ts';
import { homeOf } from './adoption.ts';
import { isOnNode } from './bindings.ts';
import { isShared, joinsData, mayOverlap } from './sharing.ts';
import { type Use, usesOf } from './uses.ts';

/* Decides which users of a volume are bound to its data, and which labels it has. */

type Row = Pick<Volume, 'users' | 'labels' | 'data' | 'copies' | 'wasRemoved'>;

/** Whether a use makes managers follow the volume: one task at a time mounts it. */
export function needsFollowing({ service: { spec }, isPerSlot, slots, isInSpec, tasks }: Use): boolean {
  if (spec.mode.kind !== 'replicated' || !isInSpec) return false;
  // A service without replicas may get several next, so it decides nothing yet.
  return isPerSlot ? tasks.length > 0 : spec.mode.replicas === 1 && slots.length <= 1;
}

/** Whether the tasks of a use run at the data, if the volume is followed. */
export function mayBeBound(use: Use): boolean {
  return needsFollowing(use) || use.service.spec.mode.kind === 'replicated-job';
}

/** Returns the users of a volume that has this data from now on. */
export function usersOf(view: StoreView, row: Row, uses: readonly Use[], data?: VolumeData): VolumeUser[] {
  return uses.map((use): VolumeUser => {
    const serviceId = use.service.id;
    if (data !== undefined && joinsData(row, use, data.nodeId))
      return { serviceId, isBound: true, ...(mayOverlap(view, use, data.nodeId) && { overlaps: true }) };
    const binding = data && bindingOf(view, row, use, data, uses);
    return binding === undefined ? { serviceId, isBound: false } : { serviceId, isBound: true, ...binding };
  });
}

/** Returns undefined if no task of the service is bound. */
function bindingOf(
  view: StoreView,
  row: Row,
  use: Use,
  { nodeId }: VolumeData,
  uses: readonly Use[],
): Pick<VolumeUser, 'slot'> | undefined {
  const before = row.users.find(({ serviceId }) => serviceId === use.service.id);
  const { kind } = use.service.spec.mode;
  if (kind === 'global' || kind === 'global-job') return undefined;
  if (!before?.isBound && hasOwnFolder(view, use, nodeId, before)) return undefined;
  if (before?.isBound && !use.isInSpec) return before;
  if (kind === 'replicated-job' || use.isPerSlot || needsFollowing(use)) return {};
  const isOnlyService = uses.every(
    (other) => other === use || !other.isInSpec || isJob(other.service.spec.mode),
  );
  // A service that is deployed again with several replicas gets its data back, like one that was scaled up.
  const keepsData = before?.isBound ?? isOnlyService;
  if (!keepsData || nodeId === undefined) return undefined;
  const slot = slotAtData(use, nodeId, before?.slot);
  // Binding all slots of a stopped service would hide the folders of its other nodes.
  if (slot === undefined) return isShared(use) ? { slot: 1 } : {};
  return { slot };
}

/**
 * Whether a service has used a folder on another node than the data's, as two services with one volume name could before
 * managers followed it. Binding the service would replace its data by that of the other.
 */
function hasOwnFolder(view: StoreView, use: Use, nodeId?: NodeId, before?: VolumeUser): boolean {
  const active = use.tasks.filter(isOnNode);
  const tasks = isJob(use.service.spec.mode) ? active : use.tasks;
  const home = before !== undefined || active.length > 0 ? homeOf(view, tasks) : undefined;
  return home !== undefined && nodeId !== undefined && home !== nodeId;
}

/** A service that keeps a folder of its own beside the data of a followed volume. */
interface OwnFolder {
  readonly serviceName: string;
  readonly nodeId: NodeId;
}

/** Returns the services that would be bound to a volume, but have their data on another node. Managers do not follow that data. */
export function ownFoldersOf(view: StoreView, { id, users, data }: Volume): OwnFolder[] {
  return users.flatMap(({ serviceId, isBound }) => {
    const use = isBound || data === undefined ? undefined : usesOf(view, serviceId).get(id);
    const nodeId = use && needsFollowing(use) ? homeOf(view, use.tasks) : undefined;
    return use && nodeId ? { serviceName: use.service.spec.name, nodeId } : [];
  });
}

/** Returns the slot that is bound while a service has several: the one that was before, or whose task is at the data. */
function slotAtData({ slots, tasks }: Use, nodeId: NodeId, before: number | undefined): number | undefined {
  if (before !== undefined && (slots.length === 0 || slots.includes(before))) return before;
  return tasks.find((task) => task.nodeId === nodeId && slots.includes(task.slot))?.slot ?? slots[0];
}

/** Returns the labels that the users' mounts give a volume, or else those of its folder. */
export function labelsOf({ labels, data, copies }: Row, uses: readonly Use[]): LabelMap | undefined {
  const inSpecs = uses.filter(({ isInSpec }) => isInSpec);
  const given = inSpecs.flatMap(({ mount }) => Object.entries(mount.volume?.labels ?? {}));
  if (given.length > 0) return Object.fromEntries(given);
  const isInUse = inSpecs.some(({ service }) => !isJob(service.spec.mode));
  if (!isInUse && labels !== undefined) return labels;
  const own = copies.filter(({ nodeId, folder }) => folder && nodeId === (data?.nodeId ?? nodeId));
  // Until the data has a node, any folder can opt out. Otherwise following could find that folder, end, and begin again.
  const copy = own.find(({ folder }) => !volumeSettingsOf(folder).follows) ?? own[0];
  // A folder that is not reported, as between a move and the target's report, must not change the settings.
  if (copy === undefined) return data?.state === 'ready' ? labels : undefined;
  return Object.keys(copy.folder?.labels ?? {}).length > 0 ? copy.folder?.labels : undefined;
}
