import type { Volume } from '#proto/types/volumes/volume.ts';
import { isGuarded } from '../orchestrator/first-starts/records.ts';
import { tasksByVolume } from '../orchestrator/volumes/bindings.ts';
import { withoutStoredFields } from '../store/unstored.ts';
import type { Migration } from './migration.ts';

/**
 * Releases before 0.7.0 took a first start as finished if the history had a task that was healthy with the volume's present data.
 * They cut none short for good, so all other volumes begin theirs when the leader next sees them.
 */
export const firstStarts: Migration<Volume> = {
  name: '005-first-starts',
  rows: ({ volumes }) => volumes.all(),
  convert(volume, view) {
    const { id, data, users, firstStart, version } = volume;
    if (firstStart !== undefined || data?.state !== 'ready' || data.isUnused || data.pendingLoad)
      return undefined;
    const { replacement } = data;
    const sinceMs = replacement && replacement.kind !== 'failover' ? replacement.atMs : 0;
    const wasHealthy = users
      .flatMap(({ serviceId }) => view.services.get(serviceId) ?? [])
      .filter((service) => isGuarded(service.spec))
      .flatMap((service) => tasksByVolume(view, service.id).get(id) ?? [])
      .some(({ task }) => (task.status.startedAtMs ?? -1) >= sinceMs);
    if (!wasHealthy) return undefined;
    const row = { ...withoutStoredFields(volume), firstStart: { state: 'finished', taskIds: [] } } as const;
    return { expects: [{ table: 'volume', id, version }], changes: [{ kind: 'putVolume', volume: row }] };
  },
};
