import type { Volume } from '#proto/types/volumes/volume.ts';
import { withoutStoredFields } from '../store/unstored.ts';
import type { Migration } from './migration.ts';

/**
 * Releases 0.4.0 to 0.6.0 marked the volumes of services that were older than 0.4.0, and started their tasks with an empty volume
 * if the node was lost. Without the mark, the tasks wait for their data, also under a leader of 0.6.0.
 */
export const adoptedVolumes: Migration<Volume> = {
  name: '003-adopted-volumes',
  rows: ({ volumes }) => volumes.all(),
  convert(volume) {
    if (!volume.data?.isAdopted) return undefined;
    const { isAdopted: _, ...data } = volume.data;
    return {
      expects: [{ table: 'volume', id: volume.id, version: volume.version }],
      changes: [{ kind: 'putVolume', volume: { ...withoutStoredFields(volume), data } }],
    };
  },
};
