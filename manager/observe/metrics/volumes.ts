import type { Clock } from '#proto/base/clock.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import { dataFolderOf } from '#proto/types/volumes/rules.ts';
import type { Store } from '../../store/view.ts';

export interface VolumeMetricsModules {
  readonly store: Pick<Store, 'view'>;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly metrics: Metrics;
}

/** Exports the metrics of the volumes that tasks follow. They are computed at each scrape, and end with the dispose. */
export function observeVolumes({ store, clock, metrics }: VolumeMetricsModules): Disposable {
  const size = metrics.gauge('shoal_volume_size_bytes', 'Size of the data of a volume', ['volume']);
  const backupAge = metrics.gauge(
    'shoal_volume_backup_age_seconds',
    'Time since the last successful backup of a volume; absent before the first',
    ['volume'],
  );
  const failures = metrics.gauge(
    'shoal_volume_operation_failures',
    'Moves, backups, restores, resets or removals of a volume that have failed in a row',
    ['volume', 'kind'],
  );
  const reset = (): void => {
    for (const gauge of [size, backupAge, failures]) gauge.reset?.();
  };
  const end = metrics.onScrape(() => {
    reset();
    for (const row of store.view().volumes.all()) {
      const { id: volume, data, lastBackup, outcomes } = row;
      if (data === undefined) continue;
      const sizeBytes = dataFolderOf(row)?.sizeBytes;
      if (sizeBytes !== undefined) size.set(sizeBytes, { volume });
      if (lastBackup) backupAge.set(Math.max(0, clock.wallMs() - lastBackup.atMs) / 1_000, { volume });
      for (const outcome of outcomes) failures.set(outcome.failures, { volume, kind: outcome.kind });
    }
  });
  return {
    [Symbol.dispose]() {
      end();
      reset();
    },
  };
}
