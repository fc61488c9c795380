import { ShoalError } from '#proto/base/errors.ts';
import { MESH_SLOTS_MAX } from '#proto/types/mesh.ts';
import type { SandboxRecord } from '../sandbox-record.ts';

/*
 * Chooses the block of mesh addresses of a container. An ingress node whose daemon is away keeps sending requests to the
 * addresses of tasks that have ended. So a slot that served HTTP routes stays with its service while the node has others.
 */

/** Free slots without an owner that a node keeps, so that an address of other containers is not reused at once either. */
const UNOWNED_MIN = 16;

/** The service with HTTP routes that last used each slot, the least recently used slot first. */
type SlotOwners = ReadonlyMap<number, string>;

export interface SlotFacts {
  readonly sandboxes: ReadonlyMap<string, SandboxRecord>;
  /** The slot that was assigned last. The search continues after it, so that released slots are reused late. */
  readonly lastSlot: number;
  readonly slotOwners?: SlotOwners;
}

/** Returns a free slot for a container. `routedService` is its service, if that has HTTP routes. */
export function chooseSlot({ sandboxes, lastSlot, slotOwners }: SlotFacts, routedService?: string): number {
  const taken = new Set([...sandboxes.values()].map((sandbox) => sandbox.slot));
  const owned = [...(slotOwners ?? [])].filter(([slot]) => !taken.has(slot));
  const own = owned.filter(([, service]) => service === routedService);
  // With a single free slot of its own, a service would give a task the address of the task that has just ended.
  if (own[0] !== undefined && own.length > 1) return own[0][0];
  const all = Array.from({ length: MESH_SLOTS_MAX }, (_, i) => 1 + ((lastSlot + i) % MESH_SLOTS_MAX));
  const unowned = all.filter((slot) => !taken.has(slot) && slotOwners?.has(slot) !== true);
  const slot = unowned.length > UNOWNED_MIN ? unowned[0] : ((own[0] ?? owned[0])?.[0] ?? unowned[0]);
  if (slot !== undefined) return slot;
  throw new ShoalError(
    'RESOURCE_EXHAUSTED',
    `this node has ${MESH_SLOTS_MAX} containers on networks of the cluster, and addresses for no more`,
  );
}
