import type { Change } from '#manager/store/changes.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Stored } from '#proto/types/objects.ts';
import type { Volume, VolumeCopy, VolumeOperation } from '#proto/types/volumes/volume.ts';

/* Builders of the rows of volumes. Ids are plain words. */

export const STAMP = { uid: 'uid-1', generation: 1 };

/** Returns a change that stores the volume `data` of the service `db`, whose data is on `node`. */
export function volumeOn(node: string, more: Partial<Omit<Volume, keyof Stored>> = {}): Change {
  const volume = {
    id: 'data',
    users: [{ serviceId: 'db' as ServiceId, isBound: true }],
    data: { stamp: STAMP, state: 'ready', nodeId: node as NodeId } as const,
    copies: [copyOn(node)],
    outcomes: [],
    ...more,
  };
  return { kind: 'putVolume', volume };
}

export function copyOn(node: string, folder: VolumeCopy['folder'] = { stamp: STAMP }): VolumeCopy {
  return { nodeId: node as NodeId, folder, asides: [] };
}

/** Returns a move to `node` in its first phase. */
export function operationOn(node: string, more: Partial<VolumeOperation> = {}): VolumeOperation {
  return {
    id: 7,
    kind: 'move',
    step: 'receive',
    nodeId: node as NodeId,
    stamp: { ...STAMP, generation: 2 },
    reason: 'requested',
    startedAtMs: 1_000,
    stepAtMs: 1_000,
    ...more,
  } as VolumeOperation;
}
