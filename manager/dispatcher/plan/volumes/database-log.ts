import type { NodeId } from '#proto/types/ids.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';

/** Returns the fields of an assigned volume that concern the log of its database. Only the two ends get the password. */
export function assignedLogOf({ log, data }: Volume, nodeId: NodeId): Pick<AssignedVolume, 'log'> {
  if (log === undefined) return {};
  const { source: _, ...rest } = log;
  return { log: nodeId === data?.nodeId || nodeId === log.chain?.nodeId ? log : rest };
}
