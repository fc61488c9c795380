import type { SendHttp } from '#proto/http/outgoing/send.ts';
import type { ExportSettings } from '#proto/types/settings/export.ts';
import type { Origin } from './attributes.ts';
import { Collector } from './collector.ts';
import { LogExport, type LogExportModules } from './logs.ts';
import { exportMetrics, type MetricExportModules } from './metrics.ts';

export interface ExportModules extends Omit<LogExportModules & MetricExportModules, 'collector'> {
  readonly origin: () => Origin;
  readonly sendHttp: SendHttp;
}

/** Exports with these settings until the signal aborts. */
export async function runExport(
  settings: ExportSettings,
  given: ExportModules,
  signal: AbortSignal,
): Promise<void> {
  const collector = new Collector(settings, given);
  const [origin, modules] = [given.origin(), { ...given, collector }];
  const { logsSinceMs: sinceMs, sendsMetrics } = settings;
  await Promise.all([
    sinceMs === undefined ? undefined : new LogExport({ ...origin, sinceMs }, modules).run(signal),
    sendsMetrics ? exportMetrics(origin, modules, signal) : undefined,
  ]);
}
