import type { ExportSettings } from '#proto/types/settings/export.ts';
import type { Origin } from './attributes.ts';
import { Collector } from './collector.ts';
import { LogExport, type LogExportModules } from './logs.ts';
import { exportMetrics, type MetricExportModules } from './metrics.ts';

export interface ExportModules extends Omit<LogExportModules & MetricExportModules, 'collector'> {
  readonly origin: () => Origin;
}

/** Exports with these settings until the signal aborts. */
export async function runExport(
  settings: ExportSettings,
  given: ExportModules,
  signal: AbortSignal,
): Promise<void> {
  using collector = new Collector(settings, given);
  const [origin, modules] = [given.origin(), { ...given, collector }];
  const { logsSinceMs: sinceMs, sendsMetrics } = settings;
  await Promise.all([
    sinceMs === undefined ? undefined : new LogExport({ ...origin, sinceMs }, modules).run(signal),
    sendsMetrics ? exportMetrics(origin, modules, signal) : undefined,
  ]);
}
