import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { openLossesOf } from '#proto/types/volumes/losses.ts';
import { holdsTasks, majorOperationOf } from '#proto/types/volumes/rules.ts';
import type { VolumeClaim } from '../../core/files/volume-claims.ts';

/** Returns what the assignments need of this node's volumes, by name. */
export function claimsOf({
  self,
  volumes,
}: Pick<NodeAssignments, 'self' | 'volumes'>): Map<string, VolumeClaim> {
  return new Map([...volumes].map(([name, volume]) => [name, claimOf(volume, self.nodeId)]));
}

function claimOf(volume: AssignedVolume, self: NodeId): VolumeClaim {
  const [{ users, data }, operation] = [volume, majorOperationOf(volume)];
  const isHere = data?.nodeId === self;
  const isInvolved = operation !== undefined && (isHere || operation.nodeId === self);
  const losses = openLossesOf(volume);
  return {
    isNamed: users.length > 0,
    ...(losses.length > 0 && { losses }),
    ...(isHere && { stamp: data.stamp }),
    ...(isInvolved && { operation: operation.kind }),
    ...(isHere && operation?.step !== 'stop' && holdsTasks(operation) && { isFrozen: true }),
  };
}
