import type { NodeId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { PLACE_SETTINGS } from '#proto/types/settings/place-table.ts';
import { isOneOff, settingsOf, volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { Volume, VolumeCopy, VolumeStamp, VolumeUser } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../store/view.ts';
import { nodesWithFolder } from './adoption.ts';
import { isOnNode } from './bindings.ts';
import { type Use, usesOf } from './uses.ts';

/* With the label `shoal.volume.shared`, all replicas of a service are bound to its volumes, unless that would hide data. */

type Row = Pick<Volume, 'users' | 'data' | 'copies' | 'wasRemoved'>;

/** Returns the setting by which a service asks for several nodes; undefined if its tasks may run on one. */
export function spreadingOf(spec: ServiceSpec): string | undefined {
  const { mode, task, endpoint } = spec;
  if (mode.kind === 'global' || mode.kind === 'global-job') return `the mode ${mode.kind}`;
  if (!hasSeveralTasks(spec)) return undefined;
  if (task.placement?.maxReplicas) return 'max_replicas_per_node';
  const hasHostPort = endpoint?.ports?.some((port) => port.publishMode === 'host' && port.publishedPort);
  return hasHostPort ? 'a port in the mode host' : undefined;
}

/** Whether a service runs several tasks at a time, now or when autoscaling adds some. */
export function hasSeveralTasks(spec: ServiceSpec): boolean {
  const { mode } = spec;
  if (mode.kind === 'replicated') return Math.max(mode.replicas, settingsOf(spec).replicasMax ?? 0) > 1;
  return mode.kind !== 'replicated-job' || mode.maxConcurrent > 1;
}

export function sharesVolumes(spec: ServiceSpec): boolean {
  return settingsOf(spec).sharesVolumes && spreadingOf(spec) === undefined;
}

export function isShared({ service, isInSpec, isPerSlot }: Use): boolean {
  return isInSpec && !isPerSlot && sharesVolumes(service.spec);
}

/** Returns the uses for whose sake managers begin to follow a volume. None, if several nodes have a folder of it. */
export function gatheredUses(row: Row, uses: readonly Use[]): Use[] {
  const shared = uses.filter(isShared);
  return new Set([...nodesWithFolder(row), ...shared.flatMap(nodesInUse)]).size > 1 ? [] : shared;
}

/**
 * Whether all tasks of a use are bound to the data on this node. A service that has used the folders of other nodes is not,
 * until these are removed. Sizes do not count, because they may be half an hour old.
 */
export function joinsData(row: Row, use: Use, nodeId: NodeId | undefined): boolean {
  if (!isShared(use)) return false;
  const before = row.users.find(({ serviceId }) => serviceId === use.service.id);
  if (before !== undefined && isWhollyBound(before)) return true;
  const folders = before === undefined || row.wasRemoved ? [] : row.copies.filter(({ folder }) => folder);
  return [...nodesInUse(use), ...folders.map((copy) => copy.nodeId)].every((id) => id === nodeId);
}

export function isWhollyBound({ isBound, slot }: VolumeUser): boolean {
  return isBound && slot === undefined;
}

function nodesInUse({ tasks }: Use): NodeId[] {
  return tasks.filter(isOnNode).flatMap(({ nodeId }) => nodeId ?? []);
}

/** Replicas write side by side anyway, so a task may start before the one that it replaces has stopped. */
export function mayOverlap(view: StoreView, { service }: Use, nodeId: NodeId | undefined): boolean {
  return hasSeveralTasks(service.spec) && nodeId !== undefined && view.nodes.get(nodeId) !== undefined;
}

/** Returns the copies with a folder, except those of an earlier generation: their nodes set them aside, at the latest when they return. */
export function liveCopiesOf({ copies, data }: Volume): VolumeCopy[] {
  const isReplaced = (stamp: VolumeStamp | undefined): boolean =>
    stamp !== undefined && stamp.uid === data?.stamp.uid && stamp.generation < data.stamp.generation;
  return copies.filter(({ folder }) => folder !== undefined && !isReplaced(folder.stamp));
}

/** Whether services that are meant to share a volume have files in the folders of several nodes, or use several. */
export function isSplit(view: StoreView, volume: Volume): boolean {
  const copies = liveCopiesOf(volume);
  if (copies.length < 2 || copies.some(({ folder }) => folder?.hasDriver)) return false;
  if (!volumeSettingsOf(volume).follows) return false;
  const uses = volume.users.flatMap(({ serviceId }) => usesOf(view, serviceId).get(volume.id) ?? []);
  const meant = uses.filter((use) => use.isInSpec && !use.isPerSlot && !isOneOff(use.service.spec));
  if (meant.length === 0 || !meant.every(({ service }) => isMeantToShare(view, service))) return false;
  const hasOtherFiles = copies.some(
    ({ nodeId, folder }) => nodeId !== volume.data?.nodeId && folder?.sizeBytes,
  );
  return hasOtherFiles || !volume.users.every(isWhollyBound);
}

/** A service that `shoal deploy` of 0.4.0 has written lacks the label until its next deployment. */
function isMeantToShare(view: StoreView, service: Service): boolean {
  const { spec } = service;
  if (spec.labels?.[PLACE_SETTINGS.sharesVolumes.label] !== undefined) return sharesVolumes(spec);
  const stack = spec.labels?.[STACK_LABEL];
  const numbers = stack === undefined ? [] : view.deployments.byStack(stack).map(({ number }) => number);
  const isDeployed = numbers.includes(view.revision(service.id, service.specVersion)?.deployment ?? 0);
  return isDeployed && spreadingOf(spec) === undefined;
}
