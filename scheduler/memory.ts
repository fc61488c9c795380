import type { Node, Revision, Service } from '#proto/types/objects.ts';
import { followsCompose, settingsOf } from '#proto/types/settings/read.ts';
import { isJob } from '#proto/types/specs.ts';
import type { NodeUsage } from './node-counters.ts';

/** The stored estimates, by the id of a service or node. */
export interface MemoryEstimates {
  get(id: string): { readonly bytes: number } | undefined;
}

/** Whether the tasks of a revision prefer nodes with enough free memory. Jobs have no label of `shoal deploy`, so those of all stacks do. */
export function isPlacedByMemory(
  { serviceLabels: labels, deployment }: Revision,
  service: Pick<Service, 'spec'> | undefined,
): boolean {
  const { placementLoad } = settingsOf({ labels });
  if (placementLoad !== undefined) return placementLoad !== 'off';
  return (
    followsCompose({ labels }) ||
    (deployment !== undefined && service !== undefined && isJob(service.spec.mode))
  );
}

/** Returns what a task is expected to need: its reservation, or else what its service has lately used, within its limit. */
export function expectedBytesOf(
  { serviceId, task }: Revision,
  estimates: MemoryEstimates | undefined,
): number {
  const { reservations, limits } = task.resources ?? {};
  const measured = estimates?.get(serviceId)?.bytes ?? 0;
  return reservations?.memoryBytes || Math.min(measured, limits?.memoryBytes || measured);
}

/** Returns the memory that a node is expected to use beyond the reservations of its tasks. */
export function unreservedBytesOf(
  node: Node,
  usage: NodeUsage | undefined,
  estimates: MemoryEstimates | undefined,
): number {
  let bytes = estimates?.get(node.id)?.bytes ?? 0;
  for (const [id, tasks] of usage?.unreserved ?? []) bytes += tasks * (estimates?.get(id)?.bytes ?? 0);
  return bytes;
}
